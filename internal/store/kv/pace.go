package kv

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// pacer makes a server's long read wait for scan slots, and counts its keys: see package fair. The zero value is for a
// view that has no such caller.
type pacer struct {
	uncounted int64      // keys since the last turn
	extra     int64      // a command's work for values and counts, in keys
	turn      *fair.Scan // nil until the read is long
	sends     bool       // as in fair.Scan
}

// workOf returns what a value adds to its key. A list ends its own steps by size, and would read large values twice.
func (p *pacer) workOf(value []byte) int64 {
	if p.sends {
		return 0
	}
	return int64(len(value) / fair.BytesPerKey)
}

// isPaced is false for a command: the applier must not wait for a client's turn.
func (v *view) isPaced() bool { return v.meter.ctx != nil && !v.applying }

// keysInTurn returns how many keys the view may scan in its current turn.
func (v *view) keysInTurn() int64 {
	if v.pacer.turn == nil {
		return fair.FreeKeys
	}
	return fair.StepKeys
}

// pace starts the next turn if the current one is used up. It reports false if the read is canceled.
func (v *view) pace() bool {
	if !v.isPaced() || v.pacer.uncounted < v.keysInTurn() {
		return true
	}
	return v.awaitTurn()
}

// awaitTurn waits for a slot without the lock. No disk reader may be open: it could hold a buffer that the slot's
// holder waits for.
func (v *view) awaitTurn() bool {
	if v.meter.smallBytesMax > 0 {
		v.meter.err = cmp.Or(v.meter.err, ErrNotSmall)
		return false
	}
	v.closeReader()
	ctx := v.meter.ctx
	account := budget.Of(ctx)
	account.CountScanned(v.pacer.uncounted)
	v.pacer.uncounted = 0
	if v.pacer.turn == nil {
		v.pacer.turn = &fair.Scan{Client: account.Client(), Sends: v.pacer.sends}
	}
	turn := v.pacer.turn
	var err error
	v.unlocked(func() { err = turn.Next(ctx, account.Scanned()) })
	v.meter.err = cmp.Or(v.meter.err, err)
	return err == nil
}

// comparisonsPerTurn take about as long as a turn of a scan.
const comparisonsPerTurn = 4 * fair.StepKeys

// sortInTurns sorts a long range without the lock, for which all writes would wait.
func (v *view) sortInTurns(r *RangeRequest, kvs []KeyValue) {
	ctx, turn := v.meter.ctx, v.pacer.turn
	comparisons := 0
	compare := r.order()
	v.closeReader() // see awaitTurn
	v.unlocked(func() {
		slices.SortFunc(kvs, func(a, b KeyValue) int {
			comparisons++
			if turn != nil && comparisons%comparisonsPerTurn == 0 {
				_ = turn.Next(ctx, int64(len(kvs))) // a sort cannot be canceled
			}
			return compare(a, b)
		})
	})
}

// endPacing counts the last keys, and gives up the slot.
func (v *view) endPacing() {
	if v.pacer.uncounted > 0 && v.meter.ctx != nil {
		budget.Of(v.meter.ctx).CountScanned(v.pacer.uncounted)
	}
	if v.pacer.turn != nil {
		v.pacer.turn.End()
	}
}
