package wal

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestBadSectorInEachBatch: Open rejects the log, even if the sector could pass for its end. Salvage loses only that
// batch, and knows that it has lost it.
func TestBadSectorInEachBatch(t *testing.T) {
	o := small
	o.Summary = "data/summary"
	for i := range sampleBatches {
		s := &sample{disk: memfs.New(), models: []model{{}}}
		s.log = mustOpen(t, s.disk, o)
		for n := range sampleBatches {
			s.append(t, n)
		}
		refs, err := s.log.pinRecords(1, 1, sampleBatches, 1<<20)
		noError(t, err)
		file, offset := segmentPath(int(refs[i].segment.seq)), int64(refs[i].offset)
		disk := readfaults.BadSector(s.disk.CrashClone(memfs.CrashConfig{}), file, offset, syscall.EIO)
		if _, err := Open(disk, dir, o); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("batch %d: Open returns %v", i, err)
		}
		old, err := Salvage(disk, dir, o)
		noError(t, err)
		lost := []Range{{Group: 1, First: refs[i].first, Last: refs[i].first}}
		if i < sampleBatches-1 && !slices.Equal(old.Lost(1), lost) {
			t.Errorf("batch %d: lost %v, want %v", i, old.Lost(1), lost)
		}
		if old.Complete && old.Group(1).LastIndex != sampleBatches {
			t.Errorf("batch %d: the log is taken to end at entry %d", i, old.Group(1).LastIndex)
		}
	}
}

func TestBadSectorInSummary(t *testing.T) {
	o, disk := small, memfs.New()
	o.Summary = "data/summary"
	l := mustOpen(t, disk, o)
	mustAppend(t, l, put(1, 1, 1, "a"))
	noError(t, l.Close())
	l, err := Open(readfaults.BadSector(disk, o.Summary, 0, syscall.EIO), dir, o)
	noError(t, err)
	if last := l.Group(1).LastIndex; last != 1 {
		t.Errorf("the log ends at entry %d", last)
	}
}

// TestFailingReadsOfOpenLog: a bad sector starts a repair, and a lack of memory does not.
func TestFailingReadsOfOpenLog(t *testing.T) {
	for name, read := range map[string]func(*Log) error{
		"Entries": func(l *Log) error { _, err := l.Entries(1, 1, 1, 1); return err },
		"Scrub":   func(l *Log) error { _, err := l.Scrub(new(Cursor), 1<<20); return err },
		"summary": func(l *Log) error { return l.scrubSummaries(true) },
	} {
		for cause, want := range map[syscall.Errno]bool{syscall.EIO: true, syscall.ENOMEM: false} {
			o, disk, found := small, memfs.New(), false
			o.Summary, o.Corrupt = "data/summary", func(error) { found = true }
			l := mustOpen(t, disk, o)
			mustAppend(t, l, put(1, 1, 1, "a"))
			isRead := func(op memfs.Op, _ string) bool { return op == memfs.OpReadAt }
			disk.SetHook((&memfs.Fault{N: 1, Err: cause, Final: true, Match: isRead}).Hook)
			err := read(l)
			if found != want || want && errors.Is(err, ErrFailed) || !want && !errors.Is(err, cause) {
				t.Errorf("%s, %v: found corruption: %v; the error is %v", name, cause, found, err)
			}
		}
	}
}
