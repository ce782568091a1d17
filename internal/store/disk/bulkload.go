package disk

import (
	"cmp"
	"encoding/binary"

	"github.com/balsa-raft/balsa/internal/store/extsort"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// bulkLoader fills an empty store with the records that Commit would write, but in Pebble's key order: first the
// versions, then all other records, which it sorts meanwhile. The flushed tables then do not overlap, and need no
// compaction.
type bulkLoader struct {
	s *store
	writer
	events, others *extsort.Sorter // separate, because keys with a long common prefix sort faster

	last    kv.DiskChange // the last version, which may be the newest of its key
	counts  counts        // only for counts.target
	block   block
	lastKey string // the last key of block
}

// SortDir implements kv.Disk.
func (s *store) SortDir() string { return s.dataDir.SortDir }

// AddSorted implements kv.Disk.
func (s *store) AddSorted(c kv.DiskChange) error {
	if s.bulk == nil {
		if err := s.acquire(); err != nil { // keeps Pebble open for the batch, until closeBulk
			return err
		}
		runBytes := int(s.dataDir.MemtableBytes / 4)
		s.bulk = &bulkLoader{
			s: s, events: extsort.New(s.SortDir(), runBytes), others: extsort.New(s.SortDir(), runBytes),
			counts: counts{targetMin: s.dataDir.blockKeys},
		}
	}
	l := s.bulk
	if c.Key != l.last.Key {
		l.finishKey()
	}
	l.last = c
	l.key, l.val = appendEvent(l.key[:0], position{c.Now.ModRevision, c.Now.Sub}), appendChange(l.val[:0], &c)
	l.setErr(l.events.Add(l.key, l.val))
	l.key = appendVersion(l.key[:0], c.Key, &c.Now)
	return l.put(l.key, c.Now.Value)
}

// EndSorted implements kv.Disk.
func (s *store) EndSorted(check func(revision int64, sub int32) error) error {
	l := s.bulk
	if l == nil {
		return nil
	}
	defer s.closeBulk()
	l.finishKey()
	l.finishBlock()
	newest := int64(0)
	l.setErr(l.events.Merge(func(key, value []byte) error {
		m, err := parseEvent(key)
		newest = m.mod
		return cmp.Or(err, check(m.mod, m.sub), l.put(key, value))
	}))
	l.commit()
	l.setErr(l.others.Merge(l.put))
	if l.commit(); l.err != nil {
		return l.err
	}
	err := s.readCounts()
	s.counts.startAt(newest)
	return wrap(err)
}

func (s *store) closeBulk() {
	if l := s.bulk; l != nil {
		l.events.Close()
		l.others.Close()
		s.bulk = nil
		s.release()
	}
}

// finishKey counts the last key and attaches it to its lease, unless it is deleted.
func (l *bulkLoader) finishKey() {
	key, newest := l.last.Key, &l.last.Now
	if newest.Version.Version == 0 {
		return
	}
	if newest.Lease != 0 {
		l.key = appendLeased(l.key[:0], newest.Lease, key)
		l.setErr(l.others.Add(l.key, nil))
	}
	if l.block.keys >= l.counts.target() {
		l.finishBlock()
		l.block = block{first: between([]byte(l.lastKey), []byte(key))}
	}
	l.block.keys++
	l.counts.keys++
	l.lastKey = key
}

func (l *bulkLoader) finishBlock() {
	l.setErr(l.others.Add(appendBlock(nil, l.block.first), binary.AppendUvarint(nil, uint64(l.block.keys))))
}

// put adds a record to the batch. Pebble flushes a batch larger than half a memtable directly, bypassing the memtable.
func (l *bulkLoader) put(key, value []byte) error {
	bytes := l.s.dataDir.MemtableBytes * 3 / 4
	if l.b != nil && l.bytes()+int64(len(key)+len(value)) > bytes {
		l.commit()
	}
	if l.b == nil {
		l.b = l.s.db.NewBatchWithSize(int(bytes))
	}
	l.setErr(l.b.Set(key, value, nil))
	return l.err
}

func (l *bulkLoader) commit() {
	if l.b != nil {
		l.s.awaitCapacity(l.bytes())
		l.setErr(l.s.stopped())
		l.setErr(l.s.commit(&l.writer))
		l.b.Close()
		l.b = nil
	}
}
