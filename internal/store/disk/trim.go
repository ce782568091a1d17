package disk

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// trimState is Trim's progress. Trim removes the versions that no read at its floor or later sees, where the floor is
// the revision of an MVCC compaction.
//
// It walks the events up to the floor. Each change makes the previous version of its key obsolete. A tombstone is
// obsolete itself, but only once the floor is past it: a watch from the floor still reports the delete. So a trim has
// two cursors. If a key was put at revisions 2 and 4, and deleted at 6:
//
//	floor  removes             replaced  deletes
//	6      versions 2 and 4    7         6
//	8      the tombstone at 6  9         8
//
// The invariants:
//
//   - deletes is never after replaced, and neither moves back.
//   - A version is deleted in the same batch as its event. A tombstone goes no earlier than the versions before it, or
//     the key would exist again.
//   - Each batch of deletes has the trimState that is true after it. So a trim resumes after a crash, and counts no
//     version twice.
type trimState struct {
	replaced position // versions that were superseded by changes before this position are removed
	deletes  position // tombstones before this position are removed
	bytes    int64    // what kv.Disk.Trimmed returns
}

const trimBytes = 2*positionBytes + 8

func (t *trimState) append(b []byte) []byte {
	return binary.BigEndian.AppendUint64(t.deletes.append(t.replaced.append(b)), uint64(t.bytes))
}

func (t *trimState) parse(b []byte) bool {
	if len(b) != trimBytes {
		return false
	}
	t.replaced, t.deletes = parsePosition(b), parsePosition(b[positionBytes:])
	t.bytes = int64(binary.BigEndian.Uint64(b[2*positionBytes:]))
	return true
}

// Trimmed implements kv.Disk.
func (s *store) Trimmed() int64 { return s.trimState().bytes }

func (s *store) trimState() trimState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trim
}

// Trim implements kv.Disk. It walks the events, because each names the version that it has superseded. Those versions
// are deleted once they fill a bulk batch, or the walk is complete: see deletequeue.go.
func (s *store) Trim(floor int64, n int) (more bool, err error) {
	if err := s.acquire(); err != nil {
		return false, err
	}
	defer s.release()
	if err := s.startWriting(); err != nil {
		return false, err
	}
	if s.trimmer == nil {
		t := trimmer{trimState: s.trimState(), floor: floor, writtenAtStart: s.State().Bytes}
		if t.walked() {
			s.reclaim()
			return false, nil
		}
		s.trimmer = &t
	}
	t := s.trimmer
	if err := s.trimStep(t, max(n, 1)); err != nil {
		s.fail(err)
		return false, s.stopped()
	}
	if !t.walked() || !t.queue.empty() {
		return true, nil
	}
	s.trimmer = nil
	if err := s.merge(t.floor); err != nil {
		return false, err
	}
	if t.floor < floor {
		return true, nil
	}
	s.reclaim()
	return false, nil
}

const (
	// versionsPerMark is the number of versions between two points at which a trim can be interrupted. A Commit may
	// have to wait for that many deletes.
	versionsPerMark = 256
	// changesPerVersion is how many changes that have replaced nothing count as one version of a step.
	changesPerVersion = 8
	// A bulk batch waits for more versions until writes have added 1/bulkGrowthShare to the store. Without that limit,
	// the store would come much closer to its quota before it shrinks.
	bulkGrowthShare = 32
)

// trimStep finds up to n obsolete versions, and deletes the queued keys that are due.
func (s *store) trimStep(t *trimmer, n int) error {
	for !t.walked() {
		left, err := s.walk(t, n)
		if err != nil {
			return err
		}
		full := s.bulkLimit(t)
		if due := t.walked() || full(); !due || t.queue.memtableBytes() < s.bulkBytes() {
			break
		}
		t.writtenAtStart = s.State().Bytes
		if err := s.removeBulk(t.queue.take(math.MaxInt)); err != nil || left == 0 {
			return err
		}
		n = left
	}
	for ; n > 0 && !t.queue.empty() && (t.walked() || len(t.queue.keys) == 0); n -= versionsPerMark {
		keys, state := t.queue.take(min(n, versionsPerMark))
		if err := s.remove(s.deleteBatch(keys), state); err != nil {
			return err
		}
	}
	return nil
}

func (s *store) bulkBytes() int64 { return orDefault(s.dataDir.bulkBytes, s.dataDir.MemtableBytes/2) }

// bulkLimit returns a function that reports whether the queue is full. Pebble follows each bulk batch with a compaction
// of the tables that it overlaps, which are mostly the same each time. So the batches are as large as memory allows.
func (s *store) bulkLimit(t *trimmer) (full func() bool) {
	written, limit := s.State().Bytes, s.bulkBytes()
	if written-t.writtenAtStart > (written-s.Trimmed())/bulkGrowthShare {
		return func() bool { return t.queue.memtableBytes() >= limit }
	}
	return func() bool { return t.queue.memoryBytes() >= limit }
}

// removeBulk deletes versions in a batch that bypasses the memtable.
func (s *store) removeBulk(keys [][]byte, state trimState) error {
	w := s.deleteBatch(keys)
	s.awaitFlush()
	return s.remove(w, state)
}

// deleteBatch returns a batch that deletes versions and their events. It is sorted: memtable insertion is faster then,
// and Pebble's own sort of a bulk batch would not be throttled.
func (s *store) deleteBatch(keys [][]byte) *writer {
	const recordBytes = 3 // the kind, and the length of all but the longest keys
	events, size := make([]position, len(keys)), entryBytes+trimBytes
	for i, key := range keys {
		inverted := parsePosition(key[split(key):])
		events[i] = position{^inverted.mod, ^inverted.sub}
		size += len(key) + eventKeyBytes + 2*recordBytes
	}
	sortThrottled(s.pace.throttle, keys, compare)
	sortThrottled(s.pace.throttle, events, func(a, b position) int {
		if a.mod != b.mod {
			return cmp.Compare(a.mod, b.mod)
		}
		return cmp.Compare(a.sub, b.sub)
	})
	w := &writer{b: s.db.NewBatchWithSize(size)}
	for _, key := range keys {
		w.setErr(w.b.Delete(key, nil))
	}
	for _, event := range events {
		w.key = appendEvent(w.key[:0], event)
		w.delete()
	}
	return w
}

// sortThrottled is slices.SortFunc with the pauses of a compaction.
func sortThrottled[T any](r *throttle, all []T, compare func(a, b T) int) {
	const comparesPerSlice = 16 << 10 // more than a small batch needs, which the applier may be waiting for
	n := 0
	slices.SortFunc(all, func(a, b T) int {
		if n++; n%comparesPerSlice == 0 {
			r.pauseCompaction()
		}
		return compare(a, b)
	})
}

// remove commits a batch of deletes together with the trim's progress, and closes it.
func (s *store) remove(w *writer, state trimState) error {
	defer w.b.Close()
	w.key = trimKey
	w.set(state.append(nil))
	bytes := w.bytes()
	s.awaitCapacity(bytes)
	if err := s.apply(w); err != nil {
		return err
	}
	s.flushEarly(bytes) // before the batch, it would write and compact the versions that the batch deletes
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trim = state
	return nil
}

// walk processes changes until it has found n versions, or the queue is full. It returns the remainder of n.
func (s *store) walk(t *trimmer, n int) (rest int, err error) {
	start := t.deletes
	if start.mod == t.floor {
		start = t.replaced // the tombstones of the floor's own revision stay
	}
	events, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: appendEvent(nil, start), UpperBound: appendEvent(nil, t.end()),
	})
	if err != nil {
		return 0, err
	}
	defer events.Close()
	left, full := n*changesPerVersion, s.bulkLimit(t)
	for valid := events.First(); valid; valid = events.Next() {
		m, err := parseEvent(events.Key())
		if err != nil {
			return 0, err
		}
		if left <= 0 || full() { // n long keys can take gigabytes
			t.advance(m)
			return max(0, left/changesPerVersion), nil
		}
		if t.queue.unmarked >= versionsPerMark {
			t.advance(m)
		}
		value, err := events.ValueAndErr()
		if err != nil {
			return 0, err
		}
		before := len(t.queue.keys)
		if err := t.change(m, value); err != nil {
			return 0, err
		}
		if left--; len(t.queue.keys) > before {
			left -= changesPerVersion - 1
		}
	}
	t.advance(t.end())
	return 0, events.Error()
}

// trimmer is a trim in progress, between calls of Trim. It finds the versions that no read at the floor or later sees,
// and queues them. So its cursors are ahead of the stored ones, store.trim, by what is in the queue.
type trimmer struct {
	trimState // as it will be when all queued keys are deleted
	// The floor is fixed until then. A walk to a higher floor would start at this floor's revision, and count a version
	// twice that is queued but not yet deleted.
	floor int64
	queue deleteQueue

	writtenAtStart int64 // DiskState.Bytes at the start of the trim, or at its last bulk batch
}

func (t *trimmer) end() position { return position{mod: t.floor + 1} }

// walked reports whether all changes up to the floor are processed. Their versions may still be queued.
func (t *trimmer) walked() bool { return !t.replaced.before(t.end()) }

// advance records that all changes before a position are processed.
func (t *trimmer) advance(m position) {
	t.replaced, t.deletes = later(t.replaced, m), later(t.deletes, earlier(m, position{mod: t.floor}))
	t.queue.mark(t.trimState)
}

// change queues the versions that a change has made obsolete.
func (t *trimmer) change(m position, value []byte) error {
	c, err := parseChange(value)
	if err != nil {
		return err
	}
	// A tombstone before the floor was removed at its own change.
	gone := !c.existed && c.before.ModRevision < t.floor
	if c.before.ModRevision > 0 && !gone && !m.before(t.replaced) {
		//mutant:skip disk-trim-resurrects-deleted-key
		t.drop(c.key, &c.before)
	}
	//mutant:boundary 2 disk-trim-drops-tombstone-at-floor
	//mutant:true 1 disk-trim-drops-live-version
	if c.deletes && m.mod < t.floor {
		t.drop(c.key, &kv.Stored{Version: kv.Version{ModRevision: m.mod}, Sub: m.sub})
	}
	return nil
}

// drop queues a version and its event for deletion.
func (t *trimmer) drop(key []byte, v *kv.Stored) {
	t.queue.add(appendVersion(t.queue.reserve(len(key)+2+suffixBytes), key, v))
	t.bytes += v.Bytes(len(key))
}
