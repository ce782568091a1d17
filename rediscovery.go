package balsa

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// When a member restarts at another address, as containers do, the other members discover it there
// (transport/places.go). The member then updates its address in the configuration, for servers that start later and for
// clients.
//
// It does so only if a peer has reached it at the new address, and cannot reach it at the listed one. So stale flags
// change nothing. If the listed address has changed since the member started, the member leaves it alone: an
// administrator may be preparing its next move.
//
// Two kinds of address are never replaced, because they follow the member after a delay, and are all that its peers
// have after the next full restart: a host name, by an IP address; and the address of a proxy (rediscovery.go).

// places returns the configured addresses of the other members. They are fallbacks for the listed ones.
func (c Config) places() map[NodeID][]string {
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

// founders returns the initial configuration, and sets wasAt to this member's address in the stored one.
func (p *process) founders(given raft.Configuration) (first raft.Configuration, err error) {
	kept, err := p.host.Founders(raft.Configuration{})
	if err != nil {
		return given, err
	}
	first, err = p.host.Founders(given)
	self, _ := kept.Member(p.config.ID)
	if len(kept.Members) == 0 {
		self, _ = first.Member(p.config.ID)
		p.bootstrappedAt = self.Address
	}
	p.wasAt = self.Address
	return first, err
}

// The backoff between a member's checks of its address doubles from listPauseMin to listPauseMax.
const (
	listPauseMin = 50 * time.Millisecond
	listPauseMax = 5 * time.Second
)

// listSelf updates this member's address in the configuration, if it has moved. It returns when the address is listed,
// or need not be.
func (n *Node[C, R]) listSelf(ctx context.Context) {
	here := cmp.Or(n.config.Advertise, n.transport.Addr())
	if transport.CheckAdvertise(here) != nil {
		// It listens on all interfaces, and has no advertised address.
		return
	}
	if n.wasAt == here && !n.host.Replacing() {
		// It has not moved. If it is listed elsewhere by now, it is about to move.
		n.noteProxy(here, here)
		return
	}
	if _, err := n.Read(ctx, Linearizable); err != nil {
		return
	}
	// If the listed address changes after the first check, it is newer than this start's configuration.
	listed, looked := "", false
	for pause := listPauseMin; ; pause = min(2*pause, listPauseMax) {
		now, version, committed := n.listedAt()
		if committed && !looked {
			listed, looked = now, true
		}
		switch {
		case !committed: // it may yet be undone
		case now == here:
			if n.noteProxy(here, here); now != listed {
				n.config.Logger.Info("updated this member's address in the member list", "address", here,
					"before", listed)
			}
			return
		case now != listed || now == "" || transport.AnyPort(now) && len(n.Status().Members) == 1:
			return
		case n.relist(ctx, here, listed, version):
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// relist makes one attempt to replace the listed address by here. It returns true if the listed one must stay.
func (n *Node[C, R]) relist(ctx context.Context, here, listed string, version uint64) (stays bool) {
	stated := listed == n.bootstrappedAt && !n.replacer.lost.Load() // in the same Config as here
	atListed, atHere := n.isReached(ctx, here, listed)
	if n.config.Advertise == "" && endpoint.IsName(listed) && hostOf(listed) == hostOf(n.config.Listen) {
		_, port, _ := net.SplitHostPort(here)
		here = net.JoinHostPort(hostOf(listed), port) // the listener has resolved the name
	}
	switch {
	case listed == here, (atListed || stated) && n.noteProxy(listed, here):
		return true
	case atListed || !atHere:
	case n.keepsProxy(listed, here) || endpoint.IsName(listed) && !endpoint.IsName(here) && !transport.AnyPort(listed):
		n.config.Logger.Warn("peers do not reach this member at its listed address, which is kept; if that lasts, "+
			"update the member's address", "listed-address", listed, "address", here)
		return true
	default:
		if err := n.listAt(ctx, here, version); err != nil {
			n.config.Logger.Debug("failed to update this member's address; will retry", "address", here, "cause", err)
		}
	}
	return false
}

// listedAt returns the address at which the members know this one, or nothing if it is no member. It also returns
// the version of the members, and whether they are committed.
func (n *Node[C, R]) listedAt() (address string, version uint64, committed bool) {
	s := n.group.Status()
	self, _ := s.Configuration.Member(n.config.ID)
	return self.Address, membersVersion(s.Configuration.Configuration), s.Configuration.Index <= s.CommitIndex
}

// isReached reports whether others reach this member where it is listed, or else at the address here. The only member
// of a cluster looks itself.
func (n *Node[C, R]) isReached(ctx context.Context, here, listed string) (atListed, atHere bool) {
	if len(n.Status().Members) == 1 {
		told := n.config.Advertise != "" || hostOf(here) == hostOf(listed)
		return n.leadsHere(ctx, listed), told && n.leadsHere(ctx, here)
	}
	for _, peer := range n.transport.ConnectedAt() {
		if n.reaches(ctx, peer, listed) {
			return true, false
		}
		atHere = atHere || n.reaches(ctx, peer, here)
	}
	return false, atHere
}

// reaches reports whether the member at peer is connected to this member at address.
func (n *Node[C, R]) reaches(ctx context.Context, peer, address string) bool {
	a, err := n.transport.Ask(ctx, peer, connectedAt+address)
	return err == nil && a.Member == n.config.ID
}

// leadsHere reports whether this member is the one that serves peers at address.
func (n *Node[C, R]) leadsHere(ctx context.Context, address string) bool {
	a, err := n.transport.Ask(ctx, address, "")
	return err == nil && a.Member == n.config.ID && a.Incarnation == n.host.Identity().Incarnation
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// listAt has the cluster list this member at address. If other members are still listed there, they have moved
// too: they are listed where they are reached now. Until they are found, this fails.
func (n *Node[C, R]) listAt(ctx context.Context, address string, version uint64) error {
	ctx, cancel := context.WithTimeout(ctx, listPauseMax)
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
	members := relisted(st.Members, n.config.ID, address, n.transport.ConnectedAt())
	return n.ChangeMembers(ctx, Change{Members: members, Base: version})
}

// relisted returns the members with the new address of the member id. A member that is listed at that address
// already gets the address at which it is reached, and so does a member that had no port when the cluster bootstrapped.
// If members have exchanged their addresses, all must change at once.
func relisted(members []Member, id NodeID, address string, reached map[NodeID]string) []Member {
	members = slices.Clone(members)
	for i := range members {
		if members[i].ID == id {
			members[i].Address = address
		}
	}
	// Each member that gets another address may then be in the way of the next.
	for range members {
		for i := range members {
			m := &members[i]
			inTheWay := transport.AnyPort(m.Address) || slices.ContainsFunc(members, func(o Member) bool {
				return o.ID != m.ID && o.Address == m.Address
			})
			if m.ID != id && inTheWay && reached[m.ID] != "" {
				m.Address = reached[m.ID]
			}
		}
	}
	return members
}

// proxiedName is a file that records a listed address which is not the member's own, but that of a load balancer, a NAT
// or a DNS alias. Without it, a start during which that address lags could not be distinguished from a move.
const proxiedName = datadir.ProxiedName

// listensAt reports whether address leads to one of this member's listeners directly.
func (p *process) listensAt(address string) bool {
	host, port, _ := net.SplitHostPort(address)
	listeners := append([]string{p.config.Listen, p.transport.Addr()}, p.config.ListenAlso...)
	if host == "localhost" || slices.Contains(listeners, address) {
		return true
	}
	isWildcard := func(l string) bool { return strings.HasSuffix(l, ":"+port) && transport.CheckAdvertise(l) != nil }
	if !slices.ContainsFunc(listeners, isWildcard) {
		return false
	}
	ip := net.ParseIP(host)
	interfaces, _ := net.InterfaceAddrs()
	return ip.IsLoopback() || slices.ContainsFunc(interfaces, func(a net.Addr) bool {
		own, ok := a.(*net.IPNet)
		return ok && own.IP.Equal(ip)
	})
}

// noteProxy records that listed leads to this member while it advertises here, unless listed is its own address. It
// reports whether listed is a proxy's.
func (p *process) noteProxy(listed, here string) bool {
	if transport.CheckAdvertise(listed) != nil || p.listensAt(listed) {
		return false
	}
	record := listed + "\n" + here + "\n"
	if stored, _ := p.readProxy(); stored == record {
		return true
	}
	name := path.Join(p.config.Dir, proxiedName)
	if err := datadir.WriteFile(p.config.FS, name, strings.NewReader(record)); err != nil {
		p.config.Logger.Warn("failed to record this member's proxy address", "file", name, "error", err)
	}
	return true
}

// keepsProxy reports whether listed is a proxy's address that here must not replace. If the member used to advertise
// listed itself, and now advertises another proxy, the user has moved it.
func (p *process) keepsProxy(listed, here string) bool {
	stored, err := p.readProxy()
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	advertised, found := strings.CutPrefix(stored, listed+"\n")
	return found && (advertised != listed+"\n" || p.listensAt(here))
}

func (p *process) readProxy() (string, error) {
	file, err := p.config.FS.Open(path.Join(p.config.Dir, proxiedName))
	if err != nil {
		return "", err
	}
	defer file.Close()
	stored, err := io.ReadAll(io.NewSectionReader(file, 0, 2*(raft.AddressBytesMax+1)))
	return string(stored), err
}
