package transport

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/rawsock"
	"github.com/balsa-raft/balsa/internal/network/rtt"
)

// The goroutines. Each is counted in Transport.running, or its starter waits for it.

// accept accepts connections from a listener until the transport closes.
func (t *Transport) accept(l net.Listener) {
	retry := newBackoff()
	for {
		conn, err := l.Accept()
		if err == nil {
			retry.reset()
			s := t.trackUnidentified(rawsock.Wrap(conn))
			if s != nil {
				t.running.Go(func() { t.serve(s) })
			} else {
				conn.Close()
			}
			continue
		}
		if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		// Most likely the process is out of file descriptors. Connected peers are unaffected, and the others must be
		// able to connect once a descriptor is free again.
		t.log.Warn("failed to accept peer connection; retrying", "cause", unwrapOpError(err))
		again := retry.wait(t.ctx.Done(), nil)
		if !again {
			return
		}
	}
}

// run maintains the outbound connection until the peer is stopped or its outbox is drained after removal. Some lanes
// connect only on demand.
func (l *lane) run() {
	defer close(l.ended)
	defer l.redialed.discard()
	p, retry := l.peer, newBackoff()
	for l.out.awaitDemand() {
		lifetime, err := l.session()
		l.redialed.discard()
		l.reportFailure(lifetime, err)
		if p.ctx.Err() != nil {
			return
		}
		// Redial immediately only after a long-lived connection. One that breaks right away must not be redialed in a
		// tight loop. That happens when two processes with the same member ID keep replacing each other.
		if lifetime >= backoffMax {
			retry.reset()
			continue
		}
		again := retry.poll(p.ctx.Done(), l.wake, l.redialer(err))
		if !again {
			return
		}
	}
}

// pump writes the outbox to conn until that breaks, or the outbox is drained and closed. A second goroutine reads the
// peer's keepalives. The outbox records why the connection has ended.
func (l *lane) pump(conn net.Conn) {
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		l.watch(conn)
	}()
	l.write(conn)
	halfClosed := false
	if l.out.flushed() {
		halfClosed = halfClose(conn)
	}
	if !halfClosed {
		conn.Close() // after a half-close, watch or stop closes it instead
	}
	<-watched
}

// expireWhenIdle drops the guest after IdleTimeout without an inbound connection.
func (p *peer) expireWhenIdle() {
	for left := p.t.config.IdleTimeout; left > 0; left = p.t.expireGuest(p) {
		if !wakeup.Sleep(p.ctx, left) {
			return
		}
	}
}

// dropWhenDrained drops a removed peer once its outboxes are drained, or after flushTimeout.
func (p *peer) dropWhenDrained() {
	ctx, cancel := context.WithTimeout(p.ctx, p.t.config.RTT.Timeout(flushTimeout, rtt.Step))
	defer cancel()
	for i := range p.lanes {
		select {
		case <-p.lanes[i].ended:
		case <-ctx.Done():
		}
	}
	p.t.mu.Lock()
	defer p.t.mu.Unlock()
	p.t.drop(p)
}

// backoff is an exponential backoff from backoffMin to backoffMax.
type backoff struct{ next time.Duration }

func newBackoff() *backoff { return &backoff{backoffMin} }

func (w *backoff) reset() { w.next = backoffMin }

// wait sleeps for the current delay, or until early is signaled. It returns false if stop interrupted it.
func (w *backoff) wait(stop, early <-chan struct{}) bool { return w.poll(stop, early, nil) }

// poll is wait. It also ends early when ready, which is called every redialInterval unless it is nil, returns true.
func (w *backoff) poll(stop, early <-chan struct{}, ready func() bool) bool {
	timer := time.NewTimer(w.next)
	defer timer.Stop()
	w.next = min(2*w.next, backoffMax)
	var tick <-chan time.Time
	if ready != nil {
		tick = time.Tick(redialInterval)
	}
	for {
		select {
		case <-timer.C:
			return true
		case <-tick:
			if !ready() {
				continue
			}
		case <-early:
		case <-stop:
			return false
		}
		w.reset()
		return true
	}
}
