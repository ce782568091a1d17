package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection.
type conn struct {
	host          *Host
	local, remote address
	in, out       *stream
	closed        bool
	read, write   deadline
}

// connect returns the two ends of a new connection between hosts.
func connect(from, to *Host, here, there address) (dialler, acceptor *conn) {
	n := from.net
	out, in := newStream(n, way{from.name, to.name}), newStream(n, way{to.name, from.name})
	out.back, in.back = in, out
	dialler = &conn{host: from, local: here, remote: there, in: in, out: out}
	acceptor = &conn{host: to, local: there, remote: here, in: out, out: in}
	from.conns[dialler], to.conns[acceptor] = struct{}{}, struct{}{}
	return dialler, acceptor
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		switch s := c.in; {
		case c.closed:
			return 0, c.fail("read", net.ErrClosed)
		case c.read.passed():
			return 0, c.fail("read", os.ErrDeadlineExceeded)
		case len(b) == 0:
			return 0, nil
		case len(s.got) > 0:
			read := copy(b, s.got)
			if s.got = s.got[read:]; len(s.got) == 0 {
				s.got = nil
			}
			s.held -= read
			s.changed.Broadcast()
			return read, nil
		case s.end == io.EOF:
			return 0, io.EOF
		case s.end != nil:
			return 0, c.fail("read", os.NewSyscallError("read", s.end))
		}
		c.in.changed.Wait()
	}
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (written int, err error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for {
		switch s := c.out; {
		case c.closed:
			return written, c.fail("write", net.ErrClosed)
		case c.write.passed():
			return written, c.fail("write", os.ErrDeadlineExceeded)
		case s.finished || c.in.end != nil && c.in.end != io.EOF:
			return written, c.fail("write", os.NewSyscallError("write", syscall.EPIPE))
		case written == len(b):
			return written, nil
		case s.held < windowBytes:
			size := min(windowBytes-s.held, len(b)-written)
			s.send(packet{data: append([]byte(nil), b[written:written+size]...)})
			if written += size; written == len(b) {
				return written, nil
			}
			continue
		}
		c.out.changed.Wait()
	}
}

// CloseWrite says that nothing more comes, and leaves what is read.
func (c *conn) CloseWrite() error {
	return c.do("close", func() {
		c.out.finish()
		c.out.changed.Broadcast()
	})
}

// Close implements net.Conn. What was written still arrives, unless something that came was not read.
func (c *conn) Close() error {
	return c.do("close", func() {
		c.in.hush()
		c.out.finish()
		c.leave()
	})
}

// do changes an open connection.
func (c *conn) do(op string, change func()) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.fail(op, net.ErrClosed)
	}
	change()
	return nil
}

// leave ends all calls at this end.
func (c *conn) leave() {
	c.closed = true
	delete(c.host.conns, c)
	c.read.set(time.Time{}, nil)
	c.write.set(time.Time{}, nil)
	c.in.changed.Broadcast()
	c.out.changed.Broadcast()
}

// vanish is the end of a connection whose host has crashed. The other end is not notified.
func (c *conn) vanish() {
	for _, s := range []*stream{c.in, c.out} {
		s.sent = nil
		delete(c.host.net.streams, s)
	}
	c.leave()
}

// fail returns an error as those of package net are.
func (c *conn) fail(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return c.do("set", func() {
		c.read.set(t, &c.in.changed)
		c.write.set(t, &c.out.changed)
	})
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	return c.do("set", func() { c.read.set(t, &c.in.changed) })
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.do("set", func() { c.write.set(t, &c.out.changed) })
}

// deadline is when the calls of one kind end.
type deadline struct {
	at    time.Time // zero: none
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// set changes the deadline. When it has passed, those that wait for changed are woken.
func (d *deadline) set(t time.Time, changed *sync.Cond) {
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
	d.at = t
	if t.IsZero() {
		return
	}
	if d.passed() {
		changed.Broadcast()
		return
	}
	d.timer = time.AfterFunc(time.Until(t), func() {
		changed.L.Lock()
		defer changed.L.Unlock()
		changed.Broadcast()
	})
}
