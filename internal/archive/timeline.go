package archive

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Digest is the sum of the digests of some entries. Version is zero if none of them has one.
type Digest struct {
	Version uint32
	Sum     uint64
}

func (d Digest) plus(o Digest) Digest { return Digest{max(d.Version, o.Version), d.Sum + o.Sum} }

// mark records that the log was applied up to an index by some time.
type mark struct {
	index    raft.Index
	micros   int64
	revision int64 // zero: unknown

	// Not stored in segments.
	term   raft.Term
	since  raft.Index // digest covers the entries after this one
	digest Digest
}

func (m mark) point() Point {
	return Point{m.index, m.term, time.UnixMicro(m.micros).UTC(), m.revision}
}

// searchMarks returns the position of the first mark at index i or later.
func searchMarks(marks []mark, i raft.Index) int {
	return sort.Search(len(marks), func(k int) bool { return marks[k].index >= i })
}

// marksMax bounds a Timeline. At the bound its resolution is halved.
const marksMax = 1 << 16

// Timeline records when a member applied the entries that are not archived yet. Log entries have no time of their own.
type Timeline struct {
	Now      func() time.Time
	Revision func() int64 // of the state machine; may be nil
	// LogBytesMax is how much additional log the member keeps for the archive.
	LogBytesMax int64

	mu       sync.Mutex
	marks    []mark // ascending; never empty again after the first
	coarse   uint   // there is at most one mark for each 2^coarse milliseconds
	archived raft.Index
	late     []indexRange // ascending and disjoint: see Delayed
}

// Applied records a batch of entries that ends at i. The applier calls it.
func (t *Timeline) Applied(first, i raft.Index, term raft.Term, d Digest) {
	m := mark{index: i, term: term, micros: t.Now().UnixMicro(), since: i}
	if t.Revision != nil {
		m.revision = t.Revision()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.marks); n > 0 {
		previous := t.marks[n-1]
		if i <= previous.index {
			return
		}
		if first == previous.index+1 {
			m.since, m.digest = previous.since, previous.digest.plus(d)
		}
	}
	t.add(m)
	for len(t.marks) >= marksMax {
		all := t.marks
		t.marks, t.coarse = t.marks[:0], t.coarse+1
		for _, m := range all {
			t.add(m)
		}
	}
}

// Skipped records that the state jumped to entry i, without the digests of the entries before it.
func (t *Timeline) Skipped(i raft.Index, term raft.Term) { t.Applied(0, i, term, Digest{}) }

// indexRange is the entries in (After, Last].
type indexRange struct {
	After raft.Index `json:"after"`
	Last  raft.Index `json:"last"`
}

// lateMax bounds the ranges of delayed entries. Further ones extend the last.
const lateMax = 256

// Delayed records that the entries in (after, last] may have been committed long before this member applies them, as
// after a restart. Their marks cannot tell what the state was at an earlier time.
func (t *Timeline) Delayed(after, last raft.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch n := len(t.late); {
	case after >= last:
	case n == lateMax || n > 0 && after <= t.late[n-1].Last:
		t.late[n-1].Last = max(t.late[n-1].Last, last)
	default:
		t.late = append(t.late, indexRange{after, last})
	}
}

// lateIn returns the delayed parts of a segment that can change the state. Entries before the first mark count too.
func (t *Timeline) lateIn(s *segment) (late []indexRange) {
	isCommand := func(e raft.Entry) bool { return e.Type == raft.EntryCommand }
	for _, r := range append([]indexRange{{0, t.marks[0].index}}, t.late...) {
		r = indexRange{max(r.After, s.After.Index), min(r.Last, s.Last.Index)}
		if r.After < r.Last && slices.ContainsFunc(s.entries[r.After-s.After.Index:r.Last-s.After.Index], isCommand) {
			late = append(late, r)
		}
	}
	return late
}

// add merges marks into the later one. So a restore to a time never includes what was applied after it.
func (t *Timeline) add(m mark) {
	if n := len(t.marks); n > 1 && uint64(t.marks[n-1].micros/1000)>>t.coarse == uint64(m.micros/1000)>>t.coarse {
		t.marks = t.marks[:n-1]
	}
	t.marks = append(t.marks, m)
}

// Last returns the last entry that was applied, or zero.
func (t *Timeline) Last() Point {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.marks) == 0 {
		return Point{}
	}
	return t.marks[len(t.marks)-1].point()
}

// Archived returns the index from which the log is still needed. The next leader compares that entry with the archive.
func (t *Timeline) Archived() raft.Index {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.archived
}

func (t *Timeline) setArchived(i raft.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.archived = i
	t.late = slices.DeleteFunc(t.late, func(r indexRange) bool { return r.Last <= i })
	if n := searchMarks(t.marks, i+1) - 1; n > 0 {
		t.marks = slices.Clone(t.marks[n:])
	}
	if len(t.marks) < marksMax/4 {
		t.coarse = 0
	}
}

// currentUntil returns until when the state at entry i was the newest one, if this member has seen that.
func (t *Timeline) currentUntil(i raft.Index) (_ time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch n := searchMarks(t.marks, i+1); n {
	case 0:
		return time.Time{}, false
	case len(t.marks):
		return t.Now(), true
	default:
		return t.marks[n].point().Time, true
	}
}

// describe sets the marks, the digest and the last point of a segment, whose entries were applied.
func (t *Timeline) describe(s *segment) {
	s.Last = positionOf(s.entries[len(s.entries)-1])
	t.mu.Lock()
	defer t.mu.Unlock()
	s.Late = t.lateIn(s)
	end := searchMarks(t.marks, s.Last.Index+1)
	s.marks = slices.Clone(t.marks[searchMarks(t.marks, s.After.Index+1):end])
	if end > 0 {
		to := t.marks[end-1]
		s.Last.Revision = to.revision
		if from := t.marks[searchMarks(t.marks, max(s.After.Index, to.since))]; from.index < to.index {
			s.digest = rangeDigest{from.index, to.index, Digest{to.digest.Version, to.digest.Sum - from.digest.Sum}}
		}
	}
	if end == 0 || t.marks[end-1].index < s.Last.Index { // the segment ends within a batch
		s.marks = append(s.marks, mark{index: s.Last.Index, micros: t.marks[end].micros})
	}
	s.Last.Time = s.marks[len(s.marks)-1].point().Time
}
