package rpc

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/server/member/leases"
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
	leases map[int64]undecidedLease
	ids    []int64          // those of the leases that no retry is in flight for
	due    <-chan time.Time // nil while ids is empty
}

// undecidedLease counts a lease's renewals. etcd's client resends one every 500 ms, which would fill the queue.
type undecidedLease struct {
	requests int
	since    time.Time
}

func (u *undecided) isEmpty() bool { return len(u.leases) == 0 }

// wait returns how long a new batch waits for the lessor's decision.
func (u *undecided) wait() time.Duration {
	if u.isEmpty() {
		return inOrderWait
	}
	return 0
}

// add queues a renewal.
func (u *undecided) add(id int64) {
	if u.leases == nil {
		u.leases = map[int64]undecidedLease{}
	}
	l, isQueued := u.leases[id]
	if !isQueued {
		l.since = time.Now()
		u.schedule(id)
	}
	l.requests++
	u.leases[id] = l
}

func (u *undecided) schedule(id int64) {
	if len(u.ids) == 0 {
		u.due = time.After(undecidedRetry)
	}
	u.ids = append(u.ids, id)
}

// remove removes a lease that a retry has decided, and returns how many responses it is owed.
func (u *undecided) remove(id int64) int {
	defer delete(u.leases, id)
	return u.leases[id].requests
}

func (u *undecided) hasTimedOut(timeout time.Duration) bool {
	for _, l := range u.leases {
		if time.Since(l.since) >= timeout-inOrderWait {
			return true
		}
	}
	return false
}

// isFull reports whether the stream must stop receiving. The batches in flight may still add to the queue.
func (u *undecided) isFull() bool { return len(u.ids) >= leases.RenewalBatchMax }

// take returns the next batch of retries.
func (u *undecided) take() *keepAliveBatch {
	n := min(len(u.ids), leases.RenewalBatchMax)
	b := &keepAliveBatch{ids: u.ids[:n:n], isRetry: true, done: make(chan struct{})}
	u.ids, u.due = u.ids[n:], nil
	if len(u.ids) > 0 {
		u.due = time.After(undecidedRetry)
	}
	return b
}

// renewedLeases are the last two different leases that a stream has renewed. No lease has the ID 0.
type renewedLeases [2]int64

func (r *renewedLeases) add(id int64) {
	if id != r[0] {
		*r = renewedLeases{id, r[0]}
	}
}

func (r *renewedLeases) hasAnyBut(u *undecided) bool {
	return slices.ContainsFunc(r[:], func(id int64) bool { return id != 0 && u.leases[id].requests == 0 })
}
