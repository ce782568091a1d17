package forward

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Route is a period in which this member forwards calls to one proxy, or to none (ADR 36).
type Route struct {
	context.Context // ends with the period
	Proxy           balsa.NodeID
	Conn            *part.PeerConn
	end             context.CancelFunc
}

// Bind returns a child of ctx that ends with the period.
func (r *Route) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	return callctx.EndWith(ctx, r)
}

// Current returns the current period, which may have no proxy.
func (s *Router) Current() *Route { return s.current.Load() }

// Route returns nil while this member has no proxy.
func (s *Router) Route() *Route {
	if route := s.Current(); route.Proxy != 0 {
		return route
	}
	return nil
}

func (s *Router) set(route *Route) {
	route.Context, route.end = context.WithCancel(context.Background())
	if old := s.current.Swap(route); old != nil {
		old.end()
	}
}

// HasSlowReads reports whether a read of the local store is likely to wait for the disk. The verdict alone names only
// the first slow component.
func (s *Router) HasSlowReads() bool {
	self := &s.Health.View().Self
	return self.Degraded == health.StoreRead || self.Delays[health.StoreRead] > health.OrdinaryDelay
}

// ForwardsReads is false while a read would be slower at the proxy, and its response would delay the entries that the
// other reads wait for here. A member that cannot serve reads at all has nothing to lose.
func (s *Router) ForwardsReads() bool {
	view := s.Health.View()
	hasStalledDisk := view.Self.Stalled != health.None && view.Self.Stalled < health.Link
	return !view.IsProxyCongested || hasStalledDisk || !s.View.HasLeader()
}

// Run sets the route according to the health signal, until ctx ends.
func (s *Router) Run(ctx context.Context) {
	for ctx.Err() == nil {
		view, changed := s.Health.Watch()
		var retry <-chan time.Time
		if s.updateRoute(ctx, view); s.Current().Proxy != view.Proxy {
			retry = time.After(s.HeartbeatInterval)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

func (s *Router) updateRoute(ctx context.Context, view *health.View) {
	old := s.Current().Proxy
	switch {
	case old == view.Proxy:
	case view.Proxy != 0 && s.startForwarding(ctx, view.Proxy):
	case old != 0 && !s.isStillCatchingUp(ctx, view, old):
		s.set(&Route{})
		s.Metrics.RouteChanges.Inc()
		s.Logger.Info("stopped forwarding client requests", "proxy-member-id", old.Hex())
	}
}

// startForwarding connects first, because a slow member serves its clients better than a proxy that it cannot dial.
func (s *Router) startForwarding(ctx context.Context, proxy balsa.NodeID) bool {
	dialing, cancel := context.WithTimeout(ctx, s.ElectionTimeout)
	defer cancel()
	conn, err := s.Peers.ProxyConn(proxy, s.Health.View().DistanceTo(proxy))
	if err != nil || !conn.AwaitReady(dialing) {
		return false
	}
	s.set(&Route{Proxy: proxy, Conn: conn})
	s.Metrics.RouteChanges.Inc()
	s.Logger.Info("started forwarding client requests", "proxy-member-id", proxy.Hex())
	return true
}

// isStillCatchingUp reports whether this member has recovered, but only the proxy can serve a linearizable read.
func (s *Router) isStillCatchingUp(ctx context.Context, view *health.View, proxy balsa.NodeID) bool {
	isHealthyProxy := func(m health.Member) bool { return m.ID == proxy && !m.IsSlowNow() }
	if view.Self.Degraded != health.None || !slices.ContainsFunc(view.Peers, isHealthyProxy) || !s.View.HasLeader() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, s.ElectionTimeout)
	defer cancel()
	return s.Reads.ReadLatest(ctx) != nil
}
