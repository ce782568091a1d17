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

// Route is a period in which this member forwards calls to one proxy, or to none (ADR 36).
type Route struct {
	context.Context // ends with the period
	Proxy           balsa.NodeID
	Conn            *raftnode.PeerConn
	end             context.CancelFunc
}

// Bind returns a child of ctx that ends with the period.
func (r *Route) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	return endWith(ctx, r)
}

// routing has the current route.
type routing struct{ current atomic.Pointer[Route] }

func newRouting() *routing {
	r := &routing{}
	r.set(&Route{})
	return r
}

// Current returns the current period, which may have no proxy.
func (r *routing) Current() *Route { return r.current.Load() }

// Route returns nil while this member has no proxy.
func (r *routing) Route() *Route {
	if route := r.Current(); route.Proxy != 0 {
		return route
	}
	return nil
}

func (r *routing) set(route *Route) {
	route.Context, route.end = context.WithCancel(context.Background())
	if old := r.current.Swap(route); old != nil {
		old.end()
	}
}

// HasSlowReads reports whether a read of the local store is likely to wait for the disk. The verdict alone names only
// the first slow component.
func (s *Member) HasSlowReads() bool {
	self := &s.Metrics.Health.View().Self
	return self.Degraded == health.StoreRead || self.Delays[health.StoreRead] > health.OrdinaryDelay
}

// followHealth sets the route according to the health signal, until ctx ends.
func (s *Member) followHealth(ctx context.Context) {
	for ctx.Err() == nil {
		view, changed := s.Metrics.Health.Watch()
		var retry <-chan time.Time
		if s.updateRoute(ctx, view); s.Routing.Current().Proxy != view.Proxy {
			retry = time.After(s.Config.HeartbeatInterval)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

func (s *Member) updateRoute(ctx context.Context, view *health.View) {
	old := s.Routing.Current().Proxy
	switch {
	case old == view.Proxy:
	case view.Proxy != 0 && s.startForwarding(ctx, view.Proxy):
	case old != 0 && !s.isStillCatchingUp(ctx, view, old):
		s.Routing.set(&Route{})
		s.Metrics.RouteChanges.Inc()
		s.Config.Logger.Info("stopped forwarding client requests", "proxy-member-id", old.Hex())
	}
}

// startForwarding connects first, because a slow member serves its clients better than a proxy that it cannot dial.
func (s *Member) startForwarding(ctx context.Context, proxy balsa.NodeID) bool {
	dialing, cancel := context.WithTimeout(ctx, s.Config.ElectionTimeout)
	defer cancel()
	conn, err := s.Peers.ProxyConn(proxy)
	if err != nil || !conn.AwaitReady(dialing) {
		return false
	}
	s.Routing.set(&Route{Proxy: proxy, Conn: conn})
	s.Metrics.RouteChanges.Inc()
	s.Config.Logger.Info("started forwarding client requests", "proxy-member-id", proxy.Hex())
	return true
}

// isStillCatchingUp reports whether this member has recovered, but only the proxy can serve a linearizable read.
func (s *Member) isStillCatchingUp(ctx context.Context, view *health.View, proxy balsa.NodeID) bool {
	isHealthyProxy := func(m health.Member) bool { return m.ID == proxy && m.Degraded == health.None }
	if view.Self.Degraded != health.None || !slices.ContainsFunc(view.Peers, isHealthyProxy) || !s.View.HasLeader() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, s.Config.ElectionTimeout)
	defer cancel()
	return s.readLatest(ctx) != nil
}
