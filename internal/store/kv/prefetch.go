package kv

import (
	"iter"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/parallel"
)

// Commands are applied one at a time, and each looks up its keys. With a disk read of 1 ms for each, a member would
// apply only a thousand per second. So while reads miss the page cache, the keys of the next commands are read into the
// key cache in parallel.

// prefetchCommands and prefetchKeysMax bound how far Apply looks ahead.
const prefetchCommands, prefetchKeysMax = 64, 1024

type commandEntry = balsa.Entry[Command, Response]

// takeMisses reports whether the disk has missed the page cache since the last call.
func (d *backend) takeMisses() bool {
	before := d.misses
	d.misses = d.disk.CacheMisses()
	return d.misses != before
}

// prefetching yields the entries of a batch, after their keys are read. The caller holds the lock.
func (s *Store) prefetching(batch iter.Seq[commandEntry]) iter.Seq[commandEntry] {
	return func(yield func(commandEntry) bool) {
		var ahead []commandEntry
		flush := func() bool {
			s.prefetch(ahead)
			for _, e := range ahead {
				if !yield(e) {
					return false
				}
			}
			ahead = ahead[:0]
			return true
		}
		for e := range batch {
			if ahead = append(ahead, e); len(ahead) == prefetchCommands && !flush() {
				return
			}
		}
		flush()
	}
}

// prefetch reads the uncached keys of some entries. The caller holds the lock, which is released meanwhile.
func (s *Store) prefetch(entries []commandEntry) {
	p := prefetchPlan{recent: s.backend.recent}
	for i := range entries {
		c := &entries[i].Command
		_, p.isAwaited = entries[i].Awaited()
		p.addOp(Op{Put: c.Put, DeleteRange: c.DeleteRange, Txn: c.Txn})
	}
	if len(p.lookups) < 2 {
		return
	}
	s.mu.Unlock()
	defer s.mu.Lock()
	_ = parallel.Each(p.lookups, func(part []keyLookup) error { // the store records the error
		v := s.begin()
		defer v.end()
		for _, l := range part {
			v.at(l.key, v.current, l.value)
		}
		return v.err
	})
}

// prefetchPlan collects the lookups of single keys that the cache cannot serve.
type prefetchPlan struct {
	recent    *recent
	isAwaited bool // the current command's response is needed
	lookups   []keyLookup
}

type keyLookup struct {
	key   []byte
	value bool
}

// addOp assumes that the compares of a transaction succeed.
func (p *prefetchPlan) addOp(o Op) {
	switch {
	case o.Put != nil:
		p.add(o.Put.Key, nil, o.Put.IgnoreValue || o.Put.PrevKV && p.isAwaited)
	case o.DeleteRange != nil:
		p.add(o.DeleteRange.Key, o.DeleteRange.RangeEnd, o.DeleteRange.PrevKV && p.isAwaited)
	case o.Range != nil && p.isAwaited:
		p.add(o.Range.Key, o.Range.RangeEnd, !o.Range.KeysOnly && !o.Range.CountOnly)
	case o.Txn != nil:
		for _, c := range o.Txn.Compare {
			p.add(c.Key, c.RangeEnd, c.Target == CompareValue)
		}
		for _, op := range o.Txn.Success {
			p.addOp(op)
		}
	}
}

func (p *prefetchPlan) add(key, rangeEnd []byte, value bool) {
	n := len(p.lookups)
	if len(key) == 0 || len(rangeEnd) > 0 || n == prefetchKeysMax {
		return
	}
	if n > 0 && string(p.lookups[n-1].key) == string(key) { // a compare-and-swap
		p.lookups[n-1].value = p.lookups[n-1].value || value
		return
	}
	if ver, known := p.recent.find(string(key), numberMax, value); !known || value && ver.unloaded > 0 {
		p.lookups = append(p.lookups, keyLookup{key, value})
	}
}
