package endpoint

import (
	"net"
	"sync/atomic"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// FreeOnClose wraps the results of net.Listen, so that Close frees a TCP port at once. Otherwise a child process that
// another goroutine is starting keeps the port in use until it calls exec, and a restart in that moment fails.
func FreeOnClose(l net.Listener, err error) (net.Listener, error) {
	if tcp, ok := l.(*net.TCPListener); ok {
		return &listener{TCPListener: tcp}, nil
	}
	return l, err
}

type listener struct {
	*net.TCPListener
	closed atomic.Bool
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.TCPListener.Accept()
	for isResetByClient(err) && !l.closed.Load() {
		conn, err = l.TCPListener.Accept()
	}
	if err != nil && l.closed.Load() { // between the shutdown and the close, the error is EINVAL
		err = &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	return conn, err
}

// isResetByClient reports whether an error of Accept is about one connection, such as a load balancer's check. Windows
// can report those, and a server would take them for the end of its listener.
func isResetByClient(err error) bool {
	return oserr.Is(err, syscall.ENOTCONN) || oserr.Is(err, syscall.ECONNRESET)
}

func (l *listener) Close() error {
	l.closed.Store(true)
	if raw, err := l.SyscallConn(); err == nil {
		_ = raw.Control(stopListening) // it fails only if the listener is closed, which Close reports
	}
	return l.TCPListener.Close()
}
