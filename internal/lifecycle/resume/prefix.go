package resume

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/raft"
)

// IsPrefixOf reports whether another log is known to have all entries of this one. It needs only Last and Fingerprints.
func (r Report) IsPrefixOf(other Report) bool {
	if len(r.Fingerprints) == 0 || len(other.Fingerprints) == 0 || r.Last.Compare(other.Last) > 0 {
		return false
	}
	for _, f := range other.Fingerprints {
		if slices.ContainsFunc(r.Fingerprints, func(own stamp.Fingerprint) bool { return stamp.Conflict(own, f) }) {
			return false
		}
	}
	// Only a command tells two elections of one term apart, so the logs must have the same terms since the last one.
	since := r.Last.Term
	for _, f := range r.Fingerprints {
		since = min(since, f.Term)
	}
	for _, f := range r.Fingerprints {
		if f.Sum >= stamp.SumCommand {
			since = max(since, min(f.Term, r.Last.Term))
		}
	}
	return slices.Equal(r.terms(since, r.Last.Term), other.terms(since, r.Last.Term))
}

// terms returns those in a range of which the log is known to have entries.
func (r Report) terms(first, last raft.Term) (terms []raft.Term) {
	for _, f := range r.Fingerprints {
		if max(first, 1) <= f.Term && f.Term <= last {
			terms = append(terms, f.Term)
		}
	}
	slices.Sort(terms)
	return slices.Compact(terms)
}
