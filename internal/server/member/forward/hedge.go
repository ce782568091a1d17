package forward

import (
	"context"
	"time"
)

// Hedger is a read or a watch whose handler may be blocked on the disk.
type Hedger interface {
	// Hedge starts to serve the call through the proxy too, if that helps and is not in flight. It does not block.
	Hedge(route *Route)
}

// HedgeWhileDegraded offers the proxy to the calls in flight, until ctx ends. So they need not watch the route, which
// would cost a healthy member a goroutine for each.
func (f *Forwarder) HedgeWhileDegraded(ctx context.Context) {
	for ctx.Err() == nil {
		route := f.Routing.Current()
		var again <-chan time.Time
		if route.Proxy != 0 {
			for _, call := range f.Budget.Meter.Unclaimed() {
				call.(Hedger).Hedge(route)
			}
			again = time.After(f.HeartbeatInterval)
		}
		select {
		case <-again:
		case <-route.Done():
		case <-ctx.Done():
		}
	}
}
