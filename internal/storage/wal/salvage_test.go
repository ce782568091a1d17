package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

var withSummary = Options{ID: 3, SegmentBytes: 16 * blockBytes, Summary: "data/summary"}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dataAt(g raft.GroupID, i raft.Index, t raft.Term) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%d/%d/%d ", g, i, t), 1+int(i*37)%500)
}

// randomLog writes votes, entries that supersede others, and compactions of three groups, with restarts in between.
func randomLog(t testing.TB, r *rand.Rand, o Options) (*memfs.FS, *Log) {
	fsys := memfs.New()
	l, err := Open(fsys, "data/wal", o)
	noError(t, err)
	for range 1 + r.IntN(40) {
		id := raft.GroupID(1 + r.IntN(3))
		g := l.Group(id)
		s, next := Save{Group: id, HardState: g.HardState}, g.LastIndex+1
		switch n := r.IntN(10); {
		case n == 0 || g.FirstIndex == 0:
			s.HardState = raft.HardState{CurrentTerm: g.HardState.CurrentTerm + 1, VotedFor: raft.NodeID(r.IntN(3))}
			next = max(g.FirstIndex, 1, next-min(next, 2))
		case n == 1:
			s.First = (g.FirstIndex + next) / 2
			s.BaseTerm, _ = g.Term(s.First - 1)
		case n == 2:
			noError(t, l.Close())
			l, err = Open(fsys, "data/wal", o)
			noError(t, err)
		}
		for i := range raft.Index(r.IntN(4)) {
			term := s.HardState.CurrentTerm
			s.Entries = append(s.Entries, raft.Entry{Index: next + i, Term: term, Data: dataAt(id, next+i, term)})
		}
		noError(t, errors.Join(l.Append([]Save{s}), l.Prepare()))
	}
	return fsys, l
}

// corruptFile flips a bit in a file, truncates it or deletes it.
func corruptFile(t *testing.T, r *rand.Rand, fsys *memfs.FS, name string) (flipped bool) {
	f, err := fsys.Open(name)
	noError(t, err)
	defer f.Close()
	size, _ := f.Size()
	at := r.Int64N(size/blockBytes)*blockBytes + r.Int64N(200)
	if strings.Contains(name, "summary") {
		at = r.Int64N(400)
	}
	switch r.IntN(3) {
	case 0:
		noError(t, fsys.Remove(name))
	case 1:
		noError(t, f.Truncate(at))
	default:
		noError(t, fsys.Flip(name, at, 1<<r.IntN(8)))
		return true
	}
	return false
}

func anySegment(r *rand.Rand, fsys *memfs.FS) string {
	names, _ := fsys.List("data/wal")
	names = slices.DeleteFunc(names, func(name string) bool { return name == localSummaryName })
	return path.Join("data/wal", names[r.IntN(len(names))])
}

func TestSalvageKnowsWhatWasPromised(t *testing.T) {
	long.Sweep(t)
	forEachLayout(t, testSalvageKnowsWhatWasPromised)
}

func forEachLayout(t *testing.T, test func(*testing.T, Options)) {
	t.Run("one disk", func(t *testing.T) { test(t, withSummary) })
	t.Run("own disk", func(t *testing.T) { test(t, onOwnDisk) })
}

func testSalvageKnowsWhatWasPromised(t *testing.T, o Options) {
	var lost, incomplete int
	for seed := range uint64(900) {
		r := rand.New(rand.NewPCG(seed, 0))
		fsys, l := randomLog(t, r, o)
		want, closed, powerLoss, twice := l.Groups(), seed%3 == 0, seed%3 == 1, seed%5 == 0
		if closed {
			noError(t, l.Close())
		}
		if fsys = fsys.KillClone(); powerLoss {
			fsys = fsys.CrashClone(memfs.CrashConfig{})
		}
		flipped := corruptFile(t, r, fsys, anySegment(r, fsys))
		if twice {
			corruptFile(t, r, fsys, []string{o.Summary, l.summary.name}[seed%2])
		}
		if read, err := Read(fsys, "data/wal", o); err == nil {
			// A flip in the last frame looks like a torn write, unless the summary has that frame.
			if !(powerLoss && flipped) && !twice && fmt.Sprint(read.Groups()) != fmt.Sprint(want) {
				t.Fatalf("seed %d: undetected loss: %v, want %v", seed, read.Groups(), want)
			}
			continue
		}
		s, err := Salvage(fsys, "data/wal", o)
		noError(t, err)
		if !twice && (!s.Summarized || closed && !s.Complete) {
			t.Fatalf("seed %d: summarized %v, complete %v", seed, s.Summarized, s.Complete)
		}
		if !s.Summarized {
			continue
		}
		if !s.Complete {
			incomplete++
		}
		noError(t, s.WriteSummary("data/rebuilding"))
		again, err := Salvage(fsys, "data/wal", Options{ID: 3, Summary: "data/rebuilding"})
		if noError(t, err); again.Complete != s.Complete {
			t.Fatalf("seed %d: complete %v, and %v when the rebuild reads it again", seed, s.Complete, again.Complete)
		}
		for _, w := range want {
			g := s.Group(w.Group)
			is, _ := g.Term(w.LastIndex)
			was, _ := w.Term(w.LastIndex)
			if g.HardState != w.HardState || s.Complete && (g.LastIndex != w.LastIndex || is != was) {
				t.Fatalf("seed %d: complete %v: %+v, want %+v", seed, s.Complete, g, w)
			}
			for i := g.FirstIndex; i <= g.LastIndex; i++ {
				es, err := s.Entries(g.Group, i, i, 0)
				term, _ := g.Term(i)
				if slices.ContainsFunc(s.Lost(g.Group), func(r Range) bool { return r.First <= i && i <= r.Last }) {
					lost++
				} else if err != nil || !bytes.Equal(es[0].Data, dataAt(g.Group, i, term)) {
					t.Fatalf("seed %d: group %d, entry %d: %v", seed, g.Group, i, err)
				}
			}
		}
		next, err := s.Successor("data/new", Options{ID: 3, SegmentBytes: segmentBytesMin}, 0)
		if noError(t, err); next.Position() <= l.Position() {
			t.Fatalf("seed %d: position %d after %d", seed, next.Position(), l.Position())
		}
	}
	if lost == 0 || incomplete == 0 {
		t.Errorf("%d lost entries, %d lost ends", lost, incomplete)
	}
}

func TestOpenLogEvacuatesCorruptFiles(t *testing.T) {
	forEachLayout(t, testOpenLogEvacuatesCorruptFiles)
}

func testOpenLogEvacuatesCorruptFiles(t *testing.T, o Options) {
	found := 0
	o.Corrupt, o.Evidence = func(error) { found++ }, "data/corrupt/segment"
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 1))
		fsys, l := randomLog(t, r, o)
		if seed%5 == 0 {
			corruptFile(t, r, fsys, o.Summary)
		}
		corruptFile(t, r, fsys, anySegment(r, fsys))
		noError(t, l.CheckFiles())
		for c, done := new(Cursor), false; !done; {
			var err error
			done, err = l.Scrub(c, 3*blockBytes)
			noError(t, err)
		}
		for range 50 {
			noError(t, l.Prepare())
			unreadable, _ := l.Evacuating()
			for _, u := range unreadable {
				g := l.Group(u.Group)
				if base, ok := g.Term(u.Last); ok {
					compact := Save{Group: u.Group, HardState: g.HardState, First: u.Last + 1, BaseTerm: base}
					noError(t, l.Append([]Save{compact}))
				}
			}
		}
		read, err := Read(fsys.CrashClone(memfs.CrashConfig{}), "data/wal", o)
		if _, still := l.Evacuating(); err != nil || still || fmt.Sprint(read.Groups()) != fmt.Sprint(l.Groups()) {
			t.Fatalf("seed %d: evacuating %v: %v", seed, still, err)
		}
		if s, _ := readSummary(fsys, o.Summary, o.ID); !s.intact {
			t.Fatalf("seed %d: the summary is still corrupt", seed)
		}
	}
	if found < 100 {
		t.Errorf("found %d corrupt files", found)
	}
}

// TestExtendedFiles: a file that has grown is not read to its end, but a large record is.
func TestExtendedFiles(t *testing.T) {
	const size = firstReadBytes + blockBytes
	fsys, l := randomLog(t, rand.New(rand.NewPCG(1, 1)), withSummary)
	segment := l.path(segmentName(l.tail.seq))
	noError(t, l.Close())
	largeRecord := append(summaryHeader(3, 0), 0xff, 0xff, 0xff, 0xff)
	for _, test := range []struct {
		name        string
		start       []byte
		mayContinue func([]byte) bool
		want        int
	}{
		{segment, nil, segmentMayContinue, firstReadBytes},
		{withSummary.Summary, nil, summaryMayContinue, firstReadBytes},
		{withSummary.Summary, largeRecord, summaryMayContinue, size},
	} {
		f, err := fsys.Open(test.name)
		noError(t, err)
		_, errStart := f.WriteAt(test.start, 0)
		_, errEnd := f.WriteAt([]byte{0}, size-1)
		noError(t, errors.Join(errStart, errEnd, f.Close()))
		if b, err := readFile(fsys, test.name, nil, test.mayContinue); len(b) != test.want || err != nil {
			t.Errorf("%s: read %d bytes, want %d: %v", test.name, len(b), test.want, err)
		}
	}
}

func TestSummaryGolden(t *testing.T) {
	s := summary{position: 9, segment: 2, sealed: true, intact: true, groups: map[raft.GroupID]*Summary{1: {
		Recovered: Recovered{
			Group: 1, HardState: raft.HardState{CurrentTerm: 4, VotedFor: 2}, FirstIndex: 5, BaseTerm: 1, LastIndex: 8,
			Terms: []raft.TermRun{{First: 5, Term: 2}, {First: 7, Term: 4}},
		},
		Members: raft.Entry{Index: 6, Data: []byte("c")},
	}}}
	const want = "42414c53415355310300000000000000350000000000000024fae637" +
		"11000000af83dde00902010104020805010205020704060163"
	if b := s.encode(3); fmt.Sprintf("%x", b) != want || !reflect.DeepEqual(decodeSummary(b, 3), s) {
		t.Errorf("encoded as %x, decoded as %+v", b, decodeSummary(b, 3))
	}
}

func FuzzSummary(f *testing.F) {
	f.Add([]byte{9, 2, 1, 1, 4, 2, 8, 5, 1, 2, 5, 2, 7, 4, 6, 1, 'c'})
	f.Fuzz(func(t *testing.T, body []byte) {
		decodeSummary(body, 3)
		record := append(make([]byte, summaryRecordHeaderBytes), body...)
		endSummaryRecord(record, logSeed(3))
		s := decodeSummary(append(summaryHeader(3, 0), record...), 3)
		if again := decodeSummary(s.encode(3), 3); again.intact && !reflect.DeepEqual(again.groups, s.groups) {
			t.Fatalf("%+v became %+v", s, again)
		}
	})
}
