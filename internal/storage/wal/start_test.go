package wal

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// startAfter runs a workload on group 1 with the space-separated operations in words. The caller then reopens the log.
func startAfter(t *testing.T, words string) *workload {
	t.Helper()
	f := &workload{disk: memfs.New(), acked: model{}, pending: model{}}
	var l *Log
	for word := range strings.FieldsSeq(words) {
		var err error
		last := f.acked.group(1).last()
		switch word {
		case "open": // the previous process was killed
			l, err = f.open(f.disk)
		case "append":
			err = f.append(l, []Save{put(1, 1, last+1, "a")})
		case "rotate":
			for tail := l.tail; err == nil && l.tail == tail; last++ {
				err = f.append(l, []Save{put(1, 1, last+1, "a")})
			}
		case "forget": // compact all entries, so that every segment but the last is dead
			err = f.append(l, []Save{compactTo(1, 1, last+1, 1)})
		case "prepare":
			err = l.Prepare()
		default:
			err = errors.New("no such word")
		}
		if err != nil {
			t.Fatalf("%s: %v", word, err)
		}
	}
	return f
}

// Open fails, or loses power, at any operation. The log must still open and have all its data, whichever unsynced
// sectors and names survive. If a segment was prepared, Open reuses its file, perhaps under another number: under the
// old one it would be rejected.
func TestCrashAtEveryOperationOfAStart(t *testing.T) {
	long.Sweep(t)
	seeds := 20
	if raceEnabled {
		seeds = 2
	}
	for _, c := range []struct {
		words    string
		prepared int    // number of the prepared segment; 0 if there is none
		made     uint64 // number of the segment that Open creates
	}{
		{"", 0, 1},
		{"open", 0, 1},
		{"open prepare", 2, 1},
		{"open append", 0, 1},
		{"open append prepare", 2, 1},
		{"open append append", 0, 2},
		{"open append append prepare", 2, 2},
		{"open append open open", 0, 2},
		{"open append open open prepare", 3, 2},
		{"open append rotate forget open prepare", 4, 4}, // a recycled segment
		{"open append rotate forget open prepare open prepare", 5, 4},
	} {
		t.Run(c.words, func(t *testing.T) {
			f := startAfter(t, c.words)
			before := f.disk
			if c.prepared > 0 && usedBytes(contentsOf(t, before, segmentPath(c.prepared))) > 0 {
				t.Fatalf("segment %d is in use:\n%v", c.prepared, before)
			}
			for _, fault := range []error{memfs.ErrCrashed, syscall.EIO} {
				for n, fired := 1, true; fired; n++ {
					what := fmt.Sprintf("%v at operation %d", fault, n)
					f.disk = before.KillClone()
					hook := &memfs.Fault{N: n, Err: fault, Final: fault == memfs.ErrCrashed}
					f.disk.SetHook(hook.Hook)
					l, err := f.open(f.disk)
					f.disk.SetHook(nil)
					if fired = hook.Fired(); fired != errors.Is(err, fault) || !fired && err != nil {
						t.Fatalf("%s: %v\n%v", what, err, f.disk)
					}
					if !fired && l.tail.seq != c.made {
						t.Fatalf("the start makes segment %d, want %d:\n%v", l.tail.seq, c.made, before)
					}
					f.survives(t, what, seeds)
				}
			}
		})
	}
}
