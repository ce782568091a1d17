package disk

import (
	"errors"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/base/parallel"
	"github.com/balsa-raft/balsa/internal/store/keyorder"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// The values of adjacent keys, or of consecutive changes, are scattered over the files. In a store that is larger than
// memory, each costs a disk read. So a scan that misses the page cache reads its next values in parallel. One that does
// not miss it reads them one by one, which takes less CPU.

// A scan reads this much ahead. Its visitor may stop at any key, and waste the rest.
const aheadBlocksMax, aheadBytesMax, aheadKeysMax = parallel.Reads, 512 << 10, 1024

// valueScan adds the values to a scan of keys.
type valueScan struct {
	r      *reader
	visit  visitor
	misses missDetector
	ahead  *lookahead // nil while values are read one by one
	err    error
}

// lookahead is the keys that a scan has found and not visited.
type lookahead struct {
	keys   []aheadKey
	blocks [][]aheadValue // the values to read, by block
	bytes  []byte         // of the keys and values
}

type aheadKey struct {
	version kv.Stored
	length  int
}

type aheadValue struct {
	keyorder.Handle
	offset, length int // in lookahead.bytes
}

var lookaheads = sync.Pool{New: func() any { return new(lookahead) }}

// scanValues is Scan with values.
func (r *reader) scanValues(keys span, revision int64, visit visitor) error {
	s := valueScan{r: r, visit: visit, misses: r.s.newMissDetector()}
	if err := r.scanKeys(keys, revision, s.next); err != nil {
		return err
	}
	if s.err == nil && s.ahead != nil {
		//mutant:skip disk-scan-drops-its-last-keys
		s.flush()
	}
	return s.err
}

// next takes the key at the reader's position, and reports whether to continue.
func (s *valueScan) next(key []byte, v *kv.Stored) bool {
	if s.ahead == nil {
		if s.err = s.r.value(s.r.it); s.err != nil || !s.visit(key, v) {
			return false
		}
		s.adapt(1)
		return true
	}
	var h keyorder.Handle
	if h, s.err = s.r.Locate(); s.err != nil {
		return false
	}
	s.ahead.add(key, v, h)
	return !s.ahead.isFull() || s.flush()
}

// adapt decides how to continue after n values.
func (s *valueScan) adapt(n int) {
	if s.misses.update(n) {
		s.ahead = lookaheads.Get().(*lookahead)
	}
}

// flush reads the values of the lookahead, visits its keys, and reports whether to continue.
func (s *valueScan) flush() bool {
	a := s.ahead
	s.ahead = nil
	defer a.recycle()
	s.err = parallel.Each(a.blocks, func(blocks [][]aheadValue) error { return s.r.fetchInto(a.bytes, blocks) })
	rest := a.bytes
	for i := range a.keys {
		k := &a.keys[i]
		key, end := rest[:k.length:k.length], k.length+k.version.Length
		k.version.Value, rest = rest[k.length:end:end], rest[end:]
		if s.err != nil || !s.visit(key, &k.version) {
			return false
		}
	}
	s.adapt(len(a.blocks))
	return true
}

// add adds a key. v has its value if the handle is zero.
func (a *lookahead) add(key []byte, v *kv.Stored, h keyorder.Handle) {
	a.keys, a.bytes = append(a.keys, aheadKey{*v, len(key)}), append(a.bytes, key...)
	if h == (keyorder.Handle{}) {
		a.bytes = append(a.bytes, v.Value...)
		return
	}
	i := slices.IndexFunc(a.blocks, func(b []aheadValue) bool { return b[0].File == h.File && b[0].Block == h.Block })
	if i < 0 {
		i, a.blocks = len(a.blocks), append(a.blocks, nil)
	}
	a.blocks[i] = append(a.blocks[i], aheadValue{h, len(a.bytes), v.Length})
	a.bytes = slices.Grow(a.bytes, v.Length)[:len(a.bytes)+v.Length]
}

func (a *lookahead) isFull() bool {
	return len(a.blocks) == aheadBlocksMax || len(a.bytes) >= aheadBytesMax || len(a.keys) == aheadKeysMax
}

func (a *lookahead) recycle() {
	clear(a.keys) // their values may point into Pebble's memory
	a.keys, a.blocks, a.bytes = a.keys[:0], a.blocks[:0], a.bytes[:0]
	lookaheads.Put(a)
}

// fetchInto copies values into b. Unlike the reader's other methods, it may be called concurrently.
func (r *reader) fetchInto(b []byte, blocks [][]aheadValue) error {
	own := r.uncached.sibling()
	for _, v := range slices.Concat(blocks...) {
		value, err := own.fetch(v.Handle, v.length)
		if err != nil {
			return errors.Join(err, own.close())
		}
		copy(b[v.offset:], value)
	}
	return wrap(own.close())
}

// parallelValueBytesMax bounds the memory of readChunkInParallel, which leaves longer values for visitChunk.
const parallelValueBytesMax = changesBytesMax / parallel.Reads / 2

var errLongValue = errors.New("the value is too long to be read ahead")

// readChunkInParallel is readChunk for changes whose values are not deferred.
func (r *reader) readChunkInParallel(p *changeChunk) error {
	p.sortUnread()
	var cloning sync.Mutex
	return parallel.Each(p.order, func(part []int) error {
		cloning.Lock()
		it, err := r.it.Clone(pebble.CloneOptions{})
		cloning.Unlock()
		if err != nil {
			return err
		}
		own := reader{s: r.s, it: it, valueBytesMax: parallelValueBytesMax}
		return errors.Join(own.readPart(p, part), own.uncached.close(), r.s.closeCounted(it))
	})
}

func (r *reader) readPart(p *changeChunk, part []int) error {
	var values changeChunk
	for _, i := range part {
		if len(values.bytes) > parallelValueBytesMax {
			return nil
		}
		c := &p.changes[i]
		if err := r.readAhead(c, &values); errors.Is(err, errLongValue) {
			//mutant:skip disk-event-lacks-its-long-value
			c.done = false
		} else if err != nil {
			return err
		}
	}
	return nil
}
