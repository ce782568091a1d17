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
func connect(from, to *Host, localAddr, remoteAddr address) (dialer, acceptor *conn) {
	n := from.net
	out, in := newStream(n, route{from.name, to.name}), newStream(n, route{to.name, from.name})
	out.back, in.back = in, out
	dialer = &conn{host: from, local: localAddr, remote: remoteAddr, in: in, out: out}
	acceptor = &conn{host: to, local: remoteAddr, remote: localAddr, in: out, out: in}
	from.conns[dialer], to.conns[acceptor] = struct{}{}, struct{}{}
	return dialer, acceptor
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
		case len(s.unread) > 0:
			read := copy(b, s.unread)
			s.unread = s.unread[read:]
			if len(s.unread) == 0 {
				s.unread = nil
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
		case s.finished || c.in.isAborted():
			return written, c.fail("write", os.NewSyscallError("write", syscall.EPIPE))
		case written == len(b):
			return written, nil
		case s.held < windowBytes:
			size := min(windowBytes-s.held, len(b)-written)
			s.send(packet{data: append([]byte(nil), b[written:written+size]...)})
			written += size
			if written == len(b) {
				return written, nil
			}
			continue
		}
		c.out.changed.Wait()
	}
}

// CloseWrite shuts down the write side. The connection can still be read.
func (c *conn) CloseWrite() error {
	return c.do("close", func() {
		c.out.finish()
		c.out.changed.Broadcast()
	})
}

// Close implements net.Conn. Written data still arrives, unless there is unread data, which resets the connection.
func (c *conn) Close() error {
	return c.do("close", func() {
		c.in.closeRead()
		c.out.finish()
		c.shutdown()
	})
}

// do runs change under the network's mutex, or fails if the connection is closed.
func (c *conn) do(op string, change func()) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.fail(op, net.ErrClosed)
	}
	change()
	return nil
}

// shutdown marks this end as closed, and unblocks its calls.
func (c *conn) shutdown() {
	c.closed = true
	delete(c.host.conns, c)
	c.read.set(time.Time{}, nil)
	c.write.set(time.Time{}, nil)
	c.in.changed.Broadcast()
	c.out.changed.Broadcast()
}

// crash closes a connection whose host has crashed. The other end is not notified.
func (c *conn) crash() {
	for _, s := range []*stream{c.in, c.out} {
		s.sent = nil
		delete(c.host.net.streams, s)
	}
	c.shutdown()
}

// fail wraps err in a net.OpError, as package net does.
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

// deadline is a read or write deadline.
type deadline struct {
	at    time.Time // zero: none
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// set changes the deadline. When it expires, the goroutines waiting on changed are woken.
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
