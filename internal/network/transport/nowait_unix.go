//go:build unix

package transport

import (
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/balsa-raft/balsa/internal/network/rawsock"
)

// noWaitConn is a socket whose Write can be made non-blocking. It sits below TLS, which cannot resume a partial write,
// so bytes that the kernel does not accept are buffered, and sent ahead of the next blocking Write.
type noWaitConn struct {
	net.Conn
	raw        syscall.RawConn
	noWait     atomic.Bool
	backlogged atomic.Bool // backlog is not empty

	mu      sync.Mutex
	backlog []byte
	unsent  []byte             // argument and result of try
	try     func(uintptr) bool // held here so that Write allocates nothing
}

var (
	_ halfCloser        = (*noWaitConn)(nil)
	_ nonblockingWriter = (*noWaitConn)(nil)
)

// withNoWait wraps conn in a nonblockingWriter if it is a socket.
func withNoWait(conn net.Conn) net.Conn {
	s, ok := conn.(syscall.Conn)
	if !ok {
		return conn
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return conn
	}
	c := &noWaitConn{Conn: conn, raw: raw}
	c.try = func(fd uintptr) bool {
		c.unsent = c.unsent[rawsock.Write(fd, c.unsent):] // the next blocking Write reports an error
		return true
	}
	return c
}

func (c *noWaitConn) setNoWait(on bool) bool {
	c.noWait.Store(on)
	if !on {
		return false
	}
	// TLS also writes from Read: alerts and key updates. If such a write is blocked, the next one would wait for it.
	free := c.mu.TryLock()
	if free {
		c.mu.Unlock()
	}
	return free
}

func (c *noWaitConn) hasBacklog() bool { return c.backlogged.Load() }

// Write implements net.Conn.
func (c *noWaitConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.noWait.Load() {
		return len(b), c.writeNoWait(b)
	}
	if backlog := c.backlog; backlog != nil {
		c.backlog = nil
		c.backlogged.Store(false)
		if _, err := c.Conn.Write(backlog); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

func (c *noWaitConn) writeNoWait(b []byte) (err error) {
	c.unsent = b
	if c.backlog == nil && len(b) > 0 {
		err = c.raw.Write(c.try)
	}
	c.backlog, c.unsent = append(c.backlog, c.unsent...), nil
	c.backlogged.Store(c.backlog != nil)
	return err
}

// CloseWrite is for halfClose. TCP and Unix sockets both have it.
func (c *noWaitConn) CloseWrite() error {
	return c.Conn.(halfCloser).CloseWrite()
}
