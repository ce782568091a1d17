package forward

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/server/internal/member"
)

// Hedger is a read or a watch whose handler may be blocked on the disk.
type Hedger interface {
	// Hedge starts to serve the call through the proxy too, if that helps and is not in flight. It does not block.
	Hedge(route *member.Route)
}

// HedgeWhileDegraded offers the proxy to the calls in flight, until ctx ends. So they need not watch the route, which
// would cost a healthy member a goroutine for each.
func HedgeWhileDegraded(ctx context.Context, m *member.Member) {
	for ctx.Err() == nil {
		route := m.Routing.Current()
		var again <-chan time.Time
		if route.Proxy != 0 {
			for _, call := range m.Budget.Meter.Unclaimed() {
				call.(Hedger).Hedge(route)
			}
			again = time.After(m.Config.HeartbeatInterval)
		}
		select {
		case <-again:
		case <-route.Done():
		case <-ctx.Done():
		}
	}
}
