package waiting

import (
	"context"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
)

// NewDryWaiter returns a Waiter for a server whose member has the peer port. It never opens that port, and acts as if
// callers had dialed it.
func (p *Ports) NewDryWaiter(ctx context.Context, callers []survey.Caller) *Waiter {
	w := p.NewWaiter(ctx)
	w.sockets = []net.Listener{} // for ServePeers, the port is open
	for _, c := range callers {
		w.callers[c] = time.Now()
	}
	return w
}
