package archive

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

func TestTakeover(t *testing.T) {
	forAll(func(c *choices) {
		k := takeover{
			c.flag(), c.flag(), c.flag(), c.flag(), c.flag(), c.flag(), c.flag(),
			oneOf(c, lineage.LossNone, lineage.LossUnchecked, lineage.LossPossible, lineage.LossCertain),
			c.flag(), c.flag(),
		}
		hasAll, rollback := k.loss < lineage.LossPossible, !k.recovered && (k.here || k.sourceHere)
		if k.copied { // its origin is older than the copy
			hasAll, rollback = k.continues, k.here
		}
		replaces, stopped := k.isAllowed() && !k.own, !k.objected && !k.grew
		switch {
		case k.isAllowed() && k.objected, replaces && k.grew && !(k.copied && hasAll):
			t.Fatalf("displaces a running cluster: %+v", k)
		case replaces && !k.succeeds:
			t.Fatalf("displaces a history that it does not succeed: %+v", k)
		case replaces && !hasAll && !rollback:
			t.Fatalf("hides writes that no operator has rolled back: %+v", k)
		case !k.isAllowed() && stopped && (k.own || k.succeeds && (hasAll || rollback)):
			t.Fatalf("needs a promotion without a reason: %+v", k)
		}
	})
}

// TestOneWriter runs the protocol between a holder and a clone that has started since, in all orders of their terms.
func TestOneWriter(t *testing.T) {
	forAll(func(c *choices) {
		holder := leader{id: 1, term: oneOf[uint64](c, 1, 2, 3), firstTerm: 1}
		term := oneOf[uint64](c, 1, 2, 3, 4)
		clone := leader{id: 2, term: term, firstTerm: term}
		kind := oneOf(c, kindWriting, kindRival, kindReleased)
		all := records{{kind: kind, history: "h", number: holder.term, writer: holder.id}}
		runs := kind != kindReleased && c.flag()
		if clone.decideAccess(all, "h") == accessAfterAsking {
			r := record{kind: kindQuestion, history: "h", number: clone.term, writer: clone.id}
			all = append(all, r)
			if runs && holder.mustObject(all, "h", r) {
				r.kind = kindObjection
				all = append(all, r)
			}
		}
		if got, want := clone.decideAccess(all, "h") != accessDenied, !runs && term > holder.term; got != want {
			t.Fatalf("%+v may write: %v; the holder runs: %v; records: %+v", clone, got, runs, all)
		}
		if holder.decideAccess(all, "h") != accessGranted {
			t.Fatalf("the holder has lost its history: %+v", all)
		}
	})
}

func TestSupersededRecords(t *testing.T) {
	l := leader{id: 1, term: 2}
	forAll(func(c *choices) {
		r := record{
			kind: oneOf(c, kindClaim, kindReached, kindWriting, kindRival, kindReleased,
				kindQuestion, kindObjection),
			history: oneOf(c, "held", "other"), number: oneOf[uint64](c, 1, 2, 3), writer: oneOf[uint64](c, 1, 2),
		}
		forRestores := r.kind == kindClaim || r.kind == kindReached
		showsRival := r.writer != l.id && r.number >= l.term
		ownQuestion := r.kind == kindQuestion && r.writer == l.id
		needed := forRestores || showsRival || r.history != "held" && !ownQuestion
		if l.supersedes(r, "held") == needed {
			t.Fatalf("%+v is needed and deleted: both %v", r, needed)
		}
	})
}
