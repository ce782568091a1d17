package gateway

import (
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// unknownBodyBytes is the size that the first ticket of a body without a length is for. If the body exceeds that, it
// waits again, for a ticket of the largest size.
const unknownBodyBytes = 32 << 10

// largeWrite is the state of a unary call with a large body, which only writes have. It waits for its turn as one over
// gRPC does, and meanwhile its body stays unread.
type largeWrite struct {
	since     time.Time // when it started to wait; zero for any other call
	ticket    *budget.Ticket
	bodyBytes int64        // what the ticket is for
	received  atomic.Int64 // bytes of the body
}

// ticketBytes returns what a body needs in both of its accounts.
func ticketBytes(bodyBytes int64) int64 { return bodyCopies*bodyBytes + headroomOf(bodyBytes) }

// admit waits for the ticket for a body of this length or, if that is not known, of at least this length.
func (c *httpCall) admit(bodyBytes int64, isKnown bool) error {
	w, memory := &c.write, &c.gateway.budget.Budget
	needsTicket := bodyBytes >= budget.QueuedFrom && bodyBytes > w.bodyBytes && !c.stream.Load()
	if !needsTicket || !memory.MayAdmit(ticketBytes(bodyBytes)) {
		return nil
	}
	switch {
	case isKnown:
	case bodyBytes <= unknownBodyBytes:
		bodyBytes = unknownBodyBytes
	default:
		bodyBytes = int64(c.gateway.BodyBytesMax)
	}
	w.ticket.Release() // or calls would wait for each other's tickets
	w.since, w.bodyBytes = time.Now(), bodyBytes
	client, held := &c.client.Ledger, c.account.Used()
	err := memory.EnterBacklog(client, held, false)
	if err == nil {
		w.ticket, err = memory.Admit(c.ctx, client, ticketBytes(bodyBytes))
		memory.LeaveBacklog(client, held)
	}
	if err != nil {
		return c.reject(c.gateway.budget.ClientErrorAs(admit.RejectedRequest, etcdapi.ClientError(err)))
	}
	return nil
}

// awaitBody charges bytes for the body.
func (c *httpCall) awaitBody(bytes int64) error {
	w, memory := &c.write, &c.gateway.budget.Budget
	if w.since.IsZero() {
		return c.account.Await(c.ctx, bytes)
	}
	w.ticket.EndUpload() // the client is not to blame for this wait
	err := memory.AwaitWrite(c.ctx, w.since, func() error {
		err := c.account.Take(bytes)
		if budget.Temporary(err) && memory.FitsBesideBacklog(bytes) {
			c.account.Force(bytes)
			return nil
		}
		return err
	})
	w.since = time.Now()
	return err
}

// endUpload is called when the whole body has arrived.
func (c *httpCall) endUpload(bodyBytes int64) {
	c.write.ticket.EndUpload()
	c.write.ticket.Shrink(ticketBytes(bodyBytes))
}
