package archive

import "github.com/balsa-raft/balsa/internal/protocol/lineage"

// The rules of the ownership protocol, without I/O. An owner gathers their inputs, and writes the records.

// leader is a process in one term of its leadership.
type leader struct {
	id        uint64 // see record.writer
	term      uint64
	firstTerm uint64 // the first in which the process saw a leader
}

// access is whether a leader may write to a history that its log continues.
type access int

const (
	accessGranted     access = iota
	accessAfterAsking        // the holder may be a running clone
	accessDenied             // another cluster holds the history
)

// decideAccess needs records that were listed before the leadership was confirmed. Then no other leader of the same
// cluster has written one in the same or a later term.
func (l leader) decideAccess(all records, history string) access {
	holder := all.holder(history)
	overtaken := holder.number >= l.term && holder.writer != l.id
	switch {
	//mutant:false archive-clone-continues
	case overtaken || all.hasObjection(history, l.term, l.id):
		return accessDenied
	//mutant:false archive-continues-without-asking
	case l.mayBeForeign(holder):
		return accessAfterAsking
	}
	return accessGranted
}

// mayBeForeign reports whether the holder of one of this cluster's histories may be a running clone. It cannot be if
// this process has been in the cluster since that holder's term.
func (l leader) mayBeForeign(holder record) bool {
	return l.startedAfter(holder) && holder.kind != kindReleased
}

// startedAfter reports whether there is a holder, and its term is older than this process's first.
func (l leader) startedAfter(holder record) bool {
	return holder.kind != "" && holder.number < l.firstTerm
}

// mustObject reports whether r is an open question about the history that this leader holds.
func (l leader) mustObject(all records, holds string, r record) bool {
	isAsked := r.kind == kindQuestion && r.history == holds && r.writer != l.id
	return isAsked && l.decideAccess(all, holds) != accessDenied && !all.hasObjection(holds, r.number, r.writer)
}

// supersedes reports whether a record is obsolete once this leader has recorded that it holds a history.
func (l leader) supersedes(old record, holds string) bool {
	switch {
	//mutant:false archive-claim-deleted
	case old.kind == kindClaim || old.kind == kindReached: // their numbers are not terms
		return false
	case old.history == holds:
		//mutant:boundary 1 archive-rival-record-deleted
		return old.number < l.term || old.writer == l.id
	}
	return old.kind == kindQuestion && old.writer == l.id
}

// takeover is what a leader knows about the current history, which it does not continue. It decides whether the
// leader's new history becomes the current one without an operator. The usual cases, if the holder does not object:
//
//	the leader's cluster is        at the same peer addresses   at others
//	a copy with all entries        continues, without takeover  takes over: it has moved
//	an older copy of the disks     takes over: a revert         needs a promotion: it may be a clone
//	restored to the newest state   takes over                   takes over
//	restored to an earlier state   takes over: a rollback       needs a promotion: it may be a drill
//	recovered without a loss       takes over                   takes over
//	recovered with a loss          needs a promotion            needs a promotion
//	bootstrapped empty             needs a promotion            needs a promotion
//
// TestSuccession runs these.
type takeover struct {
	objected bool // its holder still runs
	own      bool // the same cluster has started it, and lost track of it: see catalog.isOwn
	// succeeds means that the leader's history is only starting, and names it as a predecessor. Any other is left to an
	// operator: a drill must not take over when production fails.
	succeeds bool

	copied    bool // the leader's data directories are its cluster's: reverted, cloned or moved
	continues bool // the leader's log has its last entry
	grew      bool // since the leader asked: 0.3.0 never objects, but it may write
	recovered bool // the leader's cluster was made from a survivor
	loss      lineage.Loss

	here       bool // it was written at one of the leader's peer addresses
	sourceHere bool // the history from which the leader's cluster was restored was written at one of them
}

// isAllowed reports whether the leader's history may become the current one, if no objection arrives in time.
func (t takeover) isAllowed() bool {
	switch {
	//mutant:false archive-objection-ignored
	case t.objected:
		return false
	case t.own:
		return true
	//mutant:false archive-late-takeover
	case !t.succeeds:
		return false
	case t.copied && t.continues:
		return true
	//mutant:false archive-takeover-of-growing-history
	case t.grew:
		return false
	case t.copied:
		return t.here
	case t.loss == lineage.LossNone || t.loss == lineage.LossUnchecked:
		return true
	//mutant:false archive-lossy-recovery-takes-over
	case t.recovered: // the operator wanted the newest data, but the archive has newer data
		return false
	}
	//mutant:true archive-drill-takes-over
	return t.here || t.sourceHere // a rollback; elsewhere it may be a drill
}
