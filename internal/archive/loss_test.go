package archive

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// TestLossOfRecovery compares decideLoss with the truth, for all short logs, their segments, and their survivors.
func TestLossOfRecovery(t *testing.T) {
	isWrite := func(e raft.Entry) bool { return string(e.Data) != "no-op" }
	forAll(func(c *choices) {
		log, revisions := []raft.Entry{{Index: 1, Term: 1}}, []int64{1}
		end, recorded := at(1), c.flag() // 0.4.0 records no writes
		for i := raft.Index(2); i <= 4; i++ {
			kind, revision := oneOf(c, "no-op", "user", "key"), revisions[i-2]
			if kind == "key" {
				revision++
			}
			e := raft.Entry{Index: i, Term: log[i-2].Term + oneOf[raft.Term](c, 0, 2), Data: []byte(kind)}
			log, revisions = append(log, e), append(revisions, revision)
			if i == 4 || c.flag() {
				end.Write = end.lastWrite().after(log[end.Index:], isWrite)
				end.Point = Point{Index: i, Term: e.Term, Revision: revision}
			}
		}
		if !recorded {
			end.Write = nil
		}
		shared := oneOf[uint64](c, 1, 2, 3, 4)
		o := datadir.Origin{Kind: datadir.Recovered, Index: shared, Term: uint64(log[shared-1].Term)}
		o.Revision = oneOf(c, 0, uint64(revisions[shared-1]))
		if (shared == 4 || log[shared].Term > log[shared-1].Term) && c.flag() { // a tail that is not in the archive
			o.Index, o.Term = shared+oneOf[uint64](c, 1, 4), o.Term+oneOf[uint64](c, 0, 1)
		}
		got, lost := decideLoss(o, []uint64{1}, "", 1, end), slices.ContainsFunc(log[shared:], isWrite)
		switch {
		case lost && got < lineage.LossPossible:
			t.Fatalf("overlooks a write: %+v, log %v", o, log)
		case !lost && got == lineage.LossCertain:
			t.Fatalf("invents a write: %+v, log %v", o, log)
		case recorded && o.Index == shared && got != lineage.LossNone && got != lineage.LossCertain:
			t.Fatalf("is in doubt about a prefix: %+v, log %v", o, log)
		}
	})
}

// TestLossOfOtherOrigins: only an index in the same log proves that nothing is lost.
func TestLossOfOtherOrigins(t *testing.T) {
	forAll(func(c *choices) {
		o := datadir.Origin{
			Kind:    oneOf(c, 0, datadir.Migrated, datadir.FromBackup, datadir.RestoredByName, datadir.Recovered),
			History: oneOf[uint64](c, 0, 1, 2), Index: oneOf[uint64](c, 0, 4, 5), Revision: oneOf[uint64](c, 0, 4, 5),
		}
		cluster := oneOf[uint64](c, 7, 8, 9)
		got := decideLoss(o, []uint64{7, 8}, hexID(1), cluster, at(5))
		sameLog := o.History == 1 || o.Kind == datadir.Recovered && cluster == 8
		foreign := o.History == 2 || o.Kind == datadir.Recovered && cluster == 9
		hasAll, hasNoPosition := sameLog && o.Index == 5 && o.Revision != 4, o.Index == 0 && o.Revision == 0
		if (got == lineage.LossNone) != (hasAll && !foreign) ||
			(got == lineage.LossUnchecked) != (hasNoPosition && !foreign) {
			t.Fatalf("%+v against cluster %d: loss %d", o, cluster, got)
		}
	})
}

func TestWriteTermsAreBounded(t *testing.T) {
	end := at(1)
	for range 2 * writeTermsMax {
		e := raft.Entry{Index: end.Index + 1, Term: end.Term + 1}
		end.Write = end.lastWrite().after([]raft.Entry{e}, func(raft.Entry) bool { return false })
		end.Index, end.Term = e.Index, e.Term
	}
	if len(end.Write.Terms) != writeTermsMax || lossOfLog(1, 1, end) != lineage.LossPossible {
		t.Errorf("%+v", end.Write)
	}
}
