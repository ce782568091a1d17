package kv

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/tidwall/btree"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// pending describes the changes since the last commit. The changes themselves are in recent.
type pending struct {
	state   DiskState // Index and Term are the last command's; the rest is as of the last commit
	end     position  // of the changes
	changes int
	bytes   int        // approximate memory use of the changes
	any     bool       // a command was applied, though it may have changed nothing
	notes   dirtyNotes // which have changed

	// keys holds the keys of the changes before keysEnd. Few batches need it, so it is built on demand.
	keys    *changedKeys
	keysEnd position
}

// reset starts the next batch, whose changes are at or after a position.
func (p *pending) reset(from position) {
	*p = pending{state: p.state, end: from, keysEnd: from}
}

// pendingChanges yields the pending changes in [from, end).
func (d *onDisk) pendingChanges(from, end position) iter.Seq[*keyChange] {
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

// changedKeys is a sorted set of keys. Each has 1 if its changes have created it, -1 if they have deleted it, or 0.
type changedKeys struct{ added btree.Map[string, int] }

func (k *changedKeys) add(c *keyChange) {
	added := presence(&c.now) - presence(&c.before)
	if earlier, _ := k.added.Set(c.key, added); earlier != 0 {
		k.added.Set(c.key, earlier+added)
	}
}

// Contains reports whether a key is in the set.
func (k *changedKeys) Contains(key string) bool {
	_, ok := k.added.Get(key)
	return ok
}

// Scan calls visit with all keys, until visit returns false.
func (k *changedKeys) Scan(visit func(key string) bool) {
	k.added.Scan(func(key string, _ int) bool { return visit(key) })
}

// in yields the keys in [from, end). An empty end means no upper bound.
func (k *changedKeys) in(from, end string) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		k.added.Ascend(from, func(key string, added int) bool { return (end == "" || key < end) && yield(key, added) })
	}
}

// pendingKeys returns the keys that have pending changes.
func (d *onDisk) pendingKeys() *changedKeys {
	if d.keys == nil {
		d.keys = &changedKeys{}
	}
	for c := range d.pendingChanges(d.keysEnd, d.end) {
		d.keys.add(c)
	}
	d.keysEnd = d.end
	return d.keys
}

// checkIndex rejects an entry that is already applied.
func (d *onDisk) checkIndex(index balsa.Index) error {
	if last := d.state.Index; index > 0 && uint64(index) <= last {
		return fmt.Errorf("kv: entry %d is already applied: the applied index is %d", index, last)
	}
	return nil
}

// pendingBytesMax is the size of pending changes that forces a commit. The size of the commands does not bound it: a
// put of a few bytes with IgnoreValue can rewrite a value of a megabyte.
const pendingBytesMax = 8 << 20

// prepareOnDisk prepares for a command. A disk error is recorded, and recordApplied returns it.
func (s *Store) prepareOnDisk(c *Command) {
	d := s.disk
	//mutant:false kv-partial-command-survives-a-crash
	if d.unfinished {
		s.mu.Unlock()
		_ = d.undoUnfinished()
		s.mu.Lock()
	}
	rescansPending := c.Caller != nil && d.changes > scanChunk && c.Txn.leasedPuts() > leasedPutsMax
	if c.readsRanges() || rescansPending || d.bytes >= pendingBytesMax || d.inParts {
		_ = s.commit()
	}
	d.any = true
	d.notes.mark(c)
	d.visible.upToDate = d.visible.upToDate && !c.changesTables()
	d.start = commandStart{keys: s.keys.present, bytes: s.bytes, auth: s.auth, pending: d.bytes}
}

// recordApplied advances the applied index. It returns an error if the disk has failed: the response is then invalid.
func (d *onDisk) recordApplied(index balsa.Index, term balsa.Term) error {
	d.state.Index, d.state.Term = uint64(index), uint64(term)
	return d.failed()
}

// latestOf implements view.latest. The result is valid until the next call.
func (d *onDisk) latestOf(v *view, key string, value bool) *chain {
	d.latest = chain{key: key, latest: d.find(v, key, v.s.current+1, value)}
	return &d.latest
}

// record adds a version of a key whose latest version is in c. It may commit the pending changes, so it must not be
// called while a reader is in use.
func (d *onDisk) record(v *view, c *chain, next version) {
	if next.lease != c.latest.lease {
		v.s.leases.markChanged(c.latest.lease, next.mod)
		v.s.leases.markChanged(next.lease, next.mod)
	}
	change := keyChange{key: c.key, now: next, before: c.latest}
	d.recent.add(&change)
	stored := next.stored()
	v.s.bytes += stored.Bytes(len(c.key))
	d.end, d.changes, d.bytes = next.position().next(), d.changes+1, d.bytes+change.bytes()
	if d.bytes-d.start.pending >= d.partBytes {
		v.err = cmp.Or(v.err, v.s.commitPart())
	}
}

// scanBytesMax bounds the keys and values that a command copies from the disk at a time. One key may overshoot it.
const scanBytesMax = 1 << 20

// scanApplied is scan for the command being applied. It sees pending changes, and visit may add more.
func (d *onDisk) scanApplied(v *view, from, end string, revision int64, values bool,
	visit func(*chain, *version) bool) {
	chunk := int(min(cmp.Or(v.keysWanted, scanChunk), scanChunk))
	var part []chain
	for more := true; more && v.err == nil; chunk = min(2*chunk, scanChunk) {
		var next string
		part, next = d.readApplied(v, part[:0], chunk, from, end, revision, values)
		v.pacer.uncounted += int64(len(part))
		v.noteScanProgress()
		for i := range part {
			if v.err != nil || !d.visitApplied(v, &part[i], revision, values, visit) {
				return
			}
		}
		from, more = next, next != end
	}
}

// readApplied fills part with the keys in [from, next), merged from the disk and the pending changes. It takes at most
// chunk keys from each, so that a read with a limit does not pay for the rest of its range. If none is left, next is
// end.
func (d *onDisk) readApplied(
	v *view, part []chain, chunk int, from, end string, revision int64, values bool,
) (_ []chain, next string) {
	next = end
	var changed []string
	for key := range d.pendingKeys().in(from, end) {
		if len(changed) == chunk {
			next = key
			break
		}
		changed = append(changed, key)
	}
	addChangedBefore := func(bound string) {
		for ; len(changed) > 0 && (bound == "" || changed[0] < bound); changed = changed[1:] {
			part = append(part, chain{key: changed[0]})
		}
	}
	keys, bytes := 0, 0
	d.read(v, revision, func(r DiskReader) error {
		return r.Scan(from, next, revision, values, func(stored []byte, found *Stored) bool {
			key := string(stored)
			if keys == chunk || bytes >= scanBytesMax {
				next = key
				return false
			}
			keys, bytes = keys+1, bytes+len(key)+len(found.Value)
			addChangedBefore(key)
			if len(changed) == 0 || changed[0] != key {
				part = append(part, chain{key: key, latest: versionOf(found, values)})
			}
			return true
		})
	})
	addChangedBefore(next)
	v.pacer.extra += int64(bytes / fair.BytesPerKey)
	return part, next
}

// visitApplied calls visit with a key if it exists at the revision. A key with pending changes is passed in without a
// version, and is looked up here.
func (d *onDisk) visitApplied(v *view, c *chain, revision int64, values bool, visit func(*chain, *version) bool) bool {
	if c.latest.mod == 0 {
		c.latest = d.find(v, c.key, revision, values)
	}
	return c.latest.tombstone() || visit(c, &c.latest)
}

// attached implements view.attached. All earlier commands are already committed.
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

// commit adds the pending changes to the backlog, and makes them visible to readers. The caller holds the lock.
func (s *Store) commit() error {
	d := s.disk
	if err := d.failed(); err != nil || !d.any {
		return err
	}
	now := d.backlog.writes.Load() == 0 // the first batch checks that the disk accepts writes
	next := &d.state
	next.Current, next.Compacted, next.Keys, next.Bytes = s.current, s.compacted, int64(s.keys.present), s.bytes
	d.notes.auth = s.visibleAuth.Load()
	notes := s.encodeNotes(d.notes)
	if d.inParts {
		notes, d.inParts = append(notes, DiskNote{Name: noteUnfinished}), false
	}
	if err := s.commitPending(notes, now); err != nil {
		return err
	}
	//mutant:earlier kv-visible-before-the-backlog
	s.makeVisible()
	s.gauges.update(&s.state)
	if d.recent.startRebuild(next.Keys) {
		d.inBackground(d.rebuildFilter)
	}
	return nil
}

// commitPending adds the pending changes to the backlog. It writes the backlog synchronously if now is set, or if the
// backlog is too large. The caller holds the lock, which is released meanwhile.
func (s *Store) commitPending(notes []DiskNote, now bool) error {
	d, b := s.disk, &s.disk.backlog
	bytes := d.bytes + notesBytes(notes)
	if err := s.throttle(bytes); err != nil {
		return err
	}
	bytes = b.add(d.state, d.end, notes, bytes)
	d.debt.wrote(d.changes)
	d.pending.reset(d.end)
	switch {
	case now || bytes >= backlogBulks*b.bulkBytes || bytes >= b.bulkBytes && !b.background:
		s.mu.Unlock()
		defer s.mu.Lock()
		return cmp.Or(d.closeReader(), d.writeBacklog())
	case bytes >= b.bulkBytes && b.start():
		d.inBackground(func() { _ = d.writeBacklog() }) // the store records the error
	}
	if d.reader.r != nil { // closing it can take the disk's locks, which renewals must not wait for
		s.mu.Unlock()
		defer s.mu.Lock()
	}
	return d.closeReader()
}

func (d *onDisk) closeReader() error {
	if err := d.reader.close(); err != nil {
		return d.failRead(err)
	}
	return nil
}

// leasedPutsMax is how many puts with a lease a transaction may have while many changes are pending. With more, those
// are committed: the permission check of each lease visits all of them.
const leasedPutsMax = 8

// leasedPuts counts the puts with a lease, in both branches.
func (r *TxnRequest) leasedPuts() (n int) {
	if r == nil {
		return 0
	}
	for _, ops := range [...][]Op{r.Success, r.Failure} {
		for _, op := range ops {
			if op.Put != nil && op.Put.Lease != 0 {
				n++
			}
			n += op.Txn.leasedPuts()
		}
	}
	return n
}

// readsRanges reports whether the command reads more than single keys. Earlier commands are committed before such a
// command, so only its own are pending during a range scan, and none during a scan of a lease's keys.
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
