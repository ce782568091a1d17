package listener

import (
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
)

// Rejections counts and logs rejected connections.
type Rejections struct {
	Logger  *slog.Logger
	limiter ratelog.Limiter
	Total   prometheus.Counter
}

// NewRejections returns a Rejections whose counter is not registered in any metrics.
func NewRejections(logger *slog.Logger) *Rejections {
	return &Rejections{Logger: logger, Total: prometheus.NewCounter(prometheus.CounterOpts{})}
}

// record counts and logs a rejected connection.
func (s *Rejections) record(from string, err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
		return // a load balancer's TCP health check
	}
	s.Total.Inc()
	s.limiter.Log(s.Logger.Warn, "rejected connection on client endpoint", "remote-addr", from,
		"error", handshakeError(err))
}

// handshakeError explains handshake errors whose text is unclear.
func handshakeError(err error) string {
	text := err.Error()
	switch {
	case tlserr.AlertOf(err) != "":
		return "the client does not trust this member's certificate, or its own was rejected: " + text
	case tlserr.LacksClientCertificate(err):
		return "the client presented no certificate"
	}
	return text
}

// httpLog returns a rate-limited logger for net/http's errors.
func (s *Rejections) httpLog() *log.Logger { return log.New(httpLog{s}, "", 0) }

type httpLog struct{ *Rejections }

func (l httpLog) Write(b []byte) (int, error) {
	l.limiter.Log(l.Logger.Warn, "HTTP request failed", "error", strings.TrimSpace(string(b)))
	return len(b), nil
}

var errNoTLS = errors.New("the client connected without TLS: it must use https://")

// needsTLS is the response to a plaintext client on a TLS port. A gRPC client cannot parse it, but reports that it got
// HTTP/1.1. A response that it could parse would be worse: it would retry at once, forever.
const needsTLS = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" +
	"This port requires TLS: write https:// instead of http://\n"

// lingerTime is how long a rejected client may take to read the reason.
const lingerTime = time.Second

// linger waits until the client closes the connection. Closing it with unread input would reset it, and the client
// would lose the last response.
func linger(c net.Conn) {
	if closeWrite(c) == nil {
		c.SetReadDeadline(time.Now().Add(lingerTime))
		io.CopyN(io.Discard, c, HeaderBytesMax)
	}
}

// halfCloser is a connection that can close its sending side alone.
type halfCloser interface{ CloseWrite() error }

var (
	_ halfCloser = (*clientConn)(nil)
	_ halfCloser = (*replayConn)(nil)
	_ halfCloser = (*sniffedConn)(nil)
)

// closeWrite half-closes a connection. Every type that wraps a connection needs a CloseWrite method for this.
func closeWrite(c net.Conn) error {
	if half, ok := c.(halfCloser); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
