package disk

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
)

// trimState is how far Trim is. Each change makes the version before it superfluous. A tombstone is superfluous itself,
// but only once the floor is past it. So a trim has two ends.
type trimState struct {
	replaced moment // of changes before it, the versions that they replaced are removed
	deletes  moment // tombstones before it are removed
	bytes    int64  // what kv.Disk.Trimmed returns
}

const trimBytes = 2*momentBytes + 8

func (t *trimState) append(b []byte) []byte {
	return binary.BigEndian.AppendUint64(t.deletes.append(t.replaced.append(b)), uint64(t.bytes))
}

func (t *trimState) parse(b []byte) bool {
	if len(b) != trimBytes {
		return false
	}
	t.replaced, t.deletes = parseMoment(b), parseMoment(b[momentBytes:])
	t.bytes = int64(binary.BigEndian.Uint64(b[2*momentBytes:]))
	return true
}

// Trimmed implements kv.Disk.
func (s *store) Trimmed() int64 { return s.trimState().bytes }

func (s *store) trimState() trimState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trim
}

// Trim implements kv.Disk. It walks over the changes, because each names the version that it has made superfluous.
// What it finds is deleted once that is a bulk, or all that there is: see doomed.go.
func (s *store) Trim(floor int64, n int) (more bool, err error) {
	if err := s.enter(); err != nil {
		return false, err
	}
	defer s.leave()
	if err := s.startWriting(); err != nil {
		return false, err
	}
	if s.trimmer == nil {
		t := trimmer{trimState: s.trimState(), floor: floor}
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
	if !t.walked() || !t.doomed.empty() {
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
	// versionsPerMark is how many versions lie between two points at which a trim can be interrupted. A Commit may have
	// to wait for the deletes of so many.
	versionsPerMark = 256
	// changesPerVersion is how many changes that have replaced nothing count as one version of a step.
	changesPerVersion = 8
)

// trimStep looks for n versions, if there are more, and deletes what is due.
func (s *store) trimStep(t *trimmer, n int) error {
	for !t.walked() {
		left, err := s.walk(t, n)
		if err != nil {
			return err
		}
		if t.doomed.bytes < s.bulkBytes() {
			break
		}
		if err := s.removeBulk(t.doomed.take(math.MaxInt)); err != nil || left == 0 {
			return err
		}
		n = left
	}
	for ; n > 0 && !t.doomed.empty() && (t.walked() || len(t.doomed.keys) == 0); n -= versionsPerMark {
		if err := s.remove(t.doomed.take(keysPerVersion * min(n, versionsPerMark))); err != nil {
			return err
		}
	}
	return nil
}

func (s *store) bulkBytes() int64 { return orDefault(s.dataDir.bulkBytes, s.dataDir.MemtableBytes/2) }

// removeBulk is remove for a bulk. Pebble would sort it without a rest.
func (s *store) removeBulk(keys [][]byte, state trimState) error {
	const comparesPerPiece = 4096
	n := 0
	slices.SortFunc(keys, func(a, b []byte) int {
		if n++; n%comparesPerPiece == 0 {
			s.pace.rests.takeAsMerges()
		}
		return compare(a, b)
	})
	s.awaitFlush()
	return s.remove(keys, state)
}

// remove deletes keys, and notes how far the trim is with that.
func (s *store) remove(keys [][]byte, state trimState) error {
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	for _, key := range keys {
		w.keep(w.b.Delete(key, nil))
	}
	w.key = trimKey
	w.set(state.append(nil))
	s.makeRoom(w.bytes())
	if err := s.commit(&w); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trim = state
	return nil
}

// walk handles changes until it has found n versions, or a bulk. Then it returns how many are left of n.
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
	left := n * changesPerVersion
	for valid := events.First(); valid; valid = events.Next() {
		m, err := parseEvent(events.Key())
		if err != nil {
			return 0, err
		}
		if left <= 0 || t.doomed.bytes >= s.bulkBytes() { // n long keys can take gigabytes
			t.reach(m)
			return max(0, left/changesPerVersion), nil
		}
		if t.doomed.unmarked >= keysPerVersion*versionsPerMark {
			t.reach(m)
		}
		value, err := events.ValueAndErr()
		if err != nil {
			return 0, err
		}
		before := len(t.doomed.keys)
		if err := t.change(m, value); err != nil {
			return 0, err
		}
		if left--; len(t.doomed.keys) > before {
			left -= changesPerVersion - 1
		}
	}
	t.reach(t.end())
	return 0, events.Error()
}

// trimmer finds what no read at the floor or later sees.
type trimmer struct {
	trimState // as it will be when all that is doomed is deleted
	// The floor stays until then. A walk to a higher one starts at this one's revision, and would count a version
	// twice that is doomed and still there.
	floor  int64
	doomed doomed
}

func (t *trimmer) end() moment  { return moment{mod: t.floor + 1} }
func (t *trimmer) walked() bool { return !t.replaced.before(t.end()) }

// reach notes that all changes before a moment were handled.
func (t *trimmer) reach(m moment) {
	t.replaced, t.deletes = later(t.replaced, m), later(t.deletes, earlier(m, moment{mod: t.floor}))
	t.doomed.mark(t.trimState)
}

// change dooms what a change has made superfluous.
func (t *trimmer) change(m moment, value []byte) error {
	c, err := parseChange(value)
	if err != nil {
		return err
	}
	// A tombstone before the floor was removed at its own change.
	gone := !c.was && c.before.ModRevision < t.floor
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

// keysPerVersion is how many keys drop dooms.
const keysPerVersion = 2

// drop dooms a version, and the change that has made it.
func (t *trimmer) drop(key []byte, v *kv.Stored) {
	t.doomed.add(appendVersion(t.doomed.reserve(len(key)+2+suffixBytes), key, v))
	t.doomed.add(appendEvent(t.doomed.reserve(2+momentBytes), moment{v.ModRevision, v.Sub}))
	t.bytes += v.Bytes(len(key))
}
