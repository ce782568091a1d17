package rpc

import (
	"time"

	"github.com/balsa-raft/balsa/server/internal/member"
)

const (
	// inOrderWait is how long a client's renewal that the lessor cannot decide holds up its stream.
	inOrderWait = 500 * time.Millisecond
	// undecidedRetry is the interval at which it is retried afterwards.
	undecidedRetry = 200 * time.Millisecond
)

// undecided is the retry queue of a client's stream. etcd's client renews all its leases on one stream, and matches the
// responses by ID. Without the queue, one lease whose revocation waits for the disk would cost it all the others.
type undecided struct {
	ids      []int64
	retrying bool             // a batch of retries is in flight
	since    time.Time        // when it was last empty
	due      <-chan time.Time // nil while ids is empty
}

func (u *undecided) isEmpty() bool { return len(u.ids) == 0 && !u.retrying }

// wait returns how long a new batch waits for the lessor's decision.
func (u *undecided) wait() time.Duration {
	if u.isEmpty() {
		return inOrderWait
	}
	return 0
}

// add queues a renewal. It reports false if the queue has not been empty for a timeout.
func (u *undecided) add(id int64, timeout time.Duration) bool {
	if u.isEmpty() {
		u.since = time.Now()
	}
	if len(u.ids) == 0 {
		u.due = time.After(undecidedRetry)
	}
	u.ids = append(u.ids, id)
	return time.Since(u.since) < timeout-inOrderWait
}

// isFull reports whether the stream must stop receiving. The batches in flight may still add to the queue.
func (u *undecided) isFull() bool { return len(u.ids) >= member.RenewalBatchMax }

// take returns the next batch of retries.
func (u *undecided) take() *keepAliveBatch {
	n := min(len(u.ids), member.RenewalBatchMax)
	b := &keepAliveBatch{ids: u.ids[:n:n], done: make(chan struct{})}
	u.ids, u.due = u.ids[n:], nil
	u.retrying = true
	if len(u.ids) > 0 {
		u.due = time.After(undecidedRetry)
	}
	return b
}

func (u *undecided) finishRetry() { u.retrying = false }
