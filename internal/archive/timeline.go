package archive

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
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
	since  raft.Index
	digest Digest // the sum over the entries in (since, index], so the difference of two marks covers those between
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

// Timeline records when a member applied the entries that are not archived yet. Log entries have no time of their own,
// so a restore to a time uses these records, which the leader copies into each segment.
//
// A mark says that the log was applied up to an index by some time. With the marks
//
//	index   10         14         15
//	time    12:00:00   12:00:01   12:00:09
//
// a restore to 12:00:05 ends with entry 14. That is right only if entry 15 was committed just before its mark. If this
// member was paused or behind, a client may have been acknowledged at 12:00:02, and the restore would lack its write.
//
// So the timeline also keeps bounds, from the leader's commit index: at 12:00:01, nothing after entry 14 was committed.
// An entry whose mark is more than lateAfter behind its bound, or that has no bound, is late. Entry 15 is then recorded
// as late since 12:00:01, and a restore to a time from there up to its mark fails with ErrTimeUnknown.
//
// Invariant: a mark's time is never earlier than the moment at which its entries were applied. Marks are merged to
// bound the memory, and the later one stays.
type Timeline struct {
	Now      func() time.Time
	Revision func() int64 // of the state machine; may be nil
	// LogBytesMax is how much additional log the member keeps for the archive. Once in use, only Resume may change it.
	LogBytesMax int64

	isSuspended atomic.Bool // changed with mu held

	mu       sync.Mutex
	marks    []mark       // ascending, from the last one at or before archived; never empty again after the first
	coarse   uint         // there is at most one mark per 2^coarse milliseconds
	archived raft.Index   // the log is archived up to here
	late     []indexRange // the late entries; ascending and disjoint

	bounds []bound   // ascending; the first may be at or before the last mark
	term   raft.Term // term of the last bound
	// On a follower: when the leader's last message arrived, and until when its messages give no bound. See Heard.
	heardAt, staleUntil time.Time
	// On a leader: the arguments of the last call of Leads.
	led struct {
		term   raft.Term
		commit raft.Index
		own    bool // it has committed an entry of its term
	}
}

// Recorder is a Timeline as the host uses it. An interface keeps its code out of the playground.
type Recorder interface {
	Applied(first, i raft.Index, term raft.Term, d Digest)
	Skipped(i raft.Index, term raft.Term)
	Leads(term raft.Term, commit raft.Index)
	Heard(term raft.Term, commit raft.Index)
	Last() Point
	PointAt(i raft.Index, term raft.Term) Point
	Needed(extraBytes int64) (from raft.Index, ok bool)
}

// PointAt returns the state machine's current point, given that it has applied entry i. The applier calls it.
func (t *Timeline) PointAt(i raft.Index, term raft.Term) Point {
	p := Point{Index: i, Term: term, Time: t.Now().UTC().Truncate(time.Microsecond)}
	if t.Revision != nil {
		p.Revision = t.Revision()
	}
	return p
}

// Needed returns Archived, the index from which the member must retain its log. ok is false once the extra log,
// extraBytes, exceeds LogBytesMax.
func (t *Timeline) Needed(extraBytes int64) (from raft.Index, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.archived, extraBytes <= t.LogBytesMax && !t.isSuspended.Load()
}

// Suspend is for a member without an archive. It keeps no log then, and only the mark for a later uploader.
func (t *Timeline) Suspend() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isSuspended.Store(true)
	t.marks = slices.Clone(t.marks[max(len(t.marks)-1, 0):])
	t.coarse, t.archived, t.late, t.bounds = 0, 0, nil, nil
}

// Resume ends Suspend, and sets LogBytesMax.
func (t *Timeline) Resume(logBytesMax int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isSuspended.Store(false)
	t.LogBytesMax = logBytesMax
}

// Applied records a batch of entries that ends at i. The applier calls it.
func (t *Timeline) Applied(first, i raft.Index, term raft.Term, d Digest) {
	now := t.Now()
	m := mark{index: i, term: term, micros: now.UnixMicro(), since: i}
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
		if t.isSuspended.Load() {
			t.marks[0] = m
			return
		}
		t.checkLate(previous.index, i, now)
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

// indexRange is the entries in (After, Last]. None of them was committed before Since, which may be zero.
type indexRange struct {
	After raft.Index `json:"after"`
	Last  raft.Index `json:"last"`
	Since time.Time  `json:"since,omitzero"`
}

// bound records that no entry after an index was committed before some time.
type bound struct {
	index raft.Index
	at    time.Time
}

const (
	// lateAfter is the precision of a point-in-time restore. An entry is late if it may have been committed more than
	// this long before its mark, whatever the cause: a restart, a partition, a paused process, a slow disk or state
	// machine.
	lateAfter = 250 * time.Millisecond
	// lateMax bounds the ranges of late entries. Further ones extend the last.
	lateMax = 256
	// boundsMax limits Timeline.bounds. Further bounds are dropped, which makes entries late.
	boundsMax = 4096
	// backlogMax is the longest time for which messages count as stale after a gap in the leader's messages.
	backlogMax = 2 * time.Second
)

// Leads records the leader's own commit index, before any other member learns it. The entries up to the first that it
// commits may have been committed by its predecessor.
func (t *Timeline) Leads(term raft.Term, commit raft.Index) {
	if t.isSuspended.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enterTerm(term)
	if l := &t.led; term != l.term {
		l.term, l.commit, l.own = term, commit, false
	} else if commit > l.commit {
		if l.own {
			t.addBound(l.commit, t.Now())
		}
		l.commit, l.own = commit, true
	}
}

// Heard records the commit index in a message from the leader. After a gap in its messages, the next ones may have been
// buffered for as long as the gap, so their commit index may be stale.
func (t *Timeline) Heard(term raft.Term, i raft.Index) {
	if t.isSuspended.Load() {
		return
	}
	now := t.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.enterTerm(term)
	if silence := now.Sub(t.heardAt).Abs(); silence > lateAfter && !t.heardAt.IsZero() {
		t.staleUntil = now.Add(min(silence, backlogMax))
	}
	t.heardAt = now
	//mutant:false archive-stale-heartbeat-trusted
	if !now.Before(t.staleUntil) {
		t.addBound(i, now)
	}
}

// enterTerm moves the last bound back in time when the term changes: its leader may have been deposed for a while
// without knowing.
func (t *Timeline) enterTerm(term raft.Term) {
	if n := len(t.bounds); n > 0 && term != t.term {
		t.bounds[n-1].at = t.bounds[n-1].at.Add(-backlogMax)
	}
	t.term = term
}

func (t *Timeline) addBound(i raft.Index, at time.Time) {
	if n := len(t.bounds); n > 0 && t.bounds[n-1].index == i {
		t.bounds[n-1].at = at
	} else if n == 0 || n < boundsMax && t.bounds[n-1].index < i {
		t.bounds = append(t.bounds, bound{i, at})
	}
}

// checkLate records the entries in (after, last] as late, unless they were committed just before now. It splits them at
// the bounds, so that each range has the latest time before which none of its entries was committed.
func (t *Timeline) checkLate(after, last raft.Index, now time.Time) {
	for after < last {
		for len(t.bounds) > 1 && t.bounds[1].index <= after {
			t.bounds = t.bounds[1:]
		}
		r, next := indexRange{After: after, Last: last}, t.bounds
		if len(next) > 0 && next[0].index <= after {
			r.Since, next = next[0].at, next[1:]
		}
		if !r.Since.IsZero() && now.Sub(r.Since) <= lateAfter {
			return
		}
		if len(next) > 0 {
			r.Last = min(last, next[0].index)
		}
		n := len(t.late)
		extendsLast := n > 0 && after <= t.late[n-1].Last && t.late[n-1].Since.Equal(r.Since)
		if n == lateMax || extendsLast {
			t.late[n-1].Last = r.Last
		} else {
			t.late = append(t.late, r)
		}
		after = r.Last
	}
}

// lateIn returns the late parts of a segment that can change the state. Entries before the first mark count too.
func (t *Timeline) lateIn(s *segment) (late []indexRange) {
	isCommand := func(e raft.Entry) bool { return e.Type == raft.EntryCommand }
	for _, r := range append([]indexRange{{Last: t.marks[0].index}}, t.late...) {
		r = indexRange{max(r.After, s.After.Index), min(r.Last, s.Last.Index), r.Since.UTC()}
		if r.After < r.Last && slices.ContainsFunc(s.entries[r.After-s.After.Index:r.Last-s.After.Index], isCommand) {
			late = append(late, r)
		}
	}
	return late
}

// add appends a mark, replacing the previous one if both are in the same time slot. Keeping the later one ensures that
// a point-in-time restore never includes entries applied after that time.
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

// around returns the last mark before entry i, and the first one from there on.
func (t *Timeline) around(i raft.Index) (known []lineage.Fingerprint) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := searchMarks(t.marks, i)
	for _, m := range t.marks[max(n-1, 0):min(n+1, len(t.marks))] {
		known = append(known, lineage.Fingerprint{Term: m.term, Index: m.index, Sum: lineage.SumPosition})
	}
	return known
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

// currentUntil returns the last time at which the state at entry i was the newest one, if this member knows it.
func (t *Timeline) currentUntil(i raft.Index) (_ time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := searchMarks(t.marks, i+1)
	if n == 0 {
		return time.Time{}, false
	} else if n == len(t.marks) {
		return t.Now(), true
	}
	// A write that was applied late, as after a restart, may have been acknowledged long before its mark. Without
	// revisions it looks like a new leader's empty entry, which would make an idle cluster's backup seem old.
	for _, r := range t.late {
		last := t.marks[min(searchMarks(t.marks, r.Last), len(t.marks)-1)]
		//mutant:false archive-late-write-counts-as-recent
		if r.Last > i && last.revision != t.marks[n-1].revision && r.Since.Before(t.marks[n].point().Time) {
			return r.Since, !r.Since.IsZero()
		}
	}
	return t.marks[n].point().Time, true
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
