package renewal

import (
	"sync"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Backlog has a member's lease commands that are committed, but not yet applied. The zero value knows no entries.
type Backlog struct {
	readLevel balsa.ReadConsistency // constant once the group is joined

	mu sync.Mutex
	backlogState
}

type backlogState struct {
	committed, applied balsa.Index // the store may be ahead of applied
	barrier            balsa.Index // no lease is known until this entry is applied
	rules              balsa.Index // the last change of alarms or auth, which can make a grant fail

	leases map[int64]*command // the last grant or revocation of each lease
	keeps  []*command         // oldest first
}

// Observe returns the observer with which a host fills the Backlog. readIndex is as in host.Features.ObserveLog.
func (b *Backlog) Observe(readIndex balsa.ReadConsistency) host.LogObserver {
	b.readLevel, b.backlogState = readIndex, backlogState{leases: map[int64]*command{}}
	return &observer{backlog: b}
}

// ReadLevel returns the level of a read that confirms the commit index, but does not wait until it is applied.
func (b *Backlog) ReadLevel() balsa.ReadConsistency { return b.readLevel }

// Covers reports whether the store and the backlog together have all that a renewal must know of the log up to i.
func (b *Backlog) Covers(i balsa.Index) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	//mutant:true 1 renewal-confirmed-before-the-read-index
	//mutant:replace b.applied b.committed barrier-passed-at-its-commit
	//mutant:replace b.committed b.applied backlog-covers-only-applied-entries
	return i <= b.committed && b.barrier <= b.applied
}

// CommitIndex returns the commit index. Unlike that of the node's status, it is never behind the store.
func (b *Backlog) CommitIndex() balsa.Index {
	b.mu.Lock()
	defer b.mu.Unlock()
	//mutant:replace b.committed b.applied commit-index-behind-the-store
	return max(b.committed, b.applied)
}

// add adds a committed command. The caller holds mu.
func (b *Backlog) add(c *command) {
	id, isForLease := c.leaseID()
	switch {
	case isForLease:
		//mutant:false grant-hides-an-unapplied-revocation
		if b.leases[id] != nil {
			c.after = b.leases[id].index
		}
		//mutant:earlier grant-waits-for-itself
		b.leases[id] = c
	case c.keep != nil:
		//mutant:skip lessor-predicted-across-a-gap
		c.after = min(b.barrier, c.index)
		b.keeps = append(b.keeps, c)
	//mutant:false renewal-overtakes-auth-enable
	case c.enablesAuth:
		b.barrier = max(b.barrier, c.index)
	default:
		b.rules = c.index
	}
}

// remove removes the oldest command. The caller holds mu.
func (b *Backlog) remove(c *command) {
	id, isForLease := c.leaseID()
	switch {
	//mutant:true 2 applied-grant-drops-a-later-revocation
	case isForLease && b.leases[id] == c:
		delete(b.leases, id)
	case c.keep != nil:
		popFront(&b.keeps)
	}
}

// lessorChanges returns the unapplied changes of the lessor, up to the first one that follows the barrier.
func (b *Backlog) lessorChanges() (changes []*kv.KeepLeasesRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.keeps {
		//mutant:replace b.applied b.committed lessor-known-at-the-barriers-commit
		if c.after > b.applied {
			break
		}
		changes = append(changes, c.keep)
	}
	return changes
}

// grantOf returns the unapplied grant of a lease, or nil. known is false if only the applier can decide whether the
// lease exists. That holds for any revocation, which may depend on the lease's keys.
func (b *Backlog) grantOf(id int64) (grant *command, known bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.leases[id]
	switch {
	//mutant:false lease-predicted-across-a-gap
	//mutant:replace b.applied b.committed lease-known-at-the-barriers-commit
	case b.barrier > b.applied:
		return nil, false
	case c == nil:
		return nil, true
	//mutant:false 1 renewal-overtakes-a-revocation
	//mutant:replace b.applied b.committed grant-known-at-the-revocations-commit
	case c.revoke != nil || c.after > b.applied:
		return nil, false
	}
	return c, true
}

// isOnlyChange reports whether a grant is still the last command for its lease, and alarms and auth are up to date.
func (b *Backlog) isOnlyChange(c *command) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	//mutant:replace b.applied b.committed alarm-known-at-its-commit
	return b.leases[c.grant.ID] == c && max(b.barrier, b.rules) <= b.applied
}
