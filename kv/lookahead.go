package kv

import (
	"bytes"
	"iter"
	"slices"

	"github.com/balsa-raft/balsa"
)

// A put has to know the version before it. On a disk that is most of its work, and half as much if thousands of keys
// are looked up in their order. A member that catches up has such batches. So the keys of many commands are looked up
// before the first is executed. That is not worth it while the cache has all keys.
const (
	lookAheadMax   = 4096 // commands, and keys
	lookAheadLeast = 4    // commands
)

type logEntry = balsa.Entry[Command, Response]

// lookingAhead returns the batch, and looks ahead while it is walked over. The caller holds the lock.
func (s *Store) lookingAhead(batch iter.Seq[logEntry]) iter.Seq[logEntry] {
	return func(yield func(logEntry) bool) {
		d := s.disk
		execute := func() (goOn bool) {
			s.lookAhead(d.next)
			goOn = true
			for i := 0; goOn && i < len(d.next); i++ {
				goOn = yield(d.next[i])
			}
			clear(d.next)
			d.next = d.next[:0]
			return goOn
		}
		for e := range batch {
			if d.next = append(d.next, e); len(d.next) == lookAheadMax && !execute() {
				return
			}
		}
		execute()
	}
}

// lookAhead finds the latest versions that were committed of the keys that the commands may put. The disk keeps an
// error, and the first command fails with it.
func (s *Store) lookAhead(next []logEntry) {
	if len(next) < lookAheadLeast || s.disk.cached {
		return
	}
	keys := make([][]byte, 0, len(next))
	for i := 0; i < len(next) && len(keys) < lookAheadMax; i++ {
		keys = next[i].Command.appendPutKeys(keys)
	}
	slices.SortFunc(keys, bytes.Compare)
	d := s.disk
	v := view{s: s, disk: d, revisions: revisions{s.current, s.compacted}, applying: true}
	d.ahead = make(map[string]*chain, len(keys))
	for _, key := range keys {
		if d.changed.find(key) == nil {
			d.ahead[string(key)] = d.find(&v, key, s.current, false)
		}
	}
}

// appendPutKeys appends the keys that the command most likely puts, without the value before.
func (c *Command) appendPutKeys(keys [][]byte) [][]byte {
	add := func(r *PutRequest) {
		if r != nil && !r.PrevKV && !r.IgnoreValue {
			keys = append(keys, r.Key)
		}
	}
	if add(c.Put); c.Txn != nil {
		for i := range c.Txn.Success {
			add(c.Txn.Success[i].Put)
		}
	}
	return keys
}
