package process

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// When a member restarts at another address, as containers do, the other members discover it there
// (internal/network/transport/addresses.go). The member then updates its address in the configuration, for servers that
// start later and for clients.
//
// It does so only if a peer has reached it at the new address, and cannot reach it at the listed one. So stale flags
// change nothing. If the listed address has changed since the member started, the member leaves it alone: an
// administrator may be preparing its next move.
//
// Two kinds of address are never replaced: a host name by an IP address, and the address of a proxy.
// They follow the member after a delay, and are the only addresses that its peers have after the next full restart.

// AddressEditor changes this member's address in the configuration, as an application would.
type AddressEditor interface {
	// CatchUp waits until this member has applied all that is committed.
	CatchUp(context.Context) error
	// SetAddress fails if the membership has changed since base.
	SetAddress(ctx context.Context, address string, base raft.Configuration) error
}

// initialConfiguration returns the initial configuration, and sets previousAddress to this member's address in the
// stored one.
func (p *Process) initialConfiguration(given raft.Configuration) (initial raft.Configuration, err error) {
	stored, err := p.Host.InitialMembers(raft.Configuration{})
	if err != nil {
		return given, err
	}
	initial, err = p.Host.InitialMembers(given)
	self, _ := stored.Member(p.config.ID)
	if len(stored.Members) == 0 {
		self, _ = initial.Member(p.config.ID)
		p.bootstrapAddress = self.Address
	}
	p.previousAddress = self.Address
	return initial, err
}

// The backoff between a member's checks of its address doubles from addressBackoffMin to addressBackoffMax.
const (
	addressBackoffMin = 50 * time.Millisecond
	addressBackoffMax = 5 * time.Second
)

// publishAddress updates this member's address in the configuration, if it has moved. It returns once the address is
// listed, or no update is needed.
func (p *Process) publishAddress(ctx context.Context, editor AddressEditor) {
	actual := cmp.Or(p.config.Advertise, p.Transport.Addr())
	if transport.CheckAdvertise(actual) != nil {
		// It listens on all interfaces, and has no advertised address.
		return
	}
	// A removed member that was forced into a new cluster has no address, because its configuration did not list it.
	listed, base, _ := p.listedAddress()
	lacksAddress := listed == "" && len(base.Members) == 1 && base.Members[0].ID == p.config.ID
	if p.previousAddress == actual && !p.Host.Replacing() && !lacksAddress {
		// It has not moved. If it is listed elsewhere by now, it is about to move.
		p.recordProxy(actual, actual)
		return
	}
	if err := editor.CatchUp(ctx); err != nil {
		return
	}
	// If the listed address changes after the first check, it is newer than this start's configuration.
	checked := false
	for pause := addressBackoffMin; ; pause = min(2*pause, addressBackoffMax) {
		current, base, committed := p.listedAddress()
		if committed && !checked {
			listed, checked = current, true
		}
		switch {
		case !committed: // it may still be rolled back
		case current == actual:
			p.recordProxy(actual, actual)
			if current != listed {
				p.config.Logger.Info("updated this member's address in the member list", "address", actual,
					"before", listed)
			}
			return
		case current == "" && lacksAddress:
			if editor.SetAddress(ctx, actual, base) == nil {
				continue
			}
		case current != listed || current == "":
			return
		case transport.AnyPort(current) && len(base.Members) == 1:
			return
		case p.tryUpdateAddress(ctx, editor, actual, listed, base):
			return
		}
		if !wakeup.Sleep(ctx, pause) {
			return
		}
	}
}

// tryUpdateAddress makes one attempt to replace the listed address with actual. It returns true if the listed address
// must be kept.
func (p *Process) tryUpdateAddress(
	ctx context.Context, editor AddressEditor, actual, listed string, base raft.Configuration,
) (keep bool) {
	configured := listed == p.bootstrapAddress && !p.replacer.lost.Load() // from the same Config as actual
	atListed, atActual := p.reachability(ctx, actual, listed)
	if p.config.Advertise == "" && endpoint.IsName(listed) && hostOf(listed) == hostOf(p.config.Listen) {
		_, port, _ := net.SplitHostPort(actual)
		actual = net.JoinHostPort(hostOf(listed), port) // the listener has resolved the name
	}
	losesName := endpoint.IsName(listed) && !endpoint.IsName(actual) && !transport.AnyPort(listed)
	switch {
	case listed == actual, (atListed || configured) && p.recordProxy(listed, actual):
		return true
	case atListed || !atActual:
	case p.keepsProxy(listed, actual) || losesName:
		p.config.Logger.Warn("peers do not reach this member at its listed address, which is kept; if that lasts, "+
			"update the member's address", "listed-address", listed, "address", actual)
		return true
	default:
		ctx, cancel := context.WithTimeout(ctx, p.config.RTT.Timeout(addressBackoffMax, rtt.Query))
		defer cancel()
		if err := editor.SetAddress(ctx, actual, base); err != nil {
			p.config.Logger.Debug("failed to update this member's address; will retry", "address", actual, "cause", err)
		}
	}
	return false
}

// listedAddress returns this member's address in the configuration, or "" if it is not a member. It also returns the
// configuration, and whether that is committed.
func (p *Process) listedAddress() (address string, c raft.Configuration, committed bool) {
	s := p.Members.Status()
	self, _ := s.Configuration.Member(p.config.ID)
	return self.Address, s.Configuration.Configuration, s.Configuration.Index <= s.CommitIndex
}

// reachability reports whether peers reach this member at its listed address or, failing that, at its actual one. In a
// single-member cluster the member dials itself.
func (p *Process) reachability(ctx context.Context, actual, listed string) (atListed, atActual bool) {
	if len(p.Members.Configuration().Members) == 1 {
		explicit := p.config.Advertise != "" || hostOf(actual) == hostOf(listed)
		return p.isOwnAddress(ctx, listed), explicit && p.isOwnAddress(ctx, actual)
	}
	for _, peer := range p.Transport.ConnectedAt() {
		if p.reaches(ctx, peer, listed) {
			return true, false
		}
		atActual = atActual || p.reaches(ctx, peer, actual)
	}
	return false, atActual
}

// reaches reports whether the member at peer is connected to this member at address.
func (p *Process) reaches(ctx context.Context, peer, address string) bool {
	a, err := p.PeerAt(ctx, peer).FindConnected(address)
	return err == nil && a.Member == p.config.ID
}

// isOwnAddress reports whether a connection to address reaches this member.
func (p *Process) isOwnAddress(ctx context.Context, address string) bool {
	a, err := p.PeerAt(ctx, address).Identify()
	return err == nil && a.Member == p.config.ID && a.Incarnation == p.Host.Identity().Incarnation
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
