package gateway

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// stalledWriter is a ResponseWriter whose client reads nothing.
type stalledWriter struct {
	expired context.Context
	expire  context.CancelFunc
}

func (stalledWriter) Header() http.Header                { return http.Header{} }
func (stalledWriter) WriteHeader(int)                    {}
func (stalledWriter) Write(b []byte) (int, error)        { return len(b), nil }
func (w stalledWriter) FlushError() error                { <-w.expired.Done(); return io.ErrClosedPipe }
func (w stalledWriter) SetWriteDeadline(time.Time) error { w.expire(); return nil }

// TestStalledHTTP2ConnectionIsClosed: a stream's deadline has no effect while the socket blocks.
func TestStalledHTTP2ConnectionIsClosed(t *testing.T) {
	t.Parallel()
	near, far := net.Pipe()
	defer far.Close()
	var w stalledWriter
	w.expired, w.expire = context.WithCancel(t.Context())
	c := &httpCall{ResponseWriter: w, ctx: listener.RememberConn(t.Context(), near)}
	c.account.Open(&budget.Budget{}, nil)
	c.account.Force(budget.StalledBytesMin)
	c.writing.Store(true)
	for range 3 {
		c.EvictIfStalled()
	}
	go far.Read(make([]byte, 1))
	if _, err := near.Write([]byte{0}); err == nil {
		t.Error("the connection stays")
	}
}
