package archive

import (
	"context"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// A write is a change that a client made: see Options.IsWrite. Revisions miss some writes, such as the deletion of a
// user, and indexes also count a new leader's empty entry. So uploaders record the last write in each header, where it
// can be read without the archive's key.

// lastWrite locates the last write at or before a position.
type lastWrite struct {
	Index raft.Index  `json:"index"`          // no later entry is a write
	Exact bool        `json:"exact,omitzero"` // this entry is one; otherwise nothing is known about it
	Terms []raft.Term `json:"terms"`          // of the entries from Index on
}

// writeTermsMax bounds lastWrite.Terms. The oldest are dropped, which turns LossNone into LossPossible for a survivor
// whose log ends in one of them.
const writeTermsMax = 32

func (p position) lastWrite() lastWrite {
	if p.Write == nil {
		return lastWrite{Index: p.Index, Terms: []raft.Term{p.Term}}
	}
	return *p.Write
}

// after returns the last write of a log that continues with entries.
func (w lastWrite) after(entries []raft.Entry, isWrite func(raft.Entry) bool) *lastWrite {
	w.Terms = slices.Clone(w.Terms)
	for i, e := range slices.Backward(entries) {
		if isWrite(e) {
			w, entries = lastWrite{Index: e.Index, Exact: true}, entries[i:]
			break
		}
	}
	for _, e := range entries {
		if !slices.Contains(w.Terms, e.Term) {
			w.Terms = append(w.Terms, e.Term)
		}
	}
	w.Terms = w.Terms[max(0, len(w.Terms)-writeTermsMax):]
	return &w
}

// Loss says whether a cluster that starts from old data lacks writes that a history has.
type Loss int

const (
	LossNone      Loss = iota // it has all of them
	LossUnchecked             // its origin has no position, as in a multi-raft host or a directory of 0.3.0
	LossPossible              // it may lack entries, or lacks some that may be writes
	LossCertain
)

// ancestry is how a history's cluster is related to a recovered one.
type ancestry int

const (
	unrelated ancestry = iota
	ancestor           // another recovery lies in between
	parent             // the survivor was its member, so their logs can be compared
)

// ancestryOf looks a cluster up in the previous IDs of another, the oldest of which comes first.
func ancestryOf(cluster uint64, previous []uint64) ancestry {
	switch {
	case !slices.Contains(previous, cluster):
		return unrelated
	case cluster == previous[len(previous)-1]:
		return parent
	}
	return ancestor
}

// decideLoss compares the data from which a cluster starts with the end of a history.
func decideLoss(o datadir.Origin, history string, kin ancestry, end position) Loss {
	fromArchive, recovered := o.History != 0, o.Kind == datadir.Recovered
	switch {
	case fromArchive && hexID(o.History) != history:
		return LossPossible
	//mutant:false archive-loss-ignores-revision
	case o.Revision != 0 && o.Revision < uint64(end.Revision):
		return LossCertain
	case recovered && kin == unrelated: // such as an earlier recovery from another survivor
		return LossPossible
	case o.Index == 0 && o.Revision == 0:
		return LossUnchecked
	case o.Index == 0: // a snapshot file: its revision does not show changes of leases, users and roles
		return LossPossible
	case fromArchive:
		return lossOfLog(raft.Index(o.Index), 0, end)
	case recovered && kin == parent:
		return lossOfLog(raft.Index(o.Index), raft.Term(o.Term), end)
	}
	return LossPossible // its index is from another log
}

// lossOfLog compares the last entry of a log with the end of the same cluster's history. With term zero, the log counts
// as committed.
func lossOfLog(last raft.Index, term raft.Term, end position) Loss {
	w := end.lastWrite()
	// A log can be long enough, and yet end with a deposed leader's entries in place of the write. A leader had the
	// write if one of its own entries follows that in the history (§3.5), or if it was elected later (§3.6).
	leaderHadIt := term == 0 || term > end.Term || slices.Contains(w.Terms, term)
	switch {
	//mutant:true 1 archive-loss-ignores-index
	//mutant:true 2 archive-loss-ignores-term
	case last >= w.Index && leaderHadIt:
		return LossNone
	case last < w.Index && w.Exact:
		return LossCertain
	}
	return LossPossible
}

// lossIn loads the end of a history, and compares it with the origin of a cluster that had the previous IDs.
func (c *catalog) lossIn(ctx context.Context, h *history, o datadir.Origin, previous []uint64) (Loss, Point, error) {
	end, err := c.loadHead(ctx, h)
	if err != nil {
		return LossPossible, Point{}, err
	}
	return decideLoss(o, h.id, ancestryOf(h.newest().Cluster, previous), end.Last), end.Last.Point, nil
}

// Comparison is the result of RecoveryLoss.
type Comparison struct {
	Loss    Loss
	End     Point  // of the current history
	Cluster uint64 // that wrote it
}

// RecoveryLoss compares the survivor of a cluster with the current history.
func (a *Archive) RecoveryLoss(ctx context.Context, cluster uint64, survivor datadir.Origin) (Comparison, error) {
	c, err := a.read(ctx, "")
	if err != nil {
		return Comparison{}, err
	}
	h, err := c.pick(ctx, "")
	if err != nil {
		return Comparison{}, err
	}
	loss, end, err := c.lossIn(ctx, h, survivor, []uint64{cluster})
	return Comparison{loss, end, h.newest().Cluster}, err
}
