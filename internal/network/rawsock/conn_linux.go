//go:build !race

package rawsock

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// Wrap returns c with raw reads and writes, if it is a TCP connection.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	w := &conn{TCPConn: tcp, raw: raw}
	w.read.try, w.write.try = w.read.read, w.write.write
	return w
}

// callBytesMax keeps a system call short: the garbage collector cannot stop the world until it has returned.
const callBytesMax = 256 << 10

type conn struct {
	*net.TCPConn
	raw         syscall.RawConn
	read, write call
}

// call holds the arguments and results of a Read or a Write.
type call struct {
	mu    sync.Mutex
	try   func(fd uintptr) (done bool) // held here so that a call allocates nothing
	b     []byte
	n     int
	errno syscall.Errno
}

// syscall makes one read or write of the rest of b, and returns the number of bytes transferred.
func (c *call) syscall(trap, fd uintptr) int {
	n, errno := transfer(trap, fd, c.b[c.n:])
	c.errno = errno
	return n
}

// Write writes the start of b, which is not empty, to a non-blocking socket. It returns the number of bytes written, or
// zero on an error.
func Write(fd uintptr, b []byte) int {
	n, _ := transfer(syscall.SYS_WRITE, fd, b)
	return n
}

func transfer(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(min(len(b), callBytesMax)))
		if errno == 0 {
			return int(n), 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

func (c *call) read(fd uintptr) bool {
	c.n = c.syscall(syscall.SYS_READ, fd)
	return c.errno != syscall.EAGAIN
}

func (c *call) write(fd uintptr) bool {
	for c.errno = 0; c.n < len(c.b) && c.errno == 0; {
		c.n += c.syscall(syscall.SYS_WRITE, fd)
	}
	return c.errno != syscall.EAGAIN
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return c.TCPConn.Read(b)
	}
	r := &c.read
	r.mu.Lock()
	defer r.mu.Unlock()
	r.b, r.n = b, 0
	err := c.result("read", r, c.raw.Read(r.try))
	if err == nil && r.n == 0 {
		err = io.EOF
	}
	return r.n, err
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (int, error) {
	w := &c.write
	w.mu.Lock()
	defer w.mu.Unlock()
	w.b, w.n = b, 0
	err := c.result("write", w, c.raw.Write(w.try))
	return w.n, err
}

// result returns the error that a net.TCPConn would have: callers recognize a lost connection by its Op.
func (c *conn) result(op string, of *call, err error) error {
	of.b = nil
	if raw, ok := err.(*net.OpError); ok {
		err = raw.Err
	} else if of.errno != 0 {
		err = os.NewSyscallError(op, of.errno)
	} else {
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}
