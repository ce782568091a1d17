package lease

import (
	"container/heap"
	"math"
	"time"

	"github.com/balsa-raft/balsa/kv"
)

// lease is a lease whose TTL the primary lessor tracks.
type lease struct {
	kv.Lease
	deadline time.Duration // never falls
	at       time.Duration // when to look at it. Invariant: not after deadline, so a renewal can leave the queue alone
	ending   bool          // its end was proposed, which cannot be taken back
}

// sweepMin is how many leases in the queue are too few to search them for leases that are gone.
const sweepMin = 1 << 10

// longest is 287 years. That is more than the longest time to live, and allows for four years for which this
// process has run already.
const longest = math.MaxInt64 - 1<<57

// lasts is how long a lease must last by this member's clock, so that it lasts for its time to live by any clock.
func (l *Lessor) lasts(ttl int64) time.Duration {
	return time.Duration(min(longest, float64(ttl)*float64(time.Second)*(1+l.config.ClockDrift))) + stepMax
}

// left is how much is left of a lease's time to live, as its holder may count it.
func (l *Lessor) left(x *lease) time.Duration {
	extra := l.lasts(x.TTL) - time.Duration(min(longest/int64(time.Second), x.TTL))*time.Second
	return max(0, x.deadline-l.now-extra)
}

// extend sets a deadline to no earlier than the full time after a client asked.
func (l *Lessor) extend(x *lease, asked time.Duration) {
	x.deadline = max(x.deadline, asked+l.lasts(x.TTL))
}

// takeIn takes in the leases that were granted.
func (l *Lessor) takeIn() {
	for range grantsPerTick / grantsPerRead {
		granted := l.store.LeasesAfter(l.seen, grantsPerRead)
		for _, g := range granted {
			l.track(g)
			l.seen = g.Grant
		}
		if len(granted) < grantsPerRead {
			break
		}
	}
	if len(l.due) > l.sweep {
		l.forgetGone()
	}
}

// track returns the lease of a grant. If the lease is new here, it has its full time from now on.
func (l *Lessor) track(g kv.Lease) *lease {
	if x := l.leases[g.ID]; x != nil && x.Grant == g.Grant {
		return x
	}
	x := &lease{Lease: g}
	l.extend(x, l.now)
	x.at = x.deadline
	l.leases[g.ID] = x
	heap.Push(&l.due, x)
	return x
}

// isThere reports whether a lease still exists.
func (l *Lessor) isThere(x *lease) bool {
	g, ok := l.store.Lease(x.ID)
	return ok && g.Grant == x.Grant
}

// endDue proposes to end the leases whose time is over, but only so many at a time. The others can be renewed
// until it is their turn.
func (l *Lessor) endDue() {
	if l.term == 0 || l.term != l.seat.term {
		return
	}
	for l.ending < endingMax && len(l.due) > 0 && l.due[0].at <= l.now {
		switch x := l.due[0]; {
		case l.leases[x.ID] != x: // granted anew
			heap.Pop(&l.due)
		case !x.ending && x.deadline > l.now: // renewed since
			x.at = x.deadline
			heap.Fix(&l.due, 0)
		case !l.isThere(x):
			heap.Pop(&l.due)
			delete(l.leases, x.ID)
		default:
			heap.Pop(&l.due)
			l.end(x)
		}
	}
}

// end proposes to revoke a lease. The command has no effect if another member has become the primary by then, or if
// the id belongs to a later grant.
func (l *Lessor) end(x *lease) {
	x.ending = true
	l.ending++
	l.effects.Proposals = append(l.effects.Proposals, &Proposal{lease: x, Command: kv.Command{
		LeaseRevoke: &kv.LeaseRevokeRequest{ID: x.ID, Grant: x.Grant, Keeper: l.seat.token},
	}})
}

// ended takes in that a proposal to end a lease has ended. If it had no effect, or has none yet, it is repeated.
func (l *Lessor) ended(x *lease) {
	switch {
	case l.leases[x.ID] != x: // of an earlier seat, or granted anew
	case l.isThere(x):
		x.at = l.now + endAgain
		heap.Push(&l.due, x)
	default:
		delete(l.leases, x.ID)
	}
}

// forgetGone forgets the leases that clients have revoked. Otherwise those with a long time to live would fill the
// memory.
func (l *Lessor) forgetGone() {
	kept := l.due[:0]
	for _, x := range l.due {
		switch {
		case l.leases[x.ID] != x:
		case l.isThere(x):
			kept = append(kept, x)
		default:
			delete(l.leases, x.ID)
		}
	}
	clear(l.due[len(kept):])
	l.due = kept
	heap.Init(&l.due)
	l.sweep = 2*len(kept) + sweepMin
}

// queue has the lease first that has to be looked at first.
type queue []*lease

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].at < q[j].at }
func (q queue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }

// Push implements heap.Interface.
func (q *queue) Push(x any) { *q = append(*q, x.(*lease)) }

// Pop implements heap.Interface.
func (q *queue) Pop() any {
	last := len(*q) - 1
	x := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return x
}
