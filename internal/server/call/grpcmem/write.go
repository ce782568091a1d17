package grpcmem

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/budget"
)

// stalledCopies is how many of its RequestCopies a write keeps once its client has stalled. That covers its frames, if
// the client continues.
const stalledCopies = 4

// write is the state of a large write, which waits for its turn and not just for budget.Wait. It is owned by the
// goroutine of the handler.
type write struct {
	since         time.Time      // when it started to wait; zero for any other call
	ticket        *budget.Ticket // may be nil
	hasMissedTurn bool
}

// HasMissedTurn reports whether the client has given up on a write that had waited for long, while others were
// admitted. Call it after Receive.
func (w *write) HasMissedTurn() bool { return w.hasMissedTurn }

func (w *write) isWrite() bool { return !w.since.IsZero() }

// isLargeWrite reports whether the oldest request needs admitWrite. One that can never fit must fail at once. The
// caller holds conn.mu.
func (c *Call) isLargeWrite() bool {
	if c.rejected != nil || len(c.requests) == 0 || !c.requests[0].isLarge() || !c.single || c.class != Short {
		return false
	}
	claim := c.claimOf(&c.requests[0])
	return claim > 0 && c.conn.meter.IsWrite(c.method) && c.conn.meter.Budget.MayAdmit(claim)
}

// admitWrite waits for a ticket, and then for the memory. The caller holds conn.mu, which is released meanwhile.
func (c *Call) admitWrite() error {
	ctx, cancel := context.WithCancel(c.Context)
	defer cancel()
	r := c.requests[0]
	c.since, c.isHeldBack, c.stopWaiting = time.Now(), true, cancel
	c.conn.mu.Unlock()
	var err error
	if !c.conn.isGateway {
		c.ticket, err = c.conn.meter.Budget.Admit(ctx, c.account.Client(), c.claimOf(&r))
	}
	if err == nil {
		err = c.awaitWrite(ctx, c.claimWrite)
	}
	c.conn.mu.Lock()
	switch {
	case err == nil:
		return nil
	case c.Err() != nil:
		c.hasMissedTurn = time.Since(c.since) >= budget.Wait && c.conn.meter.Budget.HasAdmittedSince(c.since)
		return status.FromContextError(c.Err()).Err()
	}
	return cmp.Or(c.rejected, err)
}

// claimWrite is claimOldest for a large write. The caller holds conn.mu.
func (c *Call) claimWrite() error {
	err := c.claimOldest()
	if err == nil && !c.halfClosed {
		c.widen(c.requests[0].length)
		c.ticket.WatchUpload(&c.conn.uploaded, c.onStall)
	}
	return err
}

// awaitWrite is await for a large write.
func (c *Call) awaitWrite(ctx context.Context, charge func() error) error {
	return c.conn.meter.Budget.AwaitWrite(ctx, c.since, func() error {
		c.conn.mu.Lock()
		defer c.conn.mu.Unlock()
		err := charge()
		c.isHeldBack = err != nil
		return err
	})
}

// awaitDecoding waits for the memory of the decoded request.
func (c *Call) awaitDecoding(charge func() error) error {
	if !c.isWrite() {
		return c.await(charge)
	}
	c.ticket.EndUpload() // the client is not to blame for this wait
	c.since = time.Now() // nor was the upload a wait for memory
	return c.awaitWrite(c, func() error {
		err := charge()
		if err == nil && !c.halfClosed { // RecvMsg also waits for the end of the stream
			c.ticket.WatchUpload(&c.conn.uploaded, nil)
		}
		return err
	})
}

// onStall releases the copies that the request needs only once it is complete. decode claims them again.
func (c *Call) onStall() {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	isUndecoded := c.receiving && c.kept == 0
	if isUndecoded && !c.requests[0].compressed { // grpc-go inflates a request before decode
		c.claim(stalledCopies * int64(c.requests[0].length))
	}
}
