package wal

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

var onOwnDisk = Options{ID: 3, SegmentBytes: 16 * blockBytes, Summary: "data/summary", OwnDisk: true}

func openOnOwnDisk(t *testing.T) (*memfs.FS, *Log) {
	fsys := memfs.New()
	l, err := Open(fsys, "data/wal", onOwnDisk)
	noError(t, err)
	mustAppend(t, l, put(1, 1, 1, "a"), put(2, 1, 1, "a"))
	return fsys, l
}

// fillSegments appends to group 1 across several rotations.
func fillSegments(t *testing.T, l *Log) {
	for range 40 {
		mustAppend(t, l, put(1, 1, l.Group(1).LastIndex+1, "b"))
		noError(t, l.Prepare())
	}
}

func isOnOtherDisk(name string) bool { return !strings.HasPrefix(name, "data/wal") }

// The log is used while each operation on the other disk is in progress.
func TestOwnDiskDoesNotWaitForTheOther(t *testing.T) {
	fsys, l := openOnOwnDisk(t)
	fillSegments(t, l)
	stalled, stalls := false, 0
	fsys.SetHook(func(op memfs.Op, name string) error {
		if !isOnOtherDisk(name) {
			return nil
		}
		if stalled || !l.writing.TryLock() {
			t.Fatalf("appends wait for %v of %s", op, name)
		}
		l.writing.Unlock()
		stalled = true
		fillSegments(t, l)
		noError(t, l.Vouch())
		stalled, stalls = false, stalls+1
		return nil
	})
	_, err := l.Scrub(new(Cursor), 1<<30)
	noError(t, errors.Join(err, l.CheckFiles(), l.SyncSummary()))
	if stalls == 0 {
		t.Error("the other disk was not used")
	}
}

func salvageWithoutLogDisk(t *testing.T, fsys *memfs.FS) *Salvaged {
	s, err := Salvage(fsys.CrashClone(memfs.CrashConfig{}), "data/lost", onOwnDisk)
	noError(t, err)
	if !s.Summarized {
		t.Fatal("the external summary is not intact")
	}
	return s
}

func TestExternalSummaryHasAllPromises(t *testing.T) {
	for seed := range uint64(100) {
		fsys, l := randomLog(t, rand.New(rand.NewPCG(seed, 2)), onOwnDisk)
		switch seed % 4 {
		case 0:
			noError(t, l.Remove(1))
		case 1:
			noError(t, l.NoteMembers(1, raft.Entry{Index: l.Group(1).LastIndex, Data: []byte("members")}))
		}
		s := salvageWithoutLogDisk(t, fsys)
		for id := range raft.GroupID(4) {
			got, want := s.Group(id), l.Summary(id)
			if s.Complete || got.HardState != want.HardState || !reflect.DeepEqual(got.Members, want.Members) {
				t.Fatalf("seed %d: complete %v: %+v, want %+v", seed, s.Complete, got, want)
			}
		}
	}
}

func TestExternalSummaryCatchesUp(t *testing.T) {
	for name, update := range map[string]func(*Log) error{
		"SyncSummary": (*Log).SyncSummary,
		"Close":       (*Log).Close,
		"Close after a failure": func(l *Log) error {
			l.fail(syscall.EIO)
			return l.Close()
		},
		"at the maximum lag": func(l *Log) error {
			l.lsn += externalLagMax
			return l.Append([]Save{put(2, 1, 2, "b")})
		},
	} {
		fsys, l := openOnOwnDisk(t)
		fillSegments(t, l)
		noError(t, update(l))
		s := salvageWithoutLogDisk(t, fsys)
		current := s.Position() == l.Position() && s.Group(1).LastIndex == l.Group(1).LastIndex
		if !current || s.Complete != (name == "Close") {
			t.Errorf("%s: position %d of %d, complete %v", name, s.Position(), l.Position(), s.Complete)
		}
	}
}

// Without the local summary, nothing shows that segments have followed those that are left.
func TestExternalSummaryAloneLeavesTheEndUnknown(t *testing.T) {
	fsys, l := openOnOwnDisk(t)
	fillSegments(t, l)
	for _, complete := range []bool{true, false} {
		s, err := Salvage(fsys, "data/wal", onOwnDisk)
		if err != nil || s.Complete != complete {
			t.Fatalf("want complete %v: %+v, %v", complete, s, err)
		}
		noError(t, RemoveSummary(fsys, l.summary.name))
	}
}

func TestFailedExternalSummaryStopsTheLog(t *testing.T) {
	fsys, l := openOnOwnDisk(t)
	fillSegments(t, l)
	fault := &memfs.Fault{N: 1, Err: syscall.EIO, Match: func(op memfs.Op, _ string) bool { return op == memfs.OpSync }}
	fsys.SetHook(fault.Hook)
	for _, err := range []error{l.SyncSummary(), l.external.sync(), l.Append([]Save{put(2, 2, 2, "b")})} {
		if !errors.Is(err, ErrFailed) {
			t.Errorf("got %v", err)
		}
	}
}
