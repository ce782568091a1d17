package lineage

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// A log that is Behind may still have every write: a change that a client made, unlike a new leader's no-op.

// LastWrite locates the last write of a committed log. Archives store it as JSON.
type LastWrite struct {
	Index raft.Index  `json:"index"`          // no later entry is a write
	Exact bool        `json:"exact,omitzero"` // this entry is one; otherwise nothing is known about it
	Terms []raft.Term `json:"terms"`          // of the entries from Index on; the oldest may be left out
}

// Loss says whether a cluster that starts from old data lacks writes that a history has.
type Loss int

const (
	LossNone      Loss = iota // it has all of them
	LossUnchecked             // its origin has no position, as in a multi-raft host or a directory of 0.3.0
	LossPossible              // it may lack entries, or lacks some that may be writes
	LossCertain
)

// LossOf returns what a log of the same cluster lacks, if it ends at survivor. With term zero, that log counts as
// committed. The log that has the write ends in lastTerm.
func (w LastWrite) LossOf(survivor Position, lastTerm raft.Term) Loss {
	// A log can be long enough, and yet end with a deposed leader's entries in place of the write. A leader had the
	// write if one of its own entries follows that in the history (§3.5), or if it was elected later (§3.6).
	leaderHadIt := survivor.Term == 0 || survivor.Term > lastTerm || slices.Contains(w.Terms, survivor.Term)
	switch {
	//mutant:true 1 archive-loss-ignores-index
	//mutant:true 2 archive-loss-ignores-term
	case survivor.Index >= w.Index && leaderHadIt:
		return LossNone
	case survivor.Index < w.Index && w.Exact:
		return LossCertain
	}
	return LossPossible
}
