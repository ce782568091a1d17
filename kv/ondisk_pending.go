package kv

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/tidwall/btree"

	"github.com/balsa-raft/balsa"
)

// pending is what commands have changed since the last commit. The changes themselves are in recent.
type pending struct {
	state     DiskState // its index is that of the last command, and the rest is of the last commit
	from, end moment    // of the changes
	changes   int
	bytes     int   // about how much memory they take
	any       bool  // a command was applied, though it may have changed nothing
	notes     notes // which have changed

	// keys has the keys of the changes before keysEnd. Few batches need them, so they are gathered only then.
	keys    *btree.Set[string]
	keysEnd moment
}

// reset starts the next batch, whose changes come at or after a moment.
func (p *pending) reset(from moment) {
	*p = pending{state: p.state, from: from, end: from, keysEnd: from}
}

// pendingChanges yields the pending changes in [from, end).
func (d *onDisk) pendingChanges(from, end moment) iter.Seq[*keyChange] {
	return func(yield func(*keyChange) bool) {
		blocks, _ := d.recent.changes(nil, from, end)
		for _, block := range blocks {
			for i := range block {
				if !yield(&block[i]) {
					return
				}
			}
		}
	}
}

// pendingKeys returns the keys that have pending changes.
func (d *onDisk) pendingKeys() *btree.Set[string] {
	if d.keys == nil {
		d.keys = &btree.Set[string]{}
	}
	for c := range d.pendingChanges(d.keysEnd, d.end) {
		d.keys.Insert(c.key)
	}
	d.keysEnd = d.end
	return d.keys
}

// follows checks that an entry comes after all that are part of the state.
func (d *onDisk) follows(index balsa.Index) error {
	if last := d.state.Index; index > 0 && uint64(index) <= last {
		return fmt.Errorf("kv: entry %d is already applied: the applied index is %d", index, last)
	}
	return nil
}

// pendingBytesMax is how much commands may change before that is committed. The size of a batch says nothing about it:
// a put of a few bytes can keep a value of a megabyte, which is written again.
const pendingBytesMax = 8 << 20

// beginOnDisk prepares for a command. The disk keeps an error, and the command fails with it.
func (s *Store) beginOnDisk(c *Command) {
	d := s.disk
	//mutant:false kv-partial-command-survives-a-crash
	if d.unfinished {
		s.mu.Unlock()
		_ = d.undoUnfinished()
		s.mu.Lock()
	}
	if c.readsRanges() || d.bytes >= pendingBytesMax || d.inParts {
		_ = s.commit()
	}
	d.any = true
	d.notes.changedBy(c)
	d.shown.current = d.shown.current && !c.changesTables()
	d.start = commandStart{keys: s.keys.present, bytes: s.bytes, auth: s.auth, pending: d.bytes}
}

// took notes that an entry was applied. It fails if the disk has failed: then the response means nothing.
func (d *onDisk) took(index balsa.Index, term balsa.Term) error {
	d.state.Index, d.state.Term = uint64(index), uint64(term)
	return d.failed()
}

// latestOf is view.latest. The result is valid until the next call.
func (d *onDisk) latestOf(v *view, key string, value bool) *chain {
	d.latest = chain{key: key, latest: d.find(v, key, v.s.current+1, value)}
	return &d.latest
}

// record adds a version of a key whose latest version is known. It may commit all that is pending, so it is not called
// while a reader is in use.
func (d *onDisk) record(v *view, c *chain, next version) {
	if next.lease != c.latest.lease {
		v.s.leases.moved(c.latest.lease, next.mod)
		v.s.leases.moved(next.lease, next.mod)
	}
	change := keyChange{key: c.key, now: next, before: c.latest}
	d.recent.add(&change)
	stored := next.stored()
	v.s.bytes += stored.Bytes(len(c.key))
	d.end, d.changes, d.bytes = next.moment().next(), d.changes+1, d.bytes+change.bytes()
	if d.bytes-d.start.pending >= d.partBytes {
		v.err = cmp.Or(v.err, v.s.commitPart())
	}
}

// scanBytesMax is how many bytes of keys and values a command copies from the disk at a time, and one key more.
const scanBytesMax = 1 << 20

// scanApplied is scan for the command being applied. It sees what is pending, which may change while visit runs.
func (d *onDisk) scanApplied(v *view, from, end string, revision int64, values bool,
	visit func(*chain, *version) bool) {
	for more := true; more && v.err == nil; {
		more = false
		next, changed := end, d.pendingKeys()
		var part []*chain
		d.read(v, revision, func(r DiskReader) error {
			bytes := 0
			return r.Scan(from, end, revision, values, func(key []byte, found *Stored) bool {
				if len(part) == scanChunk || bytes >= scanBytesMax {
					next, more = string(key), true
					return false
				}
				if !changed.Contains(string(key)) {
					part = append(part, &chain{key: string(key), latest: versionOf(found, values)})
					bytes += len(key) + len(found.Value)
				}
				return true
			})
		})
		changed.Ascend(from, func(key string) bool {
			if next != "" && key >= next {
				return false
			}
			part = append(part, &chain{key: key})
			return true
		})
		slices.SortFunc(part, func(a, b *chain) int { return cmp.Compare(a.key, b.key) })
		for _, c := range part {
			if v.err != nil || !d.visitApplied(v, c, revision, values, visit) {
				return
			}
		}
		from = next
	}
}

// visitApplied calls visit with a key if it exists at the revision. A key with pending changes comes without a version.
func (d *onDisk) visitApplied(v *view, c *chain, revision int64, values bool, visit func(*chain, *version) bool) bool {
	if c.latest.mod == 0 {
		c.latest = d.find(v, c.key, revision, values)
	}
	return c.latest.tombstone() || visit(c, &c.latest)
}

// attached is view.attached. Before it, everything was committed.
func (d *onDisk) attached(v *view, lease int64, visit func(*chain)) {
	for from, more := "", true; more && v.err == nil; {
		var keys []string
		more = false
		d.read(v, v.current, func(r DiskReader) error {
			bytes := 0
			return r.Leased(lease, from, func(key []byte) bool {
				if len(keys) == scanChunk || bytes >= scanBytesMax {
					from, more = string(key), true
					return false
				}
				keys, bytes = append(keys, string(key)), bytes+len(key)
				return true
			})
		})
		for _, key := range keys {
			visit(d.latestOf(v, key, false))
		}
	}
}

// commit adds what the commands have changed to the backlog, and shows it to readers. The caller holds the lock.
func (s *Store) commit() error {
	d := s.disk
	if err := d.failed(); err != nil || !d.any {
		return err
	}
	// A trim must not reach the disk before its compaction does. The first batch shows whether the disk takes writes.
	//mutant:false 1 kv-trim-before-compaction-is-written
	now := s.compacted != d.state.Compacted || d.backlog.writes.Load() == 0
	on := &d.state
	on.Current, on.Compacted, on.Keys, on.Bytes = s.current, s.compacted, int64(s.keys.present), s.bytes
	d.notes.auth = s.shownAuth.Load()
	notes := s.write(d.notes)
	if d.inParts {
		notes, d.inParts = append(notes, DiskNote{Name: noteUnfinished}), false
	}
	if err := s.commitPending(notes, now); err != nil {
		return err
	}
	s.show()
	s.glance.take(&s.state)
	if d.backlog.bulkBytes > 0 && d.recent.beginRebuild(on.Keys) {
		d.inBackground(d.rebuildFilter)
	}
	return nil
}

// commitPending adds what is pending to the backlog. It writes that now if it is asked to, or if too much waits. The
// caller holds the lock, which is released meanwhile.
func (s *Store) commitPending(notes []DiskNote, now bool) error {
	d, b := s.disk, &s.disk.backlog
	bytes := d.bytes + notesBytes(notes)
	if err := s.awaitRoom(bytes); err != nil {
		return err
	}
	bytes = b.add(d.state, d.end, notes, bytes)
	d.debt.wrote(d.changes)
	d.pending.reset(d.end)
	switch {
	case now || bytes >= backlogBulks*b.bulkBytes || bytes >= b.bulkBytes && !b.background:
		s.mu.Unlock()
		defer s.mu.Lock()
		return cmp.Or(d.endReader(), d.writeBacklog())
	case bytes >= b.bulkBytes && b.start():
		d.inBackground(func() { _ = d.writeBacklog() }) // the error is kept
	}
	return d.endReader()
}

func (d *onDisk) endReader() error {
	if err := d.reader.end(); err != nil {
		return d.failRead(err)
	}
	return nil
}

// readsRanges reports whether the command needs more of the state than single keys. What comes before it is committed
// then: so little is pending while it searches for keys, and nothing while it searches for those of a lease.
func (c *Command) readsRanges() bool {
	return c.LeaseRevoke != nil || c.DeleteRange != nil && len(c.DeleteRange.RangeEnd) > 0 || c.Txn.readsRanges()
}

func (r *TxnRequest) readsRanges() bool {
	if r == nil {
		return false
	}
	if slices.ContainsFunc(r.Compare, func(c Compare) bool { return len(c.RangeEnd) > 0 }) {
		return true
	}
	reads := func(o Op) bool {
		return o.Range != nil && len(o.Range.RangeEnd) > 0 ||
			o.DeleteRange != nil && len(o.DeleteRange.RangeEnd) > 0 || o.Txn.readsRanges()
	}
	return slices.ContainsFunc(r.Success, reads) || slices.ContainsFunc(r.Failure, reads)
}
