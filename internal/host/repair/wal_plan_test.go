package repair

import (
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestPlanGroup: for every lost range and snapshot, the new log has no lost entry and continues the snapshot. If it is
// shorter, or may be, a tombstone has the old log's end.
func TestPlanGroup(t *testing.T) {
	const last = 6
	for at := range raft.Index(last + 1) {
		d := openDir(t, memfs.New())
		appendEntries(t, d, last)
		if at > 0 {
			w, err := d.snapshots.Create(snapshot.Meta{Group: 1, Index: at, Term: 2})
			noError(t, err)
			noError(t, w.Commit())
		}
		for from := raft.Index(1); from <= last; from++ {
			for to := from; to <= last; to++ {
				what := fmt.Sprintf("snapshot at %d, %d to %d lost: ", at, from, to)
				lost := []wal.Range{{Group: 1, First: from, Last: to}}
				p := d.planGroup(d.log.Summary(1), lost, true)
				expect(t, what+"keeps a lost entry", max(p.FirstIndex, from) <= min(p.LastIndex, to), false)
				expect(t, what+"continues the snapshot", p.FirstIndex <= at+1 && at <= p.LastIndex, true)
				expect(t, what+"is shorter", p.LastIndex < last, to > at)
				expect(t, what+"has a tombstone", p.tombstone.Repair, to > at)
				expect(t, what+"its end", p.tombstone.LastIndex, last)
				expect(t, what+"its vote", p.tombstone.HardState, vote)
				p = d.planGroup(d.log.Summary(1), lost, false)
				expect(t, what+"a lost tail", p.tombstone.Repair && p.tombstone.LastIndex == raft.UnknownIndex, true)
			}
		}
	}
}

// TestPlanGroupAfterAReceivedSnapshot: a log that conflicts with the snapshot is dropped, so its holes lose nothing.
func TestPlanGroupAfterAReceivedSnapshot(t *testing.T) {
	d := openDir(t, memfs.New())
	appendEntries(t, d, 6)
	w, err := d.snapshots.Create(snapshot.Meta{Group: 1, Index: 3, Term: 9})
	noError(t, err)
	noError(t, w.Commit())
	p := d.planGroup(d.log.Summary(1), []wal.Range{{Group: 1, First: 5, Last: 5}}, true)
	expect(t, "first index, base term and last index", fmt.Sprint(p.FirstIndex, p.BaseTerm, p.LastIndex), "4 9 3")
	expect(t, "has a tombstone", p.tombstone.Repair, false)
}
