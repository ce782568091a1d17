package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Of eight groups, two are busy at a time, while the others' entries stay where they were written. The log stays within
// the space bound in doc.go, and loses nothing.
func TestColdGroupsPinNothing(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 8))
	d := memfs.New()
	l := mustOpen(t, d, small)
	m := model{}
	moved := uint64(0)
	batches := 1500
	if raceEnabled {
		batches = 400
	}
	for i := range batches {
		id := raft.GroupID(1 + (i/100+rnd.IntN(2))%8)
		g := m.group(id)
		s := Save{Group: id, HardState: stateOf(max(1, g.state.CurrentTerm+raft.Term(rnd.IntN(12)/11)))}
		if last := g.last(); last > g.base+6 && rnd.IntN(3) > 0 {
			s.First = last - raft.Index(rnd.IntN(5))
			s.BaseTerm = g.term(s.First - 1)
		}
		for k := range 1 + rnd.IntN(3) {
			s.Entries = append(s.Entries, raft.Entry{
				Term: s.HardState.CurrentTerm, Index: g.last() + 1 + raft.Index(k),
				Data: []byte(fmt.Sprint(i, strings.Repeat("x", rnd.IntN(1500)))),
			})
		}
		mustAppend(t, l, s)
		m = m.apply([]Save{s})
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
		st := l.Stats()
		bytes := bytesOf(t, d)
		if bytes != st.Bytes || bytes > liveDivisor*st.Live+int64(pinnedMin+2+small.SparesMax)*small.SegmentBytes {
			t.Fatalf("after %d batches the directory has %d bytes, but Stats reports %+v", i, bytes, st)
		}
		if i%100 == 99 {
			moved += st.Moved
			l = mustRecover(t, d, small, m)
		}
	}
	if moved < 5*blockBytes {
		t.Errorf("%d bytes were moved", moved)
	}
}

// pinned returns a log whose oldest segment holds only dead records, and some entries of an idle group.
func pinned(t *testing.T, saves ...Save) (*memfs.FS, *Log, model) {
	t.Helper()
	d := memfs.New()
	l := mustOpen(t, d, small)
	mustAppend(t, l, saves...)
	m := fill(t, l, model{}.apply(saves), 30, 3)
	if err := l.prepareNext(); err != nil {
		t.Fatal(err)
	}
	if len(l.segments) < 5 || l.segments[0].live == 0 {
		t.Fatalf("%d segments, %d bytes alive in the oldest", len(l.segments), l.segments[0].live)
	}
	return d, l, m
}

func prepare(t *testing.T, l *Log, times int) {
	t.Helper()
	for range times {
		if err := l.Prepare(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestMovedEntriesAreTheSame(t *testing.T) {
	partly := put(2, 1, 1, "a", "b", "c", "d", "e")
	for _, c := range []struct {
		name  string
		saves []Save
	}{
		{"one record", []Save{partly}},
		{"many records", []Save{
			partly, put(2, 1, 6, "f"), put(2, 3, 7, "g"), put(2, 4, 8, "h", "i"), put(3, 1, 1, "x"),
		}},
		{"superseded in part", []Save{partly, put(2, 2, 4, "D")}},
		{"forgotten in part", []Save{partly, compactTo(2, 1, 3, 1)}},
		{"both in one record", []Save{partly, compactTo(2, 1, 3, 1), put(2, 2, 5, "E")}},
		{"behind a snapshot", []Save{partly, install(2, 2, 60, 2, "x", "y")}},
		{"a large one", []Save{put(2, 1, 1, strings.Repeat("x", 5000), "b")}},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, l, m := pinned(t, c.saves...)
			for range 3 { // they are moved repeatedly
				before := l.segments[0]
				prepare(t, l, 3)
				if l.segments[0] == before || l.Stats().Moved == 0 {
					t.Fatalf("the oldest segment is still there: %+v", l.Stats())
				}
				for _, id := range []raft.GroupID{1, 2} {
					if err := sameEntries(l, id, m.group(id)); err != nil {
						t.Fatal(err)
					}
				}
				m = fill(t, l, m, 30, 3)
				mustRecover(t, d.KillClone(), small, m)
				mustRecover(t, d.CrashClone(memfs.CrashConfig{}), small, m)
			}
			more := put(2, 9, lastOf(m, 2)+1, "more")
			mustAppend(t, l, more)
			mustRecover(t, d, small, m.apply([]Save{more}))
		})
	}
}

// Other appends happen between reading the entries to be moved and writing them.
func TestMovesThatComeTooLate(t *testing.T) {
	cold := []Save{put(2, 1, 1, "a", "b", "c", "d", "e"), put(2, 1, 6, "f", "g")}
	for _, c := range []struct {
		name string
		save Save
	}{
		{"nothing", Save{Group: 2, HardState: stateOf(1)}},
		{"appended to", put(2, 1, 8, "h")},
		{"superseded", put(2, 2, 1, "A")},
		{"superseded in part", put(2, 2, 4, "D")},
		{"superseded the second record", put(2, 2, 6, "F", "G")},
		{"forgotten", compactTo(2, 1, 8, 1)},
		{"forgotten in part", compactTo(2, 1, 3, 1)},
		{"forgotten the first record", compactTo(2, 1, 6, 1)},
		{"a snapshot", install(2, 2, 4, 2, "D")},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, l, m := pinned(t, cold...)
			pieces := l.movable(1 << 20)
			if len(pieces) != 2 {
				t.Fatalf("%d records are to be moved", len(pieces))
			}
			mustAppend(t, l, c.save)
			m = m.apply([]Save{c.save})
			if ok, err := l.moveRecords(pieces); !ok || err != nil {
				t.Fatal(ok, err)
			}
			if err := errors.Join(sameEntries(l, 2, m.group(2)), checkIndex(l)); err != nil {
				t.Fatal(err)
			}
			if l.segments[0].live > 0 {
				t.Errorf("%d bytes are still alive in the oldest segment", l.segments[0].live)
			}
			if ok, err := l.moveRecords(pieces); !ok || err != nil { // there is nothing left to do
				t.Fatal(ok, err)
			}
			prepare(t, l, 2)
			mustRecover(t, d, small, m)
		})
	}
}

// An Append fails while entries to be moved are being read. They must not be written then: a frame after a missing one
// looks like corruption, so the next Open would reject a log that has all acknowledged data.
func TestD3_NothingIsMovedAfterAFailure(t *testing.T) {
	d, l, m := pinned(t, put(2, 1, 1, "a"))
	m = fill(t, l, m, 1, 3) // into a segment that has free space
	pieces := l.movable(1)
	fault := &memfs.Fault{N: 1, Err: syscall.EIO, Match: func(op memfs.Op, _ string) bool { return op == memfs.OpSync }}
	d.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpReadAt && !fault.Fired() {
			if err := l.Append([]Save{put(1, 1, lastOf(m, 1)+1, "b")}); !errors.Is(err, ErrFailed) {
				t.Errorf("Append: %v", err)
			}
		}
		return fault.Hook(op, name)
	})
	if _, err := l.moveRecords(pieces); !errors.Is(err, ErrFailed) || !fault.Fired() {
		t.Errorf("moved: %v", err)
	}
	mustRecover(t, d.CrashClone(memfs.CrashConfig{}), small, m)
}

// Vouch confirms the durability of moved entries like that of any others.
func TestMovesAreConfirmed(t *testing.T) {
	d, l, m := pinned(t, put(2, 1, 1, "a"))
	if err := l.Vouch(); err != nil {
		t.Fatal(err)
	}
	if ok, err := l.moveRecords(l.movable(1)); !ok || err != nil {
		t.Fatal(ok, err)
	}
	at, file := l.offset-blockBytes, segmentPath(int(l.tail.seq))
	if err := l.Vouch(); err != nil {
		t.Fatal(err)
	}
	mustRecover(t, d.KillClone(), small, m)
	if err := d.Flip(file, at+frameHeaderBytes, 1); err != nil {
		t.Fatal(err)
	}
	mustReject(t, d)
}

// Nothing is moved for a busy group, whose entries are soon compacted anyway, nor in a log that is mostly live.
func TestNothingIsMovedInVain(t *testing.T) {
	for kept := range raft.Index(40) {
		d := memfs.New()
		l := mustOpen(t, d, small)
		m := model{}
		for range 200 {
			m = fill(t, l, m, 1, 1+kept)
			prepare(t, l, 1)
		}
		if st := l.Stats(); st.Moved > 0 || st.Recycled < 10 {
			t.Errorf("%d entries kept: %+v", kept, st)
		}
	}
}

// A frame of moved entries blocks Append, so it is small. Each call moves about as much as was appended since the last
// one.
func TestMovesAreBounded(t *testing.T) {
	d := memfs.New()
	l := mustOpen(t, d, Options{ID: small.ID, SegmentBytes: 1 << 20})
	m := model{}
	for i := range 20 {
		s := put(2, 1, raft.Index(i+1), strings.Repeat("x", 3500))
		mustAppend(t, l, s)
		m = m.apply([]Save{s})
	}
	m = fill(t, l, m, 4*256, 1)
	l.moveMark = l.Stats().Written
	largest, frames, calls := 0, 0, 0
	for before := l.segments[0]; l.segments[0] == before && calls < 100; calls++ {
		m = fill(t, l, m, 1, 1)
		was := l.Stats()
		prepare(t, l, 1)
		is := l.Stats()
		frames += int(is.Appends - was.Appends)
		largest = max(largest, int(is.Written-was.Written))
	}
	if largest > 2*blockBytes || frames != 20 || calls > 12 {
		t.Errorf("moved in %d frames and %d calls, at most %d bytes in one", frames, calls, largest)
	}
	mustRecover(t, d, Options{ID: small.ID, SegmentBytes: 1 << 20}, m)
}

// Moving entries must not stop a log on a full disk.
func TestD9_MovingMakesNoSegment(t *testing.T) {
	d, l, m := pinned(t, put(2, 1, 1, strings.Repeat("x", 3000)))
	d.SetCapacity(bytesOf(t, d))
	for l.next != nil || l.offset < l.tail.size {
		m = fill(t, l, m, 1, 3)
	}
	if err := l.Prepare(); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrFailed) {
		t.Fatalf("Prepare: %v", err)
	}
	d.SetCapacity(0)
	m = fill(t, l, m, 1, 3)
	prepare(t, l, 3)
	if st := l.Stats(); st.Moved == 0 || st.Recycled == 0 {
		t.Errorf("stats %+v", st)
	}
	mustRecover(t, d, small, m)
}

// An entry that cannot be read for moving is lost, and the log must not continue as if it still had it.
func TestMovingFindsRot(t *testing.T) {
	d, l, _ := pinned(t, put(2, 1, 1, "a"))
	if err := d.Flip(segmentPath(1), blockBytes+frameHeaderBytes+8, 1); err != nil {
		t.Fatal(err)
	}
	err := l.Prepare()
	if !errors.Is(err, ErrFailed) || !errors.Is(err, ErrCorrupt) ||
		!strings.Contains(err.Error(), "group 2 entries 1..1") {
		t.Fatalf("Prepare: %v", err)
	}
}
