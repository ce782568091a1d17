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
	lookAheadMax   = 4096 // operations, and keys: decoded, an operation can take forty times its bytes in the log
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
		ops := 0
		for e := range batch {
			d.next, ops = append(d.next, e), ops+max(1, e.Command.Txn.ops())
			if ops < lookAheadMax {
				continue
			}
			if ops = 0; !execute() {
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
	held := 0 // copies of values from the cache
	for _, key := range keys {
		if d.changed.find(key) == nil && held < pendingBytesMax {
			c := d.find(&v, key, s.current, false)
			if d.ahead[string(key)] = c; c != nil {
				held += len(c.latest.value)
			}
		}
	}
}

// ops counts the compares and operations of a transaction, which may be nil, and of those nested in it.
func (r *TxnRequest) ops() int {
	if r == nil {
		return 0
	}
	n := len(r.Compare)
	for _, branch := range [...][]Op{r.Success, r.Failure} {
		for i := range branch {
			n += 1 + branch[i].Txn.ops()
		}
	}
	return n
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
