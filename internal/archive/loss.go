package archive

import (
	"context"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// A write is a change that a client made: see Options.IsWrite. Revisions miss some writes, such as the deletion of a
// user, and indexes also count a new leader's empty entry. So uploaders record the last write in each header, where it
// can be read without the archive's key.

// lastWrite locates the last write at or before a position.
type lastWrite lineage.LastWrite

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

// decideLoss compares the origin of a cluster that had the previous IDs with the end of another cluster's history.
func decideLoss(o datadir.Origin, previous []uint64, history string, cluster uint64, end position) lineage.Loss {
	isSuccessor := succeeds(previous, cluster)
	wasMember := isSuccessor && cluster == previous[len(previous)-1] // otherwise another recovery lies in between
	fromArchive, recovered := o.History != 0, o.Kind == datadir.Recovered
	switch {
	case fromArchive && hexID(o.History) != history:
		return lineage.LossPossible
	//mutant:false archive-loss-ignores-revision
	case o.Revision != 0 && o.Revision < uint64(end.Revision):
		return lineage.LossCertain
	case recovered && !isSuccessor: // such as an earlier recovery from another survivor
		return lineage.LossPossible
	case o.Index == 0 && o.Revision == 0:
		return lineage.LossUnchecked
	case o.Index == 0: // a snapshot file: its revision does not show changes of leases, users and roles
		return lineage.LossPossible
	case fromArchive:
		return lossOfLog(raft.Index(o.Index), 0, end)
	case recovered && wasMember:
		return lossOfLog(raft.Index(o.Index), raft.Term(o.Term), end)
	}
	return lineage.LossPossible // its index is from another log
}

func lossOfLog(last raft.Index, term raft.Term, end position) lineage.Loss {
	return lineage.LastWrite(end.lastWrite()).LossOf(lineage.Position{Term: term, Index: last}, end.Term)
}

// lossIn loads the end of a history, and compares it with the origin of a cluster that had the previous IDs.
func (c *catalog) lossIn(
	ctx context.Context, h *backupHistory, o datadir.Origin, previous []uint64,
) (lineage.Loss, Point, error) {
	end, err := c.loadHead(ctx, h)
	if err != nil {
		return lineage.LossPossible, Point{}, err
	}
	return decideLoss(o, previous, h.id, h.newest().Cluster, end.Last), end.Last.Point, nil
}
