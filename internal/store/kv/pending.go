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

// pending describes the changes since the last commit, which only commands see. The changes themselves are at the end
// of recent's tail, from the end of the backlog up to end.
//
// A command's lookup of one key finds them in recent. Its range scan reads the disk, which lacks them, and merges in
// the keys that they have changed. To keep that merge small, the earlier commands are committed before such a command.
//
// For example, take a batch of "put a", "put b" and a transaction "put c, get [a, z)", at revision 10. The puts make
// two pending changes. They are committed before the transaction, and written when its range scans the disk. That scan
// finds a and b on the disk, and c in keys. Only the put of c, at revision 13, is pending when the batch ends.
type pending struct {
	// state is what the next commit passes to the disk. Index and Term are those of the last finished command. The
	// other fields are as of the last commit.
	state   DiskState
	end     position   // after the last pending change; no change in recent is at or after it
	changes int        // number of pending changes
	bytes   int        // their approximate memory; at pendingBytesMax, they are committed before the next command
	any     bool       // a command was applied, so the applied index needs a commit even without changes
	notes   dirtyNotes // the notes that the next commit must write

	// keys has the keys of the pending changes before keysEnd, which is at most end. Few batches need it, so it is nil
	// until pendingKeys is called.
	keys    *changedKeys
	keysEnd position
}

// reset starts the next batch, whose changes are at or after a position.
func (p *pending) reset(from position) {
	*p = pending{state: p.state, end: from, keysEnd: from}
}

// pendingChanges yields the pending changes in [from, end).
func (d *backend) pendingChanges(from, end position) iter.Seq[*keyChange] {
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
func (d *backend) pendingKeys() *changedKeys {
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
func (d *backend) checkIndex(index balsa.Index) error {
	if last := d.state.Index; index > 0 && uint64(index) <= last {
		return fmt.Errorf("kv: entry %d is already applied: the applied index is %d", index, last)
	}
	return nil
}

// pendingBytesMax is the size of pending changes that forces a commit. The size of the commands does not bound it: a
// put of a few bytes with IgnoreValue can rewrite a value of a megabyte.
const pendingBytesMax = 8 << 20

// prepare runs before each command, and commits the pending changes if they would be in its way. A disk error is
// recorded, and recordApplied returns it.
func (s *Store) prepare(c *Command) {
	d := s.backend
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
	d.start = commandStart{keys: s.keyCount, bytes: s.bytes, auth: s.auth, pending: d.bytes}
}

// recordApplied advances the applied index. It returns an error if the disk has failed: the response is then invalid.
func (d *backend) recordApplied(index balsa.Index, term balsa.Term) error {
	d.state.Index, d.state.Term = uint64(index), uint64(term)
	return d.failed()
}

// addPending adds the next change of the command being applied.
func (d *backend) addPending(c *keyChange) {
	d.recent.add(c)
	d.end, d.changes, d.bytes = c.now.position().next(), d.changes+1, d.bytes+c.bytes()
}

// scanBytesMax bounds the keys and values that a command copies from the disk at a time. One key may overshoot it.
const scanBytesMax = 1 << 20

// scannedKey is a key that a command's scan has found. ver is zero for a key with pending changes.
type scannedKey struct {
	key string
	ver version
}

// scanApplied is scan for the command being applied. It sees pending changes, and visit may add more.
func (d *backend) scanApplied(v *view, from, end string, revision int64, values bool, visit keyVisitor) {
	chunk := int(min(cmp.Or(v.keysWanted, scanChunk), scanChunk))
	var part []scannedKey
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
func (d *backend) readApplied(
	v *view, part []scannedKey, chunk int, from, end string, revision int64, values bool,
) (_ []scannedKey, next string) {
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
			part = append(part, scannedKey{key: changed[0]})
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
				part = append(part, scannedKey{key: key, ver: versionOf(found, values)})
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
func (d *backend) visitApplied(v *view, k *scannedKey, revision int64, values bool, visit keyVisitor) bool {
	if k.ver.mod == 0 {
		k.ver = d.find(v, k.key, revision, values)
	}
	return k.ver.tombstone() || visit(k.key, &k.ver)
}

// commit adds the pending changes to the backlog, and makes them visible to readers. The caller holds the lock.
func (s *Store) commit() error {
	d := s.backend
	if err := d.failed(); err != nil || !d.any {
		return err
	}
	now := d.backlog.writes.Load() == 0 // the first batch checks that the disk accepts writes
	next := &d.state
	next.Current, next.Compacted, next.Keys, next.Bytes = s.current, s.compacted, int64(s.keyCount), s.bytes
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
	d, b := s.backend, &s.backend.backlog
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

func (d *backend) closeReader() error {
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
