package renewal

import (
	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// commandsMax bounds the commands that an observer keeps. Further ones count as unknown.
const commandsMax = 1 << 15

// command is an entry that affects leases. Neither grant, revoke nor keep is set if it changes alarms or auth.
type command struct {
	index  balsa.Index
	grant  *kv.LeaseGrantRequest
	caller *auth.Caller
	revoke *kv.LeaseRevokeRequest
	keep   *kv.KeepLeasesRequest

	// after is the last earlier entry that may change the outcome of grant or keep. It is set at the commit.
	after balsa.Index
	// enablesAuth is set if a renewal must wait for this entry, or an anonymous client could renew after it.
	enablesAuth bool
}

// leaseID returns the lease that the command grants or revokes.
func (c *command) leaseID() (id int64, ok bool) {
	switch {
	case c.grant != nil:
		return c.grant.ID, true
	case c.revoke != nil:
		return c.revoke.ID, true
	}
	return 0, false
}

// observer implements host.LogObserver. It passes commands to a Backlog when they are committed, and removes them
// when they are applied. So a renewal can be confirmed while the applier is behind. The shard owns it.
//
// It divides the log at three indexes, applied <= committed <= last:
//
//	index     ... 10 | 11  12  13 | 14  15
//	         applied | unapplied  | uncommitted     applied = 10, committed = 13, last = 15
//
// If 12 grants a lease and 15 revokes one, the Backlog has only the grant. Entries that the observer has not seen, such
// as those from before the start or in a snapshot, may have done anything. Once such an entry is committed, it becomes
// the Backlog's barrier, and renewals wait until it is applied.
type observer struct {
	backlog *Backlog

	// uncommitted and unapplied are the commands that affect leases in those parts of the log, oldest first. The
	// Backlog has those of unapplied.
	uncommitted, unapplied []*command

	last               balsa.Index // the end of the log
	unknown            balsa.Index // it has seen every entry after this one; at most last
	committed, applied balsa.Index // as of the last Advance
}

// Preview implements host.LogObserver. The entries from before the start count as unknown.
func (*observer) Preview([]byte) {}

// Truncate implements host.LogObserver.
func (o *observer) Truncate(from balsa.Index) {
	//mutant:replace o.committed o.applied reset-forgets-committed-entries
	o.last = min(o.last, max(from-1, o.committed))
	o.unknown = min(o.unknown, o.last)
	//mutant:false 2 truncated-lease-command-counts
	for n := len(o.uncommitted); n > 0 && o.uncommitted[n-1].index > o.last; n-- {
		o.uncommitted = o.uncommitted[:n-1]
	}
}

// Append implements host.LogObserver.
func (o *observer) Append(i balsa.Index, encoded []byte) {
	//mutant:skip gap-in-the-observed-log-ignored
	o.skipTo(i - 1)
	//mutant:earlier gap-checked-after-the-append
	o.last = i
	if len(encoded) == 0 || !kv.AffectsLeases(encoded) {
		return
	}
	var c kv.Command
	isFull := len(o.uncommitted)+len(o.unapplied) >= commandsMax
	if isFull || c.UnmarshalBinary(encoded) != nil {
		//mutant:skip dropped-lease-command-ignored
		o.unknown = i
		return
	}
	o.uncommitted = append(o.uncommitted, &command{
		index: i, grant: c.LeaseGrant, caller: c.Caller, revoke: c.LeaseRevoke, keep: c.KeepLeases,
		enablesAuth: c.Auth != nil && c.Auth.Op == auth.Enable,
	})
}

// skipTo records that the log has entries up to i. Those that were not reported are unknown.
func (o *observer) skipTo(i balsa.Index) {
	if i > o.last {
		o.last, o.unknown = i, i
	}
}

// Advance implements host.LogObserver. It moves the commands up to committed into the Backlog, and removes those up to
// applied. One lock covers both and the barrier, or a renewal could miss a command that is neither there nor applied.
func (o *observer) Advance(committed, applied balsa.Index) {
	if committed == o.committed && applied == o.applied {
		return
	}
	o.committed, o.applied = committed, applied
	//mutant:skip unobserved-commit-ignored
	o.skipTo(committed)
	b := o.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	b.committed, b.applied = committed, applied
	//mutant:later barrier-raised-after-the-commands
	//mutant:replace committed applied barrier-ends-at-the-applied-index
	b.barrier = max(b.barrier, min(o.unknown, committed))
	//mutant:true 2 uncommitted-lease-command-counts
	for len(o.uncommitted) > 0 && o.uncommitted[0].index <= committed {
		c := popFront(&o.uncommitted)
		b.add(c)
		o.unapplied = append(o.unapplied, c)
	}
	//mutant:replace applied committed lease-command-dropped-at-its-commit
	for len(o.unapplied) > 0 && o.unapplied[0].index <= applied {
		b.remove(popFront(&o.unapplied))
	}
}

func popFront(queue *[]*command) *command {
	first := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return first
}
