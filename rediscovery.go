package balsa

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// When a member restarts at another address, as containers do, the other members discover it there
// (transport/addresses.go). The member then updates its address in the configuration, for servers that start later and
// for clients.
//
// It does so only if a peer has reached it at the new address, and cannot reach it at the listed one. So stale flags
// change nothing. If the listed address has changed since the member started, the member leaves it alone: an
// administrator may be preparing its next move.
//
// Two kinds of address are never replaced: a host name by an IP address, and the address of a proxy.
// They follow the member after a delay, and are the only addresses that its peers have after the next full restart.

// peerAddresses returns the other members' addresses from Config.Members. They are fallbacks for the listed ones.
func (c Config) peerAddresses() map[NodeID][]string {
	all := map[NodeID][]string{}
	for _, m := range c.Members {
		if m.ID != c.ID && m.Address != "" {
			all[m.ID] = append(all[m.ID], m.Address)
		}
	}
	return all
}

// addressOf returns a member's address in the initial configuration. This member's may be a listen-only address.
func (c Config) addressOf(m Member) string {
	if m.ID == c.ID && transport.CheckAdvertise(m.Address) != nil {
		return cmp.Or(c.Advertise, m.Address)
	}
	return m.Address
}

// initialConfiguration returns the initial configuration, and sets previousAddress to this member's address in the
// stored one.
func (p *process) initialConfiguration(given raft.Configuration) (initial raft.Configuration, err error) {
	stored, err := p.host.Founders(raft.Configuration{})
	if err != nil {
		return given, err
	}
	initial, err = p.host.Founders(given)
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
func (n *Node[C, R]) publishAddress(ctx context.Context) {
	actual := cmp.Or(n.config.Advertise, n.transport.Addr())
	if transport.CheckAdvertise(actual) != nil {
		// It listens on all interfaces, and has no advertised address.
		return
	}
	if n.previousAddress == actual && !n.host.Replacing() {
		// It has not moved. If it is listed elsewhere by now, it is about to move.
		n.recordProxy(actual, actual)
		return
	}
	if _, err := n.Read(ctx, Linearizable); err != nil {
		return
	}
	// If the listed address changes after the first check, it is newer than this start's configuration.
	listed, checked := "", false
	for pause := addressBackoffMin; ; pause = min(2*pause, addressBackoffMax) {
		current, version, committed := n.listedAddress()
		if committed && !checked {
			listed, checked = current, true
		}
		switch {
		case !committed: // it may still be rolled back
		case current == actual:
			if n.recordProxy(actual, actual); current != listed {
				n.config.Logger.Info("updated this member's address in the member list", "address", actual,
					"before", listed)
			}
			return
		case current != listed || current == "" || transport.AnyPort(current) && len(n.Status().Members) == 1:
			return
		case n.tryUpdateAddress(ctx, actual, listed, version):
			return
		}
		if !wakeup.Sleep(ctx, pause) {
			return
		}
	}
}

// tryUpdateAddress makes one attempt to replace the listed address with actual. It returns true if the listed address
// must be kept.
func (n *Node[C, R]) tryUpdateAddress(ctx context.Context, actual, listed string, version uint64) (keep bool) {
	configured := listed == n.bootstrapAddress && !n.replacer.lost.Load() // from the same Config as actual
	atListed, atActual := n.reachability(ctx, actual, listed)
	if n.config.Advertise == "" && endpoint.IsName(listed) && hostOf(listed) == hostOf(n.config.Listen) {
		_, port, _ := net.SplitHostPort(actual)
		actual = net.JoinHostPort(hostOf(listed), port) // the listener has resolved the name
	}
	switch {
	case listed == actual, (atListed || configured) && n.recordProxy(listed, actual):
		return true
	case atListed || !atActual:
	case n.keepsProxy(listed, actual) ||
		endpoint.IsName(listed) && !endpoint.IsName(actual) && !transport.AnyPort(listed):
		n.config.Logger.Warn("peers do not reach this member at its listed address, which is kept; if that lasts, "+
			"update the member's address", "listed-address", listed, "address", actual)
		return true
	default:
		if err := n.updateAddress(ctx, actual, version); err != nil {
			n.config.Logger.Debug("failed to update this member's address; will retry", "address", actual, "cause", err)
		}
	}
	return false
}

// listedAddress returns this member's address in the configuration, or "" if it is not a member. It also returns the
// membership version, and whether the configuration is committed.
func (n *Node[C, R]) listedAddress() (address string, version uint64, committed bool) {
	s := n.group.Status()
	self, _ := s.Configuration.Member(n.config.ID)
	return self.Address, membersVersion(s.Configuration.Configuration), s.Configuration.Index <= s.CommitIndex
}

// reachability reports whether peers reach this member at its listed address or, failing that, at its actual one. In a
// single-member cluster the member dials itself.
func (n *Node[C, R]) reachability(ctx context.Context, actual, listed string) (atListed, atActual bool) {
	if len(n.Status().Members) == 1 {
		explicit := n.config.Advertise != "" || hostOf(actual) == hostOf(listed)
		return n.isOwnAddress(ctx, listed), explicit && n.isOwnAddress(ctx, actual)
	}
	for _, peer := range n.transport.ConnectedAt() {
		if n.reaches(ctx, peer, listed) {
			return true, false
		}
		atActual = atActual || n.reaches(ctx, peer, actual)
	}
	return false, atActual
}

// reaches reports whether the member at peer is connected to this member at address.
func (n *Node[C, R]) reaches(ctx context.Context, peer, address string) bool {
	a, err := n.peerAt(ctx, peer).FindConnected(address)
	return err == nil && a.Member == n.config.ID
}

// isOwnAddress reports whether a connection to address reaches this member.
func (n *Node[C, R]) isOwnAddress(ctx context.Context, address string) bool {
	a, err := n.peerAt(ctx, address).Identify()
	return err == nil && a.Member == n.config.ID && a.Incarnation == n.host.Identity().Incarnation
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// updateAddress changes this member's address in the configuration. Other members that are still listed at that address
// have moved too, and get the addresses at which they are now reached. The update fails until they are found.
func (n *Node[C, R]) updateAddress(ctx context.Context, address string, version uint64) error {
	ctx, cancel := context.WithTimeout(ctx, addressBackoffMax)
	defer cancel()
	if now := n.group.Configuration().Configuration; now.Pending() && now.Apart && !now.Forced {
		// A server that was added and never starts must not block the update.
		self, _ := now.Member(n.config.ID)
		want := raft.Member{ID: self.ID, Address: address, Suffrage: self.Target}
		if membersVersion(now) == version && self.Target != raft.NonMember && n.checkAmendment(now, want) == nil {
			return n.submitChange(ctx, Change{Begin: true}, amendment(now, want))
		}
	}
	st := n.Status()
	if st.MembersPending != "" {
		return errors.New("balsa: another membership change is in progress, and would be superseded")
	}
	members := withNewAddress(st.Members, n.config.ID, address, n.transport.ConnectedAt())
	return n.ChangeMembers(ctx, Change{Members: members, Base: version})
}

// withNewAddress returns the members with the new address of the member id. A member that is listed at that address
// already gets the address at which it is reached, and so does a member that had no port when the cluster bootstrapped.
// If members have exchanged their addresses, all must change at once.
func withNewAddress(members []Member, id NodeID, address string, reached map[NodeID]string) []Member {
	members = slices.Clone(members)
	for i := range members {
		if members[i].ID == id {
			members[i].Address = address
		}
	}
	// Each new address may in turn collide with that of another member.
	for range members {
		for i := range members {
			m := &members[i]
			conflicts := transport.AnyPort(m.Address) || slices.ContainsFunc(members, func(o Member) bool {
				return o.ID != m.ID && o.Address == m.Address
			})
			if m.ID != id && conflicts && reached[m.ID] != "" {
				m.Address = reached[m.ID]
			}
		}
	}
	return members
}
