package transport

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/network/rawsock"
)

// The goroutines. Each is counted in Transport.running, or its starter waits for it.

// accept takes connections from a listener until the transport closes.
func (t *Transport) accept(l net.Listener) {
	pause := newPause()
	for {
		conn, err := l.Accept()
		if err == nil {
			pause.reset()
			if s := t.trackUnidentified(rawsock.Wrap(conn)); s != nil {
				t.running.Go(func() { t.serve(s) })
			} else {
				conn.Close()
			}
			continue
		}
		if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		// Most likely the process has no file descriptor left. Peers that are connected go on; the others must find
		// somebody here when one is free again.
		t.log.Warn("failed to accept peer connection; retrying", "cause", plain(err))
		if !pause.wait(t.ctx.Done(), nil) {
			return
		}
	}
}

// run keeps a connection to the peer, on some lanes only while there is something to send, until the peer is stopped or
// has left.
func (l *lane) run() {
	defer close(l.ended)
	defer l.redialed.discard()
	p, pause := l.peer, newPause()
	for l.out.await() {
		lived, err := l.session()
		l.redialed.discard()
		l.failed(lived, err)
		if p.ctx.Err() != nil {
			return
		}
		// Only a connection that has lasted earns an attempt at once. One that breaks as soon as it is made must
		// not be made in a tight loop. That happens with a member that another one with the same id keeps
		// replacing.
		if lived >= backoffMax {
			pause.reset()
			continue
		}
		if !pause.poll(p.ctx.Done(), l.wake, l.redialer(err)) {
			return
		}
	}
}

// pump writes to conn until it breaks. The outbox knows why it did.
func (l *lane) pump(conn net.Conn) {
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		l.watch(conn)
	}()
	l.write(conn)
	if !l.out.flushed() || !halfClose(conn) {
		conn.Close() // and if not, watch does it when the peer has, or stop
	}
	<-watched
}

// attend ends the guest when no connection from it has come for IdleTimeout.
func (p *peer) attend() {
	for left := p.t.config.IdleTimeout; left > 0; left = p.t.retire(p) {
		select {
		case <-time.After(left):
		case <-p.ctx.Done():
			return
		}
	}
}

// depart ends a removed peer when what waited for it is written, or could not be in flushTimeout.
func (p *peer) depart() {
	ctx, cancel := context.WithTimeout(p.ctx, flushTimeout)
	defer cancel()
	for i := range p.lanes {
		select {
		case <-p.lanes[i].ended:
		case <-ctx.Done():
		}
	}
	p.t.mu.Lock()
	defer p.t.mu.Unlock()
	p.t.end(p)
}

// pause is a wait that doubles from backoffMin to backoffMax.
type pause struct{ next time.Duration }

func newPause() *pause { return &pause{backoffMin} }

func (w *pause) reset() { w.next = backoffMin }

// wait waits, and reports false if stop ended it. Something on early ends it too.
func (w *pause) wait(stop, early <-chan struct{}) bool { return w.poll(stop, early, nil) }

// poll is wait. It also ends early when ready, which is called every redialInterval unless it is nil, returns true.
func (w *pause) poll(stop, early <-chan struct{}, ready func() bool) bool {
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
