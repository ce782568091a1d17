package memnet

import (
	"net"
	"sync"
)

// backlog bounds the connections that wait for Accept. Further ones are refused.
const backlog = 128

type listener struct {
	host    *Host
	at      address
	changed sync.Cond
	waiting []*conn
	closed  bool
}

func newListener(h *Host, at address) *listener {
	l := &listener{host: h, at: at}
	l.changed.L = &h.net.mu
	return l
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	for len(l.waiting) == 0 && !l.closed {
		l.changed.Wait()
	}
	if l.closed {
		return nil, l.fail("accept")
	}
	c := l.waiting[0]
	l.waiting = l.waiting[1:]
	return c, nil
}

// Close implements net.Listener. Connections that wait for Accept are reset.
func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	if l.closed {
		return l.fail("close")
	}
	l.shutdown()
	return nil
}

func (l *listener) shutdown() {
	l.closed = true
	delete(l.host.listeners, l.at.port)
	for _, c := range l.waiting {
		if !c.closed {
			c.in.closeRead()
			c.out.reset()
			c.shutdown()
		}
	}
	l.waiting = nil
	l.changed.Broadcast()
}

func (l *listener) fail(op string) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: l.at, Err: net.ErrClosed}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.at }
