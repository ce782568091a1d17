package writes

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A write's cost in the window is its size, plus the keys that the applier scans for it. Those are known only
// afterwards, so a write with a range is expected to scan as many as its client's recent ones.

const (
	// These are in bytes, for each write and for each scanned key.
	writeCostBytes, scanCostBytes = 64, 8
	// expectedKeysMin lets a client's first such writes into the window only a few at a time.
	expectedKeysMin = 1024
)

// cost predicts the cost of one write, and learns from its result.
type cost struct {
	bytes         int64
	account       *budget.Account // nil unless the write has a range
	scannedBefore int64
}

func costOf(account *budget.Account, c *kv.Command, size int64) cost {
	bytes := size + writeCostBytes
	if account == nil || !hasRange(kv.Op{DeleteRange: c.DeleteRange, Txn: c.Txn}) {
		return cost{bytes: bytes}
	}
	dryRun := account.Scanned()
	expected := max(account.Client().KeysPerWrite.Load(), dryRun, expectedKeysMin)
	return cost{bytes: bytes + scanCostBytes*expected, account: account, scannedBefore: dryRun}
}

// learn is called when the write has been applied. A prediction rises at once, and falls slowly.
func (c cost) learn() {
	if c.account != nil {
		predicted := &c.account.Client().KeysPerWrite
		predicted.Store(max(c.account.Scanned()-c.scannedBefore, predicted.Load()/4*3))
	}
}

func hasRange(op kv.Op) bool {
	switch {
	case op.Range != nil:
		return len(op.Range.RangeEnd) > 0
	case op.DeleteRange != nil:
		return len(op.DeleteRange.RangeEnd) > 0
	case op.Txn == nil:
		return false
	}
	comparesRange := slices.ContainsFunc(op.Txn.Compare, func(c kv.Compare) bool { return len(c.RangeEnd) > 0 })
	return comparesRange || slices.ContainsFunc(op.Txn.Success, hasRange) ||
		slices.ContainsFunc(op.Txn.Failure, hasRange)
}
