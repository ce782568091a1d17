package waiting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

const (
	connsMax    = 64 // per address; more wait in the kernel's backlog
	acceptPause = 50 * time.Millisecond
	callerTTL   = time.Minute
	// untrustedTTL is how long a failed handshake is reported. Peers dial about once per second.
	untrustedTTL = 5 * time.Second
	// reminderInterval is how often an unchanged wait is logged again.
	reminderInterval = 30 * time.Second
)

// Waiter is one phase of a start in which the member does not run, such as a migration. It publishes the reason on the
// client ports and on the peer port. It is safe for concurrent use, except for the methods that open and close the peer
// port.
type Waiter struct {
	ctx     context.Context
	ports   *Ports
	peerTLS *node.TLS

	sockets []net.Listener // of the peer port
	serving sync.WaitGroup

	mu          sync.Mutex
	reason      error
	loggedAt    time.Time
	untrustedAt time.Time // when a handshake last failed because of a certificate
	callers     map[survey.Caller]time.Time
}

// NewWaiter opens no port yet. The connections of peers are closed when ctx ends.
func (p *Ports) NewWaiter(ctx context.Context) *Waiter {
	return &Waiter{ctx: ctx, ports: p, peerTLS: p.deps.PeerTLS, callers: map[survey.Caller]time.Time{}}
}

// AcceptPlaintext also serves the peers that have no TLS yet. It must precede ServePeers.
func (w *Waiter) AcceptPlaintext() {
	if w.peerTLS != nil {
		w.peerTLS = new(*w.peerTLS)
		w.peerTLS.OrClear = true
	}
}

// Wait publishes why the member is not running, and serves the probes. It reports whether that is worth logging.
func (w *Waiter) Wait(kind condition.Kind, text string) (shouldLog bool) {
	return w.WaitFor(kind, errors.New(text))
}

// WaitFor is Wait for a cause that may have a remedy, or refine the kind.
func (w *Waiter) WaitFor(kind condition.Kind, cause error) (shouldLog bool) {
	shouldLog = w.setReason(kind, cause)
	if kind != condition.DiskFull { // Ports.AwaitSpace has probes with the free space
		w.ports.ServeProbes(w.currentReason)
	}
	if shouldLog && w.ports.observe != nil {
		w.ports.observe(w.currentReason())
	}
	return shouldLog
}

// setReason reports whether the reason has changed, or a reminder is due.
func (w *Waiter) setReason(kind condition.Kind, cause error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.untrustedAt) < untrustedTTL { // otherwise the peer only seems to be down
		check := remedy.Do(remedy.FixCertificates, `Check them with "balsa certs"`)
		cause = fmt.Errorf("%w. TLS handshakes with its peers fail: it or a peer may have a peer certificate that "+
			"the other side does not trust. %w", cause, check.Err())
	}
	text := cause.Error()
	if w.reason != nil && w.reason.Error() == text && time.Since(w.loggedAt) < reminderInterval {
		return false
	}
	w.reason, w.loggedAt = condition.Waiting(kind, cause), time.Now()
	return true
}

func (w *Waiter) currentReason() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reason
}

// ServePeers opens the peer port, unless it is open. serve gets each connection after the TLS handshake.
func (w *Waiter) ServePeers(serve func(net.Conn)) error {
	if w.sockets != nil {
		return nil
	}
	sockets, err := w.ports.listenForPeers()
	w.sockets = sockets
	for _, socket := range sockets {
		w.serving.Go(func() { w.accept(socket, serve) })
	}
	return err
}

func (w *Waiter) accept(socket net.Listener, serve func(net.Conn)) {
	for slots := make(chan struct{}, connsMax); ; {
		slots <- struct{}{}
		conn, err := socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			<-slots
			time.Sleep(acceptPause)
			continue
		}
		w.serving.Go(func() {
			defer func() { <-slots }()
			w.serve(conn, serve)
		})
	}
}

func (w *Waiter) serve(accepted net.Conn, serve func(net.Conn)) {
	defer accepted.Close()
	defer context.AfterFunc(w.ctx, func() { accepted.Close() })()
	firstBytes, handshake := transport.HandshakeTimeouts(w.ports.settings.RTT())
	accepted.SetDeadline(time.Now().Add(firstBytes))
	conn := &handshakeConn{accepted, time.Now().Add(handshake)}
	if w.peerTLS == nil {
		serve(conn)
		return
	}
	secured, err := (*transport.TLS)(w.peerTLS).ServerHandshake(conn)
	if err == nil {
		serve(secured)
	} else {
		w.ObservePeerError(err)
	}
	secured.Close() // the handshake returns a connection also with an error
}

// handshakeConn extends the deadline of a connection once it has sent something.
type handshakeConn struct {
	net.Conn
	deadline time.Time // zero afterwards
}

func (c *handshakeConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && !c.deadline.IsZero() {
		c.SetDeadline(c.deadline)
		c.deadline = time.Time{}
	}
	return n, err
}

// ObservePeerError records err for Wait, if a certificate has caused it. A server that no member dials learns of that
// only from its own queries.
func (w *Waiter) ObservePeerError(err error) {
	if err != nil && tlserr.IsUntrusted(err) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.untrustedAt = time.Now()
	}
}

// Reject serves a peer connection. It records the member that dialed, and rejects it with the reason. To a query it
// responds that this server waits.
func (w *Waiter) Reject(conn net.Conn) {
	w.RejectWith(conn, func() lineage.Description { return lineage.Description{Phase: lineage.PhaseWaiting} })
}

// RejectWith is Reject for a server that has more to say about itself. It returns a query that has had no response yet.
func (w *Waiter) RejectWith(conn net.Conn, describe func() lineage.Description) (query string) {
	h, err := wire.ReadHello(conn)
	if err != nil {
		return ""
	}
	if h.From == 0 {
		d := describe()
		d.Process = w.ports.nonce
		a, responds := peerquery.ServeWaiting(d, h.Address)
		if !responds {
			return h.Address
		}
		conn.Write(wire.AppendHelloReply(nil, a)) // if that fails, the peer asks again
		return ""
	}
	w.mu.Lock()
	caller, reason := survey.Caller{Cluster: h.ClusterID, From: h.From, To: h.To, Address: h.Address}, w.reason
	if _, known := w.callers[caller]; known || len(w.callers) < raft.MembersMax {
		w.callers[caller] = time.Now()
	}
	w.mu.Unlock()
	if reason == nil {
		return ""
	}
	rejection := wire.HelloReply{Verdict: wire.UnknownSender, Reason: "this member is not running: " + reason.Error()}
	if condition.Of(reason).Refine(reason) == condition.Bootstrapping {
		rejection.Reason = peerquery.AboutToBootstrap
	}
	conn.Write(wire.AppendHelloReply(nil, rejection)) // if that fails, the peer dials again
	return ""
}

// IsSelf reports whether a description is this server's, while it waits.
func (w *Waiter) IsSelf(d lineage.Description) bool { return d.Process == w.ports.nonce }

// Callers returns the members that have dialed in the last minute, ascending by address.
func (w *Waiter) Callers() []survey.Caller {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.callers, func(_ survey.Caller, at time.Time) bool { return time.Since(at) > callerTTL })
	return slices.SortedFunc(maps.Keys(w.callers), func(a, b survey.Caller) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.From, b.From))
	})
}

// AddCallers takes over the callers of another Waiter, whose peer port is closed.
func (w *Waiter) AddCallers(of *Waiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.Copy(w.callers, of.callers)
}

// ClosePeers closes the peer port, and waits for the connections that it has accepted. The probes continue until the
// next phase has a reason, or the member runs.
func (w *Waiter) ClosePeers() {
	closeAll(w.sockets)
	w.sockets = nil
	w.serving.Wait()
}
