package kv

import (
	"cmp"
	"context"
	"math"
	"math/bits"

	"github.com/tidwall/btree"
)

// Measure is a dry run of an operation, for a server that reserves memory before it reads or proposes. It returns upper
// bounds on the size of the response in the current state: in memory, and encoded. It reads no values, and no keys if
// the operation returns none. For a transaction it measures the larger branch, because the compares may have another
// outcome by the time it is applied. It stops when the sum exceeds bytesMax, or when ctx is done.
func (s *Store) Measure(ctx context.Context, op Op, bytesMax int64) (built, encoded int64) {
	if op.Range == nil && op.Txn == nil && (op.Put == nil || !op.Put.PrevKV) &&
		(op.DeleteRange == nil || !op.DeleteRange.PrevKV) {
		return 0, 0 // avoids an allocation
	}
	m := dryRun{ctx: ctx, s: s, bytesMax: bytesMax}
	m.op(&op)
	if m.view.s != nil {
		m.view.closeReader()
		m.view.end()
	}
	return m.built, m.encoded
}

// encodedKeyBytes is the maximum protocol buffer overhead of a key or an operation.
const encodedKeyBytes = 64

// EncodedBytes returns an upper bound on the encoded size of the response to a read-only transaction, as Measure does.
func (r *TxnResponse) EncodedBytes() (n int64) {
	for _, op := range r.Responses {
		n += encodedKeyBytes
		for i := range op.Range.KVs {
			n += int64(encodedKeyBytes + len(op.Range.KVs[i].Key) + len(op.Range.KVs[i].Value))
		}
	}
	return n
}

// dryRun computes the size of a response without building it.
type dryRun struct {
	ctx      context.Context
	s        *Store
	view     view // opened by the first read, so that a plain write takes no lock
	bytesMax int64
	responseSize
	sizes *sizeHistogram // reused by each scan, because it has more than 1 KB

	// Later reads of a transaction return the values that it has put.
	puts  []*PutRequest
	byKey btree.Map[string, int] // length of the longest value per key, for puts that sortPuts has moved here
}

type responseSize struct{ built, encoded int64 }

func (m *dryRun) over() bool { return m.built+m.encoded > m.bytesMax }

func (m *dryRun) op(o *Op) {
	switch {
	case o.Range != nil:
		m.rangeKeys(o.Range)
	case o.Put != nil && o.Put.PrevKV:
		m.rangeKeys(&RangeRequest{Key: o.Put.Key})
	case o.DeleteRange != nil && o.DeleteRange.PrevKV:
		m.rangeKeys(&RangeRequest{Key: o.DeleteRange.Key, RangeEnd: o.DeleteRange.RangeEnd})
	case o.Txn != nil:
		before := m.responseSize
		m.ops(o.Txn.Success)
		success := m.responseSize
		m.responseSize = before
		m.ops(o.Txn.Failure)
		m.responseSize = responseSize{max(success.built, m.built), max(success.encoded, m.encoded)}
	}
}

func (m *dryRun) ops(ops []Op) {
	for i := 0; i < len(ops) && !m.over(); i++ {
		m.built, m.encoded = m.built+opBytes, m.encoded+encodedKeyBytes
		if m.op(&ops[i]); ops[i].Put != nil {
			m.puts = append(m.puts, ops[i].Put)
		}
	}
}

// rangeKeys mirrors view.collect.
func (m *dryRun) rangeKeys(r *RangeRequest) {
	if r.CountOnly || m.ctx.Err() != nil {
		return
	}
	v := &m.view
	if v.s == nil {
		*v = m.s.begin()
		v.meter.ctx = m.ctx
		v.shareReader()
	} else {
		v.pause()
	}
	switch {
	case v.checkRevision(r) != nil: // the operation itself fails
	case len(r.RangeEnd) > 0:
		sizes := m.scan(*r)
		m.add(r, sizes.top(r.kvsToHold()), sizes.top(cmp.Or(max(r.Limit, 0), math.MaxInt64)))
	default:
		one := keySizes{n: 1, keys: int64(len(r.Key))}
		ver := v.at(r.Key, v.revisionOf(r), false)
		one.values = int64(max(ver.length(), m.longestPut(r.Key)))
		m.add(r, one, one)
	}
}

// add accounts for a range read: the keys that it holds in memory at once, and those that it returns.
func (m *dryRun) add(r *RangeRequest, held, returned keySizes) {
	if m.built += held.n*keyValueBytes + held.keys; r.readsValues() {
		m.built += held.values
	}
	if m.encoded += returned.n*encodedKeyBytes + returned.keys; !r.KeysOnly {
		m.encoded += returned.values
	}
}

// scan returns the sizes of the keys that a range collects, and of those that the transaction has put into it.
func (m *dryRun) scan(r RangeRequest) *sizeHistogram {
	if m.sizes == nil {
		m.sizes = new(sizeHistogram)
	}
	sizes := m.sizes
	*sizes = sizeHistogram{}
	held, left := r.kvsToHold(), r.kvsToCollect()
	add := func(key, value int) bool {
		if !r.readsValues() {
			value = 0
		}
		sizes.add(key, value)
		left--
		// Beyond held keys, each new key evicts another, so the sum overestimates the memory needed.
		return left > 0 && (sizes.n > held || sizes.bytes+sizes.n*keyValueBytes <= m.bytesMax-m.built-m.encoded)
	}
	m.view.scanStored(r.Key, r.RangeEnd, m.view.revisionOf(&r), false, func(key []byte, s *Stored) bool {
		return !r.Accepts(&s.Version) || add(len(key), s.Length)
	})
	if end, ok := endOf(r.Key, r.RangeEnd); ok {
		left = r.kvsToCollect()
		m.sortPuts()
		m.byKey.Ascend(string(r.Key), func(key string, value int) bool {
			return (end == "" || key < end) && add(len(key), value)
		})
	}
	return sizes
}

// linearPutsMax is the most puts that are searched linearly, which does not allocate.
const linearPutsMax = 8

// longestPut returns the length of the longest value that the transaction has put under a key.
func (m *dryRun) longestPut(key []byte) (longest int) {
	if len(m.puts) > linearPutsMax {
		m.sortPuts()
	}
	longest, _ = m.byKey.Get(string(key))
	for _, p := range m.puts {
		if string(p.Key) == string(key) {
			longest = max(longest, len(p.Value))
		}
	}
	return longest
}

// sortPuts moves puts into byKey.
func (m *dryRun) sortPuts() {
	for _, p := range m.puts {
		longest, _ := m.byKey.Get(string(p.Key))
		m.byKey.Set(string(p.Key), max(longest, len(p.Value)))
	}
	m.puts = m.puts[:0]
}

// keySizes is a number of keys, and the bytes of their keys and of their values.
type keySizes struct{ n, keys, values int64 }

// sizeHistogram counts key-value sizes by powers of two. It gives an upper bound on the size of the n largest.
type sizeHistogram struct {
	n, bytes int64
	classes  [33]sizeClass
}

type sizeClass struct {
	keySizes
	keyMax, valueMax int64
}

func (l *sizeHistogram) add(key, value int) {
	c := &l.classes[bits.Len32(uint32(min(key+value, math.MaxInt32)))]
	c.n, c.keys, c.values = c.n+1, c.keys+int64(key), c.values+int64(value)
	c.keyMax, c.valueMax = max(c.keyMax, int64(key)), max(c.valueMax, int64(value))
	l.n, l.bytes = l.n+1, l.bytes+int64(key+value)
}

// top returns the number of keys, up to limit, and an upper bound on the size of that many of the largest.
func (l *sizeHistogram) top(limit int64) (t keySizes) {
	for i := len(l.classes) - 1; i >= 0 && t.n < limit; i-- {
		c := &l.classes[i]
		n := min(c.n, limit-t.n)
		t = keySizes{t.n + n, t.keys + min(c.keys, n*c.keyMax), t.values + min(c.values, n*c.valueMax)}
	}
	return t
}
