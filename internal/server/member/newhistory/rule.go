package newhistory

// Evidence is what one member knows of writes that its cluster may have lost. Members exchange it as JSON, so the names
// of its fields must not change. It is zero for a member that is silent, or of an earlier release.
type Evidence struct {
	// IsCopy means that the member's directory is a proven copy, or is known to be reverted.
	IsCopy bool `json:"isCopy,omitzero"`
	// Since is the first term in which the copy has known a leader, or zero. A history of that term or a later one has
	// started after the copy was put in place.
	Since uint64 `json:"since,omitzero"`
	// DueIn is the term in which the member has found that a new history is due.
	DueIn uint64 `json:"dueIn,omitzero"`
}

// witness is a member of the cluster, with its evidence.
type witness struct {
	Evidence
	isVoter bool
}

// situation is what a member knows after a linearizable read.
type situation struct {
	isRestored, isForced bool // and the new cluster has not started its history
	forceMayLackWrites   bool

	members []witness // all, including this one
	// archived is revclock.Bound of an archived end that the log lacks, or zero.
	archived int64

	term      uint64
	startedIn uint64 // the term in which lost writes have last started a history, or zero
	compacted int64  // a new history compacts at its first revision
}

// cause is why a new history is due, as the log shows it.
type cause string

const (
	notDue       cause = ""
	restored     cause = "the cluster was restored"
	forced       cause = "the cluster was forced"
	archiveAhead cause = "the backup archive has entries that the log lacks"
	copiedQuorum cause = "the data directories of a quorum are copies, or were reverted"
	foundEarlier cause = "a member has found that writes may be lost"
)

// verdict is the result of decide.
type verdict struct {
	cause cause
	// endsLeases is false for a restore, which has ended them unless the operator keeps them.
	endsLeases bool
}

// decide is the rule: a new history is due if there is evidence that writes may be lost, and no history has started
// since. Missing evidence counts for nothing.
func decide(s situation) verdict {
	loss := s.loss()
	switch {
	case s.isForced:
		//mutant:false 1 force-keeps-the-leases
		endsLeases := s.forceMayLackWrites || loss != notDue
		return verdict{forced, endsLeases}
	case s.isRestored:
		return verdict{restored, false}
	}
	return verdict{loss, loss != notDue}
}

// loss returns the evidence within a cluster that has kept its ID.
func (s situation) loss() cause {
	voters, copies, isKnown := 0, 0, false
	for _, m := range s.members {
		isKnown = isKnown || m.DueIn > s.startedIn
		if !m.isVoter {
			continue
		}
		voters++
		//mutant:true 2 each-copy-starts-a-history
		if m.IsCopy && (m.Since == 0 || m.Since > s.startedIn) {
			copies++
		}
	}
	switch {
	// A term starts at most one history. Without the last condition, a wrong clock would stop the backups.
	case s.archived > 0 && s.compacted <= s.archived && s.startedIn != s.term:
		return archiveAhead
	// Fewer copies leave an original in each quorum that has acknowledged a write.
	//mutant:false quorum-of-copies-reuses-revisions
	case copies > voters/2:
		return copiedQuorum
	case isKnown:
		return foundEarlier
	}
	return notDue
}

// historyID returns the ID under which lost writes start a history in a term. The store ignores a request with the ID
// of its current history, so all members may propose it. A restore and a force use the cluster's ID.
func historyID(cluster, term uint64) uint64 { return cluster + term }

// termOf is the inverse of historyID. It returns zero for a history of another cluster.
func termOf(history, cluster, currentTerm uint64) uint64 {
	if term := history - cluster; history != 0 && term <= currentTerm {
		return term
	}
	return 0
}
