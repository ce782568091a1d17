package waiting

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
)

// socket is a listener that outlives the servers which accept from it. Each of them gets a view.
type socket struct {
	listener net.Listener
	accepted chan accepted // unbuffered: without a server, further connections wait in the kernel's backlog
	closing  chan struct{}
	ended    chan struct{} // closed when run has returned
	failure  error         // why run has returned; valid once ended is closed
	once     sync.Once
}

// accepted is the result of one call of Accept.
type accepted struct {
	conn net.Conn
	err  error
}

func newSocket(l net.Listener) *socket {
	s := &socket{listener: l, accepted: make(chan accepted), closing: make(chan struct{}), ended: make(chan struct{})}
	go s.run()
	return s
}

// run passes on a temporary error too, such as a lack of file descriptors: the server then pauses, or frees one.
func (s *socket) run() {
	defer close(s.ended)
	for {
		conn, err := s.listener.Accept()
		if err != nil && !isTemporary(err) {
			s.failure = err
			return
		}
		select {
		case s.accepted <- accepted{conn, err}:
		case <-s.closing:
			if conn != nil {
				conn.Close()
			}
			s.failure = net.ErrClosed
			return
		}
	}
}

func isTemporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

// isUsable is false if no client can connect any more. The file of a Unix socket goes with its directory, as when a
// data directory is replaced by a restore.
func (s *socket) isUsable() bool {
	select {
	case <-s.ended:
		return false
	default:
	}
	if _, isUnix := s.listener.(*net.UnixListener); !isUnix {
		return true
	}
	path := s.listener.Addr().String()
	isAbstract := strings.HasPrefix(path, "@")
	_, err := os.Lstat(path)
	return isAbstract || !errors.Is(err, fs.ErrNotExist)
}

func (s *socket) close() {
	s.once.Do(func() {
		close(s.closing)
		s.listener.Close()
	})
	<-s.ended
}

// view is one server's net.Listener on a socket.
type view struct {
	socket  *socket
	isFinal func() bool // whether Close also closes the socket
	closed  chan struct{}
	once    sync.Once
}

func (s *socket) newView(isFinal func() bool) *view {
	return &view{socket: s, isFinal: isFinal, closed: make(chan struct{})}
}

func (v *view) Accept() (net.Conn, error) {
	select {
	case <-v.closed: // the select below could choose a connection that is for the next server
		return nil, net.ErrClosed
	default:
	}
	select {
	case a := <-v.socket.accepted:
		return a.conn, a.err
	case <-v.socket.ended:
		return nil, v.socket.failure
	case <-v.closed:
		return nil, net.ErrClosed
	}
}

func (v *view) Addr() net.Addr { return v.socket.listener.Addr() }

func (v *view) Close() error {
	v.once.Do(func() { close(v.closed) })
	if v.isFinal() {
		v.socket.close()
	}
	return nil
}
