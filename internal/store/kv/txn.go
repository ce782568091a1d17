package kv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
)

// ReadTxnContext runs a transaction that is read-only (TxnRequest.ReadOnly). For any other it fails with
// ErrNotReadOnly. Any goroutine may call it at any time, and all of the transaction sees the store between the same two
// commands. It charges the response as RangeContext does, and checks ctx between operations. The values in the response
// belong to the store and must not be changed. Other errors are those of Range and of Compare.
func (s *Store) ReadTxnContext(ctx context.Context, r TxnRequest) (TxnResponse, error) {
	return s.readTxn(&r, meter{ctx: ctx})
}

// ErrNotSmall is returned by ReadSmallTxn.
var ErrNotSmall = errors.New("kv: the transaction is not small: call ReadTxnContext")

// ReadSmallTxn is ReadTxnContext for a caller that has not reserved the response, because Measure would take as long as
// the read. It fails with ErrNotSmall before it charges more than bytesMax, or waits for a scan slot.
func (s *Store) ReadSmallTxn(ctx context.Context, r TxnRequest, bytesMax int64) (TxnResponse, error) {
	return s.readTxn(&r, meter{ctx: ctx, smallBytesMax: bytesMax})
}

func (s *Store) readTxn(r *TxnRequest, m meter) (TxnResponse, error) {
	if !r.ReadOnly() {
		return TxnResponse{}, ErrNotReadOnly
	}
	if err := r.check(opsMaxApplied, txnDepthMax); err != nil {
		return TxnResponse{}, err
	}
	v := s.begin()
	defer v.end()
	v.meter = m
	v.shareReader()
	response, err := v.txn(r)
	v.closeReader()
	if err = cmp.Or(v.err, v.meter.err, err); err != nil {
		return TxnResponse{}, err
	}
	return *response, nil
}

// opsMaxApplied disables the limit on operations when a transaction is applied or read: see Limits.
const opsMaxApplied = 1<<31 - 1

// txn runs a transaction that has passed check, or fails and changes nothing. All compares, also those of nested
// transactions, and all checks come before the first write.
func (v *view) txn(r *TxnRequest) (*TxnResponse, error) {
	var buf [4]bool
	path := v.comparePath(r, buf[:0])
	//mutant:false kv-transaction-partly-applied
	if _, err := v.checkOps(r, path); err != nil {
		return nil, err
	}
	response, _ := v.applyOps(r, path)
	if v.meter.err != ErrNotSmall { // or the next attempt would be counted again
		v.s.counters.ranges.Add(v.ranges)
		if v.ops > 1 {
			v.s.counters.txns.Add(1)
		}
	}
	response.Revision = v.current
	return response, nil
}

// branch returns the operations that run for this outcome of the compares.
func (r *TxnRequest) branch(succeeded bool) []Op {
	if succeeded {
		return r.Success
	}
	return r.Failure
}

// comparePath appends the outcome of the transaction's compares to path, and then the outcomes of the nested
// transactions that will run, in their order.
func (v *view) comparePath(r *TxnRequest, path []bool) []bool {
	succeeded := true
	for i := range r.Compare {
		if v.abandoned() || !v.evalCompare(&r.Compare[i]) {
			succeeded = false
			break
		}
	}
	path = append(path, succeeded)
	ops := r.branch(succeeded)
	for i := range ops {
		if ops[i].Txn != nil {
			path = v.comparePath(ops[i].Txn, path)
		}
	}
	return path
}

// evalCompare reports whether every key in the range of the compare satisfies it. If the range has no key, a compare of
// the value fails, and other compares compare with zero.
func (v *view) evalCompare(c *Compare) bool {
	if len(c.RangeEnd) > 0 {
		return v.evalRangeCompare(c)
	}
	if ver := v.at(c.Key, v.current, c.Target == CompareValue); !ver.tombstone() {
		return c.satisfiedBy(&ver)
	}
	return c.satisfiedByNone()
}

func (v *view) evalRangeCompare(c *Compare) bool {
	none, all := true, true
	v.scan(c.Key, c.RangeEnd, v.current, c.Target == CompareValue, func(_ string, ver *version) bool {
		none = false
		all = c.satisfiedBy(ver)
		return all
	})
	return all && (!none || c.satisfiedByNone())
}

func (c *Compare) satisfiedByNone() bool {
	return c.Target != CompareValue && c.satisfiedBy(&version{})
}

func (c *Compare) satisfiedBy(v *version) bool {
	var order int
	switch c.Target {
	case CompareVersion:
		order = cmp.Compare(v.number, c.Number)
	case CompareCreate:
		order = cmp.Compare(v.create, c.Number)
	case CompareMod:
		order = cmp.Compare(v.mod, c.Number)
	case CompareLease:
		order = cmp.Compare(v.lease, c.Number)
	default:
		order = bytes.Compare(v.value, c.Value)
	}
	switch c.Result {
	case CompareEqual:
		return order == 0
	case CompareNotEqual:
		return order != 0
	case CompareGreater:
		return order > 0
	default:
		return order < 0
	}
}

// checkOps checks the operations that the path runs against the state before the transaction. It returns the rest
// of the path.
func (v *view) checkOps(r *TxnRequest, path []bool) (rest []bool, err error) {
	ops, rest := r.branch(path[0]), path[1:]
	for i := range ops {
		switch {
		case ops[i].Range != nil:
			err = v.checkRevision(ops[i].Range)
		case ops[i].Put != nil:
			err = v.checkPut(ops[i].Put)
		case ops[i].Txn != nil:
			rest, err = v.checkOps(ops[i].Txn, rest)
		}
		if err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// applyOps runs the operations of the path in order. Each sees what those before it did. It returns the rest of the
// path. The response of a transaction has no revision here, because only the outermost one gets one.
func (v *view) applyOps(r *TxnRequest, path []bool) (response *TxnResponse, rest []bool) {
	ops, rest := r.branch(path[0]), path[1:]
	response = &TxnResponse{Succeeded: path[0]}
	if len(ops) > 0 && v.meter.hold(int64(len(ops))*opBytes) {
		response.Responses = make([]OpResponse, len(ops))
	}
	for i := 0; i < len(ops) && !v.abandoned(); i++ {
		var result OpResponse
		switch {
		case ops[i].Range != nil && !v.meter.building():
			v.ops++
		case ops[i].Range != nil:
			found := v.rangeInTxn(ops[i].Range)
			result.Range = &found
		case ops[i].Put != nil:
			result.Put = v.put(ops[i].Put)
		case ops[i].DeleteRange != nil:
			result.DeleteRange = v.deleteRange(ops[i].DeleteRange)
		default:
			result.Txn, rest = v.applyOps(ops[i].Txn, rest)
		}
		if v.meter.building() {
			response.Responses[i] = result
		}
	}
	return response, rest
}
