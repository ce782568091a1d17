package lease

import (
	"container/heap"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// lease is a lease whose TTL the primary lessor tracks.
type lease struct {
	kv.Lease
	deadline time.Duration // never decreases
	checkAt  time.Duration // next expiry check. Invariant: not after deadline, so a renewal need not touch the queue
	revoking bool          // its revocation was proposed, which cannot be withdrawn
}

// sweepMin is the queue length below which it is not swept for revoked leases.
const sweepMin = 1 << 10

// lifetimeMax is 287 years. It exceeds the longest TTL, and leaves four years of process uptime before a deadline
// overflows.
const lifetimeMax = math.MaxInt64 - 1<<57

// lifetime returns how long a lease must last on this member's clock, so that it lasts for its TTL on any clock.
func (l *Lessor) lifetime(ttl int64) time.Duration {
	return time.Duration(min(lifetimeMax, float64(ttl)*float64(time.Second)*(1+l.config.ClockDrift))) + stepMax
}

// remaining returns the remaining TTL that a lease's holder may rely on.
func (l *Lessor) remaining(x *lease) time.Duration {
	extra := l.lifetime(x.TTL) - time.Duration(min(lifetimeMax/int64(time.Second), x.TTL))*time.Second
	return max(0, x.deadline-l.now-extra)
}

// extend moves the deadline to at least a full TTL after the client's request.
func (l *Lessor) extend(x *lease, requested time.Duration) {
	x.deadline = max(x.deadline, requested+l.lifetime(x.TTL))
}

// trackGrants starts to track the leases that were granted since the last call.
func (l *Lessor) trackGrants() {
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
	if len(l.due) > l.sweepAt || l.tracksMostlyRevoked() {
		l.sweep()
	}
}

// tracksMostlyRevoked notices that clients have revoked many leases. No further grant may follow that triggers a sweep.
func (l *Lessor) tracksMostlyRevoked() bool {
	return int64(len(l.due)) > 2*l.store.CountLeases()+sweepMin
}

// track returns the tracked lease for a grant. A lease that was not tracked yet gets its full TTL from now.
func (l *Lessor) track(g kv.Lease) *lease {
	if x := l.leases[g.ID]; x != nil && x.Grant == g.Grant {
		return x
	}
	x := &lease{Lease: g}
	l.extend(x, l.now)
	x.checkAt = x.deadline
	l.leases[g.ID] = x
	heap.Push(&l.due, x)
	return x
}

// exists reports whether a lease is still in the store.
func (l *Lessor) exists(x *lease) bool {
	g, ok := l.store.Lease(x.ID)
	return ok && g.Grant == x.Grant
}

// revokeExpired proposes to revoke expired leases, with at most revokingMax proposals in flight. The others can still
// be renewed until it is their turn.
func (l *Lessor) revokeExpired() {
	if l.term == 0 || l.term != l.tenure.term {
		return
	}
	for l.revoking < revokingMax && len(l.due) > 0 && l.due[0].checkAt <= l.now {
		switch x := l.due[0]; {
		case l.leases[x.ID] != x: // the ID was granted again
			heap.Pop(&l.due)
		case !x.revoking && x.deadline > l.now: // renewed since
			x.checkAt = x.deadline
			heap.Fix(&l.due, 0)
		case !l.exists(x):
			heap.Pop(&l.due)
			delete(l.leases, x.ID)
		default:
			heap.Pop(&l.due)
			l.revoke(x)
		}
	}
}

// revoke proposes to revoke a lease. The command has no effect if another member has become the primary by then, or if
// the ID belongs to a later grant.
func (l *Lessor) revoke(x *lease) {
	x.revoking = true
	l.revoking++
	l.effects.Proposals = append(l.effects.Proposals, &Proposal{lease: x, Command: kv.Command{
		LeaseRevoke: &kv.LeaseRevokeRequest{ID: x.ID, Grant: x.Grant, Keeper: l.tenure.token},
	}})
}

// onRevokeDone handles a finished revocation proposal. If the lease still exists, the proposal is retried.
func (l *Lessor) onRevokeDone(x *lease) {
	switch {
	case l.leases[x.ID] != x: // from an earlier tenure, or the ID was granted again
	case l.exists(x):
		x.checkAt = l.now + revokeRetryDelay
		heap.Push(&l.due, x)
	default:
		delete(l.leases, x.ID)
	}
}

// sweep stops tracking the leases that clients have revoked. Otherwise those with a long TTL would accumulate in
// memory.
func (l *Lessor) sweep() {
	kept := l.due[:0]
	for _, x := range l.due {
		switch {
		case l.leases[x.ID] != x:
		case l.exists(x):
			kept = append(kept, x)
		default:
			delete(l.leases, x.ID)
		}
	}
	clear(l.due[len(kept):])
	if len(kept) < len(l.due)/2 { // the map and the slice keep the memory of their largest size
		l.leases, kept = maps.Collect(maps.All(l.leases)), slices.Clone(kept)
	}
	l.due = kept
	heap.Init(&l.due)
	l.sweepAt = 2*len(kept) + sweepMin
}

// queue is a min-heap of leases, ordered by checkAt.
type queue []*lease

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].checkAt < q[j].checkAt }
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
