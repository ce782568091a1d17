package process

import (
	"context"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node/keyring"
	"github.com/balsa-raft/balsa/raft"
)

// withKeyring returns a server's keyring, and the configuration whose transport uses it. A library has none.
func (c Config) withKeyring(m keyring.Member) (Config, *keyring.Keyring) {
	if c.PeerKeys == nil {
		return c, nil
	}
	keys := keyring.New(keyring.Config{
		Settings: *c.PeerKeys, Member: m, Dialer: c.Config, Moved: c.Addresses,
		IsCertified: c.TLS.IsStrict(), RTT: c.RTT,
	})
	c.Config.Keys = keys
	return c, keys
}

// openKeys reads the key of a server's data directory, or stages a new one.
func (p *Process) openKeys() error {
	if p.config.PeerKeys == nil {
		return nil
	}
	settings := *p.config.PeerKeys
	seed, isFound, err := datadir.ReadPeerKey(p.stage, p.config.Dir)
	if err != nil {
		return err
	}
	if isFound {
		settings.Secret = peerkey.NewSecret(seed)
	} else if err := datadir.WritePeerKey(p.stage, p.config.Dir, settings.Secret.Seed); err != nil {
		return errprefix.Errorf("balsa: write to the data directory: %w", err)
	}
	p.config.PeerKeys = &settings
	p.config, p.keys = p.config.withKeyring(keyHolder{p})
	return nil
}

// runKeys starts the keyring's goroutines.
func (p *Process) runKeys() {
	if p.keys == nil {
		return
	}
	p.Go(func() { p.keys.Enforce(p.Ctx, p.Transport.Recheck) })
	p.Go(func() {
		p.keys.Pin(p.Ctx, keyring.Actions{
			SetNames: p.Members.SetNames, Removed: func() { p.Members.Fail(host.ErrRemoved) },
		})
	})
}

// keyHolder implements keyring.Member for a running member.
type keyHolder struct{ *Process }

func (p keyHolder) Self() (uint64, raft.NodeID, uint64) {
	id := p.Host.Identity()
	return id.ClusterID, id.Member, id.Incarnation
}

func (p keyHolder) Configuration() raft.ConfigurationAt    { return p.Members.Configuration() }
func (p keyHolder) Leader() raft.NodeID                    { return p.Members.Status().Leader }
func (p keyHolder) IsCaughtUp() bool                       { return p.Members.Behind() == nil }
func (p keyHolder) Addresses(ctx context.Context) []string { return p.config.configuredPeers(ctx) }

// stoppedHolder implements keyring.Member for a member that waits for its replacement.
type stoppedHolder struct{ id host.Identity }

func (s stoppedHolder) Self() (uint64, raft.NodeID, uint64) {
	return s.id.ClusterID, s.id.Member, s.id.Incarnation
}

func (stoppedHolder) Configuration() raft.ConfigurationAt { return raft.ConfigurationAt{} }
func (stoppedHolder) Leader() raft.NodeID                 { return 0 }
func (stoppedHolder) IsCaughtUp() bool                    { return false }
func (stoppedHolder) Addresses(context.Context) []string  { return nil }
