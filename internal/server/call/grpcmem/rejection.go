package grpcmem

import (
	"os"
	"time"
)

// A call that is rejected by its headers has no account. grpc-go queues up to 10,000 such rejections for a client that
// does not read, and those of malformed calls quote a header. So a connection has only one rejection in flight: its
// next call is read once the rejection has been written.

// rejectionWait is how long the next call waits for that. Then the connection is closed.
const rejectionWait = 10 * time.Second

// undecided is the last stream that the client has opened, until its call is admitted or its rejection is written. It
// is guarded by conn.mu.
type undecided struct {
	stream  uint32        // zero: none
	decided chan struct{} // not nil while awaitDecision waits
	// noWait is set after GOAWAY, when grpc-go ignores new streams without a rejection. It is also set for a proxy:
	// net/http's client stops reading while its write blocks, and with small buffers a wait would deadlock.
	noWait bool
}

func (u *undecided) decide() {
	if u.stream = 0; u.decided != nil {
		close(u.decided)
		u.decided = nil
	}
}

// awaitDecision waits until the previous stream is decided, and makes this one the undecided one.
func (c *Conn) awaitDecision(stream uint32) error {
	if stream == UnusedStream { // each request that is not gRPC causes a reset here, which must not delay the next call
		return c.chargeControl(frame{})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.stream != 0 && !c.closed && !c.last.noWait {
		decided := make(chan struct{})
		c.last.decided = decided
		c.mu.Unlock()
		select {
		case <-decided:
		case <-time.After(rejectionWait):
		}
		if c.mu.Lock(); c.last.stream != 0 {
			return os.ErrDeadlineExceeded
		}
	}
	c.last.stream = stream
	return nil
}

// endWritten records that the last frame of a stream is being written. The caller holds the mutex.
func (c *Conn) endWritten(f frame) {
	if f.stream != c.last.stream {
		return
	}
	c.last.decide()
	if f.kind == frameHeaders && f.flags&flagEndHeaders == 0 && !c.shared {
		c.SetDeadline(time.Unix(1, 0)) // grpc-go would keep the buffer of this long rejection with the connection
	}
}
