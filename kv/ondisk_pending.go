package kv

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa"
)

// pending is what commands have changed since the last commit to the disk.
//
// A chain in changed has the versions that they have made of a key, and the one before these.
type pending struct {
	changed changedKeys
	batch   DiskBatch
	made    []tailEvent
	bytes   int        // about how much memory the changes take
	any     bool       // a command was applied, though it may have changed nothing
	notes   notes      // which have changed
	reader  keptReader // of what was committed last

	ahead map[string]*chain // the last committed version of some keys, or nil: see ondisk_lookahead.go
}

// changesReusedMax is how many changes a batch may have for the next one to take over its memory.
const changesReusedMax = 1024

// reset begins the next batch.
func (p *pending) reset() {
	if len(p.made) > changesReusedMax {
		*p = pending{batch: DiskBatch{State: p.batch.State}}
	}
	clear(p.made)
	clear(p.batch.Changes)
	*p = pending{
		made:    p.made[:0],
		changed: p.changed.emptied(),
		batch:   DiskBatch{Changes: p.batch.Changes[:0], State: p.batch.State},
		notes:   notes{leases: map[uint64]struct{}{}},
	}
}

// follows checks that an entry comes after all that are part of the state.
func (d *onDisk) follows(index balsa.Index) error {
	if last := d.batch.State.Index; index > 0 && uint64(index) <= last {
		return fmt.Errorf("kv: entry %d is already applied: the applied index is %d", index, last)
	}
	return nil
}

// pendingBytesMax is how much commands may change before that is committed. The size of a batch says nothing about it:
// a put of a few bytes can keep a value of a megabyte, which is written again.
const pendingBytesMax = 8 << 20

// pendingChangeBytes is what a change takes besides its tailEvent: its chain, and its place in the batches.
const pendingChangeBytes = 600

// beginOnDisk prepares for a command. The disk keeps an error, and the command fails with it.
func (s *Store) beginOnDisk(c *Command) {
	d := s.disk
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
	d.batch.State.Index, d.batch.State.Term = uint64(index), uint64(term)
	return d.failed()
}

// latest is view.latest.
func (d *onDisk) latest(v *view, key []byte, value bool) *chain {
	c := d.find(v, key, v.s.current+1, value)
	switch {
	case c == nil:
		return &chain{key: string(key)}
	case d.changed.find(key) == c:
		return c
	}
	return &chain{key: c.key, latest: c.latest} // others may read c
}

// record adds a version of a key whose latest version is known. It may commit all that is pending, so it is not called
// while a reader is in use.
func (d *onDisk) record(v *view, c *chain, next version) {
	d.changed.add(c)
	if next.lease != c.latest.lease {
		v.s.leases.moved(c.latest.lease, next.mod)
		v.s.leases.moved(next.lease, next.mod)
	}
	change := c.changeTo(&next)
	event := tailEvent{key: c.key, now: next}
	if before := c.at(next.mod - 1); before != nil && next.number != 1 {
		event.before = *before
	}
	v.s.bytes += change.Now.Bytes(len(c.key))
	d.batch.Changes = append(d.batch.Changes, change)
	d.made, d.bytes = append(d.made, event), d.bytes+event.bytes()+pendingChangeBytes
	c.push(next)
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
		next := end
		var part []*chain
		d.read(v, func(r DiskReader) error {
			bytes := 0
			return r.Scan(from, end, revision, values, func(key []byte, found *Stored) bool {
				if len(part) == scanChunk || bytes >= scanBytesMax {
					next, more = string(key), true
					return false
				}
				if d.changed.find(key) == nil {
					part = append(part, &chain{key: string(key), latest: versionOf(found, values)})
					bytes += len(key) + len(found.Value)
				}
				return true
			})
		})
		d.changed.ascend(from, func(c *chain) bool {
			if next != "" && c.key >= next {
				return false
			}
			part = append(part, c)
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

// visitApplied calls visit with a key if it exists at the revision.
func (d *onDisk) visitApplied(v *view, c *chain, revision int64, values bool, visit func(*chain, *version) bool) bool {
	if !c.has(revision, values) {
		if c = d.find(v, []byte(c.key), revision, values); c == nil {
			return true
		}
	}
	ver := c.at(revision)
	return ver == nil || visit(c, ver)
}

// attached is view.attached. Before it, everything was committed.
func (d *onDisk) attached(v *view, lease int64, visit func(*chain)) {
	for from, more := "", true; more && v.err == nil; {
		var keys [][]byte
		more = false
		d.read(v, func(r DiskReader) error {
			bytes := 0
			return r.Leased(lease, from, func(key []byte) bool {
				if len(keys) == scanChunk || bytes >= scanBytesMax {
					from, more = string(key), true
					return false
				}
				keys, bytes = append(keys, slices.Clone(key)), bytes+len(key)
				return true
			})
		})
		for _, key := range keys {
			visit(d.latest(v, key, false))
		}
	}
}

// commit makes what the commands have changed part of the state, and shows it to readers. The caller holds the lock.
func (s *Store) commit() error {
	d := s.disk
	if err := d.failed(); err != nil || !d.any {
		return err
	}
	state := &d.batch.State
	state.Current, state.Compacted, state.Keys, state.Bytes = s.current, s.compacted, int64(s.keys.present), s.bytes
	d.notes.auth = s.shownAuth.Load()
	d.batch.Notes = s.write(d.notes)
	if d.inParts {
		d.batch.Notes = append(d.batch.Notes, DiskNote{Name: noteUnfinished})
	}
	d.cached = !d.reader.isOpen()
	if err := s.commitPending(); err != nil {
		return err
	}
	if d.inParts { // the tail has whole revisions without a gap
		d.tail, d.inParts = tail{from: s.current + 1}, false
	} else {
		d.tail.add(slices.Clone(d.made))
	}
	d.pending.reset()
	s.show()
	s.glance.take(&s.state)
	return nil
}

// commitPending gives the batch to the disk, without the lock, and its keys to the cache.
func (s *Store) commitPending() error {
	d := s.disk
	s.mu.Unlock()
	err := errors.Join(d.disk.Commit(&d.batch), d.reader.end())
	s.mu.Lock()
	if err != nil {
		return d.fail(err)
	}
	d.debt.wrote(len(d.batch.Changes))
	for _, c := range d.changed.all {
		d.cache.put(c)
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
