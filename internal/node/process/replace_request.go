package process

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/keyring"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// replacer asks the peers to replace this member's previous data directory with the one that has the identity self.
type replacer struct {
	config Config
	self   host.Identity
	keys   *keyring.Keyring // nil for a library
	done   chan struct{}    // closed when Process.ReplaceSelf returns
	lost   atomic.Bool      // this process is or was replacing a lost data directory

	waitsFor string // why the last request failed
	loggedAt time.Time

	mu      sync.Mutex
	inbound map[raft.NodeID]string // the addresses of peers that have dialed; with Config.Join no others may be known
}

func newReplacer(config Config, self host.Identity, keys *keyring.Keyring) *replacer {
	return &replacer{
		config: config, self: self, keys: keys, done: make(chan struct{}), inbound: map[raft.NodeID]string{},
	}
}

func (r *replacer) recordInbound(m transport.Meeting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fits := len(r.inbound) < raft.MembersMax || r.inbound[m.Peer] != ""
	if m.Called && m.Address != "" && fits {
		r.inbound[m.Peer] = m.Address
	}
}

// HasUnconfiguredPeer reports whether a peer that is not in Config.Members has dialed. So a cluster has added this
// member: just now, or with a data directory that is lost.
func (p *Process) HasUnconfiguredPeer() bool {
	r := p.replacer
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.inbound {
		if !slices.Contains(r.config.InitialMembers, id) {
			return true
		}
	}
	return false
}

// seekTimeout bounds a call of Config.Seek.
const seekTimeout = 2 * time.Second

// peers returns the addresses at which other members may be.
func (r *replacer) peers(ctx context.Context) []string {
	return r.config.configuredPeers(ctx, r.inboundAddresses()...)
}

func (r *replacer) inboundAddresses() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.inbound))
}

// configuredPeers returns the addresses of other members that the configuration leads to, and the additional ones.
func (c Config) configuredPeers(ctx context.Context, additional ...string) []string {
	all := slices.AppendSeq(additional, maps.Values(c.Addresses))
	for _, addresses := range c.KnownAddresses {
		all = append(all, addresses...)
	}
	if c.Seek != nil {
		ctx, cancel := context.WithTimeout(ctx, c.RTT.Timeout(seekTimeout, rtt.Handshake))
		defer cancel()
		found := c.Seek(ctx)
		all = append(all, found[:min(len(found), raft.MembersMax)]...)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(address string) bool {
		return address == c.Advertise || address == c.Listen || transport.AnyPort(address)
	})
}

// askToReplace returns the responses of the peers that list this member. With incarnation zero it changes nothing.
func (r *replacer) askToReplace(
	ctx context.Context, peers []string, incarnation uint64,
) map[string]peerquery.Replacement {
	q := peerquery.Replace{Member: r.self.Member, Cluster: r.self.ClusterID, Incarnation: incarnation}
	replace := func(peer string) (peerquery.Replacement, error) {
		return peerquery.At(ctx, r.config.Config, peer).Replace(q)
	}
	responses := map[string]peerquery.Replacement{}
	for _, reply := range peerquery.AskAll(peers, replace) {
		if reply.Err == nil && reply.Value.State != peerquery.NotListed {
			responses[reply.Address] = reply.Value
		}
	}
	return responses
}

func (r *replacer) isOtherDir(incarnation uint64) bool {
	return incarnation != 0 && incarnation != r.self.Incarnation
}

// isLost reports whether a peer lists this member with a different data directory.
func (r *replacer) isLost(ctx context.Context) bool {
	findSelf := func(peer string) (peerquery.Lookup, error) {
		return peerquery.At(ctx, r.config.Config, peer).FindID(r.self.Member)
	}
	for _, reply := range peerquery.AskAll(r.peers(ctx), findSelf) {
		a := reply.Value // zero after an error
		if a.Cluster == r.self.ClusterID && a.Member == r.self.Member && r.isOtherDir(a.Incarnation) {
			return true
		}
	}
	return false
}

// Reasons for which a replacement is blocked.
const (
	waitsForQuorum = "no reachable member has a leader that lists this member. Start the other members. " +
		"If a majority has lost its data, run \"balsa recover plan\""
	waitsForExit = "another server runs as this member, with its data directory. Leave it running, and stop this " +
		"server or give it its own ID and address"
	waitsForLeader = "the leader has not committed the replacement yet. It waits three election timeouts for the old " +
		"data directory"
)

// request makes one attempt, and reports whether the replacement is committed.
func (r *replacer) request(ctx context.Context, peers []string) bool {
	responses, waits := r.askToReplace(ctx, peers, 0), waitsForQuorum
	for _, a := range responses {
		switch {
		case a.State == peerquery.Connected && r.isOtherDir(a.Incarnation): // only the leader may be cut off from it
			waits = waitsForExit
		case a.State.HasQuorum() && waits == waitsForQuorum:
			waits = waitsForLeader
		}
	}
	listing := slices.Collect(maps.Keys(responses))
	if waits == waitsForLeader && r.keys != nil {
		if err := r.keys.Authorize(ctx, listing); err != nil {
			waits = err.Error()
		}
	}
	if waits == waitsForLeader {
		for _, a := range r.askToReplace(ctx, listing, r.self.Incarnation) {
			if a.State == peerquery.Committed {
				return true
			}
		}
	}
	if ctx.Err() == nil && (waits != r.waitsFor || time.Since(r.loggedAt) >= time.Minute) {
		r.waitsFor, r.loggedAt = waits, time.Now()
		r.config.Logger.Warn("waiting to replace this member's lost data directory", "cause", waits)
	}
	return false
}

// pause waits until the next attempt. It returns false if ctx ends first.
func (r *replacer) pause(ctx context.Context) bool {
	return wakeup.Sleep(ctx, min(r.config.ElectionTimeout/2, time.Second))
}

// inboundTimeout is how long Replace waits for a peer to dial, if it knows none. Peers dial about once per second.
const inboundTimeout = 5 * time.Second

// RequestReplacement asks the peers to replace a stopped member's directory with the one that has the identity self,
// and waits until that is committed. It listens only to learn their addresses.
func RequestReplacement(ctx context.Context, c Config, self host.Identity) error {
	c, keys := c.withKeyring(stoppedHolder{self})
	r := newReplacer(c, self, keys)
	listening := c.whileStopped()
	listening.ClusterID, listening.Incarnation = self.ClusterID, self.Incarnation
	listening.Vet = func(m transport.Meeting) error {
		r.recordInbound(m)
		return errAwaitsReplacement
	}
	t, err := transport.Listen(listening, noHandler{})
	if err != nil {
		return err
	}
	defer t.Close()
	for start := time.Now(); ; {
		switch peers := r.peers(ctx); {
		case len(peers) == 0 && time.Since(start) > c.RTT.Timeout(inboundTimeout, rtt.Handshake):
			return errprefix.Errorf("%w: this member was not replaced, because it knows no other member",
				host.ErrNoLeader)
		case len(peers) > 0 && r.request(ctx, peers):
			return nil
		case !r.pause(ctx):
			return errprefix.Errorf("balsa: the data directory was not replaced: %w: %s", ctx.Err(),
				cmp.Or(r.waitsFor, waitsForQuorum))
		}
	}
}

// AwaitCluster returns the ID of the first cluster that dials a stopped member. The transport checks that dial as it
// does for a server that waits to be added.
func AwaitCluster(ctx context.Context, c Config) (uint64, error) {
	found, listening := make(chan uint64, 1), c.whileStopped()
	listening.Bind = func(cluster uint64, _ raft.NodeID) error {
		select {
		case found <- cluster:
		default:
		}
		return errAwaitsReplacement
	}
	t, err := transport.Listen(listening, noHandler{})
	if err != nil {
		return 0, err
	}
	defer t.Close()
	select {
	case cluster := <-found:
		return cluster, nil
	case <-time.After(c.RTT.Timeout(inboundTimeout, rtt.Query)):
		return 0, errprefix.Errorf("%w: this member was not replaced, because no other member has dialed it: start "+
			"them or, if this server has a new address, set Config.Join and Config.Addresses", host.ErrNoLeader)
	case <-ctx.Done():
		return 0, errprefix.Errorf("balsa: the data directory was not replaced: %w: no other member has dialed this "+
			"one", ctx.Err())
	}
}

var errAwaitsReplacement = errors.New("it has lost its data directory, and waits to be replaced")

// whileStopped returns the configuration of a transport that only listens at the member's address.
func (c Config) whileStopped() transport.Config {
	return transport.Config{
		ID: c.ID, Listen: c.Listen, ListenAlso: c.ListenAlso, Advertise: c.Advertise, Network: c.Network, TLS: c.TLS,
		RTT: c.RTT, Logger: slog.New(slog.DiscardHandler),
		Serve: func(form string) (wire.HelloReply, bool) {
			return peerquery.ServeWaiting(lineage.Description{Phase: lineage.PhaseWaiting}, form)
		},
	}
}

// noHandler is the transport.Handler of a transport that accepts no peer.
type noHandler struct{}

func (noHandler) Receive(raft.NodeID, []wire.Packet)         {}
func (noHandler) Stamps() stamp.Tracker                      { return nil }
func (noHandler) Unreachable(raft.NodeID)                    {}
func (noHandler) Rejected(raft.NodeID, wire.Verdict, string) {}
