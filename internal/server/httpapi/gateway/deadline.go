package gateway

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/listener"
)

var errSlowRequest = status.Errorf(codes.DeadlineExceeded,
	"balsa: a request on this stream took more than %v to arrive: send each request whole", listener.BodyTimeout)

// requestTimer applies listener.BodyTimeout to each request of a stream, and not to the pauses between them. The
// deadline of listener.TimeBodies would end a keepalive stream, and with it the lease.
type requestTimer struct {
	call       *httpCall // nil unless the body is a stream of requests
	hasStarted bool      // a part of the request has arrived
	isRunning  bool
}

// beforeRead sets the deadline for a read from the client.
func (t *requestTimer) beforeRead() {
	switch {
	case t.call == nil, t.isRunning:
	case t.hasStarted:
		t.isRunning = true
		t.call.setReadDeadline(time.Now().Add(listener.BodyTimeout))
	default:
		t.call.setReadDeadline(time.Time{})
	}
}

func (t *requestTimer) afterRead(read []byte, err error) {
	switch {
	case t.call == nil:
	case errors.Is(err, os.ErrDeadlineExceeded):
		t.call.reject(errSlowRequest)
	case err == io.EOF: // over HTTP/1, a deadline that outlives the body would end the response
		t.call.setReadDeadline(time.Time{})
	}
	t.hasStarted = t.hasStarted || len(bytes.TrimSpace(read)) > 0
}

// setReadDeadline does nothing on a websocket.
func (c *httpCall) setReadDeadline(at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.ended && !c.evicted {
		http.NewResponseController(c.ResponseWriter).SetReadDeadline(at)
		c.isUntimed = at.IsZero()
	}
}
