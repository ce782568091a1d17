package member

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

// Route is a period in which this member forwards its clients' calls to one proxy (ADR 36).
type Route struct {
	context.Context // ends with the period
	Proxy           balsa.NodeID
	Conn            *raftnode.PeerConn
	end             context.CancelFunc
}

// routing says where calls are served, and whether clients may have seen more than the local store has.
type routing struct {
	route atomic.Pointer[Route]
	// relayed counts the responses from proxies. covered is its value at the start of a linearizable read that has
	// succeeded here, so the local store is at least as new as that many responses.
	relayed, covered atomic.Uint64
	relayedLate      chan struct{} // wakes FollowHealth
}

// Route returns nil while this member serves calls itself.
func (r *routing) Route() *Route { return r.route.Load() }

// NoteRelayed must be called between receiving a proxy's response and passing it on. Otherwise a later serializable
// read could be older.
func (r *routing) NoteRelayed() {
	r.relayed.Add(1)
	if r.Route() == nil {
		select {
		case r.relayedLate <- struct{}{}:
		default:
		}
	}
}

func (r *routing) mayBeBehindClients() bool { return r.covered.Load() < r.relayed.Load() }

func (r *routing) setRoute(route *Route) {
	old := r.route.Swap(route)
	if old != nil {
		old.end()
	}
}

// catchUp waits until the local store is as new as anything that any member has served.
func (s *Member) catchUp(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	relayed := s.Routing.relayed.Load()
	if _, err := s.Node.Read(ctx, balsa.Linearizable); err != nil {
		return err
	}
	covered := s.Routing.covered.Load()
	for covered < relayed && !s.Routing.covered.CompareAndSwap(covered, relayed) {
		covered = s.Routing.covered.Load()
	}
	return nil
}

// FollowHealth sets the route according to the health signal, until ctx ends. It calls started for each new route.
func (s *Member) FollowHealth(ctx context.Context, started func(*Route)) {
	for ctx.Err() == nil {
		view, changed := s.Metrics.Health.Watch()
		var retry <-chan time.Time
		if !s.updateRoute(ctx, view, started) {
			retry = time.After(s.Config.HeartbeatInterval)
		}
		select {
		case <-changed:
		case <-retry:
		case <-s.Routing.relayedLate:
		case <-ctx.Done():
		}
	}
}

// updateRoute takes one step toward the route that the view calls for, and reports whether that was the last.
func (s *Member) updateRoute(ctx context.Context, view *health.View, started func(*Route)) (settled bool) {
	route := s.Routing.Route()
	switch {
	case route != nil && route.Proxy == view.Proxy:
		return true
	case view.Proxy != 0:
		isStarted := s.startForwarding(ctx, view.Proxy, started)
		if !isStarted && route != nil && !isHealthyPeer(view, route.Proxy) {
			s.stopForwarding(ctx, route, view)
		}
		return isStarted
	case route != nil:
		s.stopForwarding(ctx, route, view)
		return false
	}
	// If this were left to the next serializable read, that would fail if the quorum has been lost by then.
	return !s.Routing.mayBeBehindClients() || s.catchUp(ctx, s.Config.ElectionTimeout) == nil
}

// startForwarding connects first, because a slow member serves its clients better than a proxy that it cannot dial.
func (s *Member) startForwarding(ctx context.Context, proxy balsa.NodeID, started func(*Route)) bool {
	dialing, cancel := context.WithTimeout(ctx, s.Config.ElectionTimeout)
	defer cancel()
	conn, err := s.Peers.ProxyConn(proxy)
	if err != nil || !conn.AwaitReady(dialing) {
		return false
	}
	route := &Route{Proxy: proxy, Conn: conn}
	route.Context, route.end = context.WithCancel(ctx)
	s.Routing.setRoute(route)
	started(route)
	s.Config.Logger.Info("started forwarding client requests", "proxy-member-id", proxy.Hex())
	return true
}

// stopForwarding returns to local service, unless this member is still catching up and the proxy can serve meanwhile.
func (s *Member) stopForwarding(ctx context.Context, route *Route, view *health.View) {
	if isHealthyPeer(view, route.Proxy) && s.View.HasLeader() && s.catchUp(ctx, s.Config.ElectionTimeout) != nil {
		return
	}
	s.Routing.setRoute(nil)
	s.Config.Logger.Info("stopped forwarding client requests", "proxy-member-id", route.Proxy.Hex())
}

func isHealthyPeer(view *health.View, id balsa.NodeID) bool {
	return slices.ContainsFunc(view.Peers, func(m health.Member) bool {
		return m.ID == id && m.Degraded == health.None
	})
}
