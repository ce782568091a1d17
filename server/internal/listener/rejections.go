package listener

import (
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/prometheus/client_golang/prometheus"
)

// Rejections are connections that were not let in. Operators are told of them.
type Rejections struct {
	Logger  *slog.Logger
	limiter ratelog.Limiter
	Total   prometheus.Counter
}

// NewRejections returns some that are in no metrics.
func NewRejections(logger *slog.Logger) *Rejections {
	return &Rejections{Logger: logger, Total: prometheus.NewCounter(prometheus.CounterOpts{})}
}

// record takes in that a connection was not let in.
func (s *Rejections) record(from string, err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
		return // load balancers connect to see whether somebody listens, and say nothing
	}
	s.Total.Inc()
	s.limiter.Log(s.Logger.Warn, "refused a client's connection", "remote-addr", from, "error", handshakeError(err))
}

// handshakeError says what an error of a handshake means where its text does not.
func handshakeError(err error) string {
	text := err.Error()
	switch {
	case strings.Contains(text, "remote error: tls: "):
		return "the client does not trust this member's certificate, or its own was refused: " + text
	case strings.Contains(text, "client didn't provide a certificate"):
		return "the client shows no certificate"
	}
	return text
}

// httpLog takes what net/http has to say to operators.
func (s *Rejections) httpLog() *log.Logger { return log.New(httpLog{s}, "", 0) }

type httpLog struct{ *Rejections }

func (l httpLog) Write(b []byte) (int, error) {
	l.limiter.Log(l.Logger.Warn, "a request over HTTP has failed", "error", strings.TrimSpace(string(b)))
	return len(b), nil
}

var errNoTLS = errors.New("the client speaks without TLS: it must use https://")

// needsTLS tells a client that it must speak TLS. One of gRPC cannot read it, but says that it has met HTTP/1.1. An
// answer that it could read would be worse: it would try again at once, for ever.
const needsTLS = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" +
	"This port speaks TLS: write https:// instead of http://\n"

// lingerTime is how long a client that was refused may take to read why.
const lingerTime = time.Second

// linger waits until the client has closed a connection. If it were closed here, with bytes of the client that were not
// read, TCP would throw away what the client was told last.
func linger(c net.Conn) {
	if closeWrite(c) == nil {
		c.SetReadDeadline(time.Now().Add(lingerTime))
		io.CopyN(io.Discard, c, HeaderBytesMax)
	}
}

// closeWrite ends what the client reads, and goes on to read what it sends. Each type that wraps a connection needs a
// method CloseWrite for that.
func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
