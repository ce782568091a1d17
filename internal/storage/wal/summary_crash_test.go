package wal

import (
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestSummaryAfterPowerFailure cuts the power before each operation, and loses the segments. The summary has every term
// and configuration that was acknowledged.
func TestSummaryAfterPowerFailure(t *testing.T) { forEachLayout(t, testSummaryAfterPowerFailure) }

func testSummaryAfterPowerFailure(t *testing.T, o Options) {
	fsys := memfs.New()
	l, err := Open(fsys, "data/wal", o)
	noError(t, err)
	mustAppend(t, l, put(1, 1, 1, "a"), put(2, 1, 1, "idle"))
	want := l.Summary(1)
	check := func(op memfs.Op, name string) error {
		crashed := fsys.KillClone()
		noError(t, crashed.SyncDir("data")) // a name can be durable before the file's content
		for _, disk := range []*memfs.FS{fsys, crashed} {
			s, err := Salvage(disk.CrashClone(memfs.CrashConfig{}), "data/lost", o)
			noError(t, err)
			got := s.Group(1)
			hasPromises := got.HardState.CurrentTerm >= want.HardState.CurrentTerm &&
				got.Members.Index >= want.Members.Index && s.Group(2).LastIndex == 1
			if !s.Summarized || !hasPromises || s.Complete && got.LastIndex < want.LastIndex {
				t.Fatalf("before %v %s: intact: %v, with %+v, want %+v", op, name, s.Summarized, got, want)
			}
		}
		return nil
	}
	fsys.SetHook(check)
	for term := raft.Term(2); term < 5; term++ {
		mustAppend(t, l, put(1, term, want.LastIndex+1, "b"))
		want = l.Summary(1)
		noError(t, l.NoteMembers(1, raft.Entry{Index: want.LastIndex, Data: []byte{byte(term)}}))
		mustAppend(t, l, put(1, term, want.LastIndex+1, "c"))
		want = l.Summary(1)
		if term == 2 { // the next record replaces the files
			l.summary.size, l.external.size = 0, 0
		}
	}
	noError(t, l.Close())
	check(memfs.OpOpen, "the log")
}

// TestCorruptLastVoteInSummary: it must not look like the end of the file, which would bring the previous vote back.
func TestCorruptLastVoteInSummary(t *testing.T) {
	fsys, l := openOnOwnDisk(t)
	mustAppend(t, l, put(1, 2, 2, "b"))
	for _, f := range []*summaryFile{&l.summary.summaryFile, &l.external.summaryFile} {
		noError(t, fsys.Flip(f.name, f.offset-1, 1))
		if s, err := readSummary(fsys, f.name, l.id); err != nil || s.intact {
			t.Errorf("%s: intact: %v, %v", f.name, s.intact, err)
		}
	}
}

// TestAppendDuringSyncSummary: the next call has that batch.
func TestAppendDuringSyncSummary(t *testing.T) {
	for _, isFull := range []bool{false, true} {
		fsys, l := openOnOwnDisk(t)
		mustAppend(t, l, put(1, 1, 2, "b"))
		if isFull {
			l.external.size = 0
		}
		fsys.SetHook(func(memfs.Op, string) error {
			fsys.SetHook(nil)
			return l.Append([]Save{put(1, 1, 3, "c")})
		})
		noError(t, l.SyncSummary())
		noError(t, l.SyncSummary())
		if last := salvageWithoutLogDisk(t, fsys).Group(1).LastIndex; last != 3 {
			t.Errorf("full: %v: the summary ends at %d", isFull, last)
		}
	}
}

// TestCorruptLocalSummaryLeavesTheEndUnknown: the segment that its last readable record names may not be the last one.
func TestCorruptLocalSummaryLeavesTheEndUnknown(t *testing.T) {
	fsys, l := openOnOwnDisk(t)
	second := l.summary.offset
	fillSegments(t, l)
	noError(t, fsys.Flip(l.summary.name, second, 1))
	if s, err := readSummaries(fsys, "data/wal", onOwnDisk); err != nil || s.segment != unknownSegment {
		t.Errorf("the last segment is %d: %v", s.segment, err)
	}
}

// TestFailedCloseDoesNotSeal: after a failed fsync, nothing is known about the end of the log.
func TestFailedCloseDoesNotSeal(t *testing.T) {
	fsys, l := openOnOwnDisk(t)
	isLogSync := func(op memfs.Op, name string) bool { return op == memfs.OpSync && !isOnOtherDisk(name) }
	fsys.SetHook((&memfs.Fault{N: 1, Err: syscall.EIO, Match: isLogSync}).Hook)
	if err := l.Close(); err == nil || salvageWithoutLogDisk(t, fsys).Complete {
		t.Errorf("Close returns %v, or has sealed the summary", err)
	}
}

// TestCloseAfterAFailedRotation: the prepared segment was too small, and is closed already.
func TestCloseAfterAFailedRotation(t *testing.T) {
	fsys, l := openOnOwnDisk(t)
	fillSegments(t, l)
	noError(t, l.prepareNext())
	fsys.SetHook((&memfs.Fault{N: 1, Err: syscall.EIO}).Hook)
	if l.Append([]Save{put(2, 1, 2, strings.Repeat("x", int(l.next.size)))}) == nil {
		t.Fatal("the append succeeds")
	}
	noError(t, l.Close())
}
