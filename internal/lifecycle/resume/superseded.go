package resume

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// JudgeSuperseded says whether a directory that its cluster does not accept may be replaced: Serving if the others have
// all that it has committed, LostWrite if they have other entries instead, and otherwise Electing. Such a directory
// never resumes. It can be ahead of the others in its term too, because they may be the ones that were reverted.
func JudgeSuperseded(self Report, others []Report) Verdict {
	led := slices.DeleteFunc(slices.Clone(others), func(r Report) bool { return !r.HasLeader })
	if len(led) == 0 {
		return Electing
	}
	switch newest := Newest(led); {
	//mutant:false superseded-directory-with-a-lost-write-replaced
	case lineage.Compare(self.committedRecord(), newest.record()).Is(lineage.Forked):
		return LostWrite
	case !newest.Last.Reaches(self.Committed):
		return Electing
	}
	return Serving
}

// committedRecord leaves out the entries that a leader may have overwritten. If the history file is lost, none are
// known to be such entries.
func (r Report) committedRecord() lineage.Record {
	if r.Committed.Index == 0 {
		return lineage.OfFingerprints(r.Fingerprints...)
	}
	known := slices.DeleteFunc(slices.Clone(r.Fingerprints), func(f lineage.Fingerprint) bool {
		return f.Index > r.Committed.Index
	})
	last := lineage.Fingerprint{Group: Group, Term: r.Committed.Term, Index: r.Committed.Index}
	return lineage.OfFingerprints(append(known, last)...)
}
