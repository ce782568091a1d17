package kv

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// putsOf returns the puts of n keys.
func putsOf(prefix string, n int) (ops []Op) {
	for i := range n {
		ops = append(ops, putOp(fmt.Sprintf("%s%05d", prefix, i), "v"))
	}
	return ops
}

// TestLimitedReadInCommandCostsLittle: it pays neither for the rest of its range, nor for the changes in it.
func TestLimitedReadInCommandCostsLittle(t *testing.T) {
	s := openEmpty(t, pebbleDisk, 1<<20)
	defer s.Close()
	const keys = 2000
	mustApply(s, txn(TxnRequest{Success: putsOf("a/", keys)}))
	firstOf := func(from, end string) Op { return Op{Range: &RangeRequest{Key: b(from), RangeEnd: b(end), Limit: 1}} }
	ctx, _ := accountOf(t, 1<<30)
	ops := append(putsOf("b/", keys), deleteOp("a/00000"), firstOf("a/", "a0"), firstOf("b/", "b0"))
	r, dropped := applyMetered(s, txn(TxnRequest{Success: ops}), meter{ctx: ctx})
	if r.Err != nil || dropped != nil {
		t.Fatal(r.Err, dropped)
	}
	for i, want := range []string{"a/00001 of 1999", "b/00000 of 2000"} {
		found := r.Txn.Responses[keys+1+i].Range
		if got := fmt.Sprintf("%s of %d", found.KVs[0].Key, found.Count); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	if scanned := budget.Of(ctx).Scanned(); scanned > 20 {
		t.Errorf("two reads of one key have scanned %d", scanned)
	}
}

// TestReadsStopBeyondTheScanLimit: the response is dropped, the write takes effect, and the scans count as progress.
func TestReadsStopBeyondTheScanLimit(t *testing.T) {
	const keys = fair.CountKeys // a count of more keys costs no more
	count := Op{Range: &RangeRequest{Key: b("a/"), RangeEnd: b("a0"), CountOnly: true}}
	for reads, want := range map[int]error{100: nil, 2 * readRescansMax / keys: fair.ErrScanLimit} {
		s := storeOf(txn(TxnRequest{Success: putsOf("a/", keys)}))
		ctx, _ := accountOf(t, 1<<30)
		ops := append(slices.Repeat([]Op{count}, reads), putOp("b", "v"))
		r, dropped := applyMetered(s, txn(TxnRequest{Success: ops}), meter{ctx: ctx})
		counts := s.Counts()
		if r.Err != nil || dropped != want || counts.Keys != keys+1 || counts.Ranges > readRescansMax/keys+10 {
			t.Errorf("%d reads: %v, %v, %+v", reads, r.Err, dropped, counts)
		}
		if s.LargeCommandSteps() == 0 {
			t.Errorf("%d reads: they do not count as a large command", reads)
		}
	}
}

// TestManyLeasedPutsCommitEarlierCommands: each of their permission checks would visit all pending changes.
func TestManyLeasedPutsCommitEarlierCommands(t *testing.T) {
	for puts, wantCommit := range map[int]bool{leasedPutsMax: false, leasedPutsMax + 1: true} {
		s := openEmpty(t, simpleDisk, 0)
		defer s.Close()
		leased := txn(TxnRequest{Success: slices.Repeat([]Op{{Put: &PutRequest{Key: b("k"), Lease: 7}}}, puts)})
		leased.Caller = &auth.Caller{User: "ann"}
		s.mu.Lock()
		s.applyCommand(txn(TxnRequest{Success: putsOf("a/", scanChunk+1)}), meter{})
		s.prepare(&leased)
		isCommitted := s.backend.changes == 0
		err := s.commit()
		s.mu.Unlock()
		if err != nil || isCommitted != wantCommit {
			t.Errorf("%d puts: committed %v, %v", puts, isCommitted, err)
		}
	}
}
