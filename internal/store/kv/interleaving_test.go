package kv

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pause"
)

// TestApplyDuringABacklogWrite: a revision counts as written only when the disk has it, or reads would miss it there.
func TestApplyDuringABacklogWrite(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s := openBulk(t, d, 0)
	backlog := &s.backend.backlog
	putKeys(s, "k", 3, 1)
	writes := backlog.writes.Load()
	check := func(when string) {
		got, counted := backlog.written.Load(), backlog.writes.Load()
		if want := d.State().Current; got != want || counted != writes {
			t.Errorf("%s: revision %d after %d writes, want %d after %d", when, got, counted, want, writes)
		}
	}
	d.beforeCommit = func() error {
		d.beforeCommit = nil
		putKeys(s, "meanwhile", 1, 1)
		check("during the write")
		writes++
		return nil
	}
	if err := s.Sync(); err != nil || d.AfterCrash().State().Current != 4 {
		t.Fatalf("synced revision %d: %v", d.AfterCrash().State().Current, err)
	}
	check("after it")
}

// TestWriteIsCountedBeforeEviction stops a write at the eviction. By then, cached readers must be invalid.
func TestWriteIsCountedBeforeEviction(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s := openBulk(t, d, 0)
	backlog := &s.backend.backlog
	putKeys(s, "k", 3, 1)
	writes := backlog.writes.Load()
	d.beforeCommit = func() error {
		d.beforeCommit = nil
		s.backend.recent.mu.Lock()
		return nil
	}
	done := make(chan error)
	go func() { done <- s.backend.writeBacklog() }()
	for start := time.Now(); backlog.written.Load() < 4 && time.Since(start) < time.Minute; {
		runtime.Gosched()
	}
	isCounted := backlog.writes.Load() > writes
	s.backend.recent.mu.Unlock()
	if err := <-done; err != nil || !isCounted {
		t.Errorf("counted: %v, %v", isCounted, err)
	}
}

// TestBacklogStaysUntilItsWriteStarts: otherwise a Sync that overtakes this writer would find nothing to write.
func TestBacklogStaysUntilItsWriteStarts(t *testing.T) {
	s := openBulk(t, &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}, 0)
	putKeys(s, "k", 3, 1)
	pause.AtLock(t, &s.backend.backlog.writing, func() { s.backend.writeBacklog() }, func() {
		if s.backend.backlog.bytes == 0 {
			t.Error("the backlog is empty")
		}
	})
}

func TestPinnedCountOmitsLaterKeys(t *testing.T) {
	p, err := storeOf(put("a", "1"), put("b", "1")).Pin(2)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if n, err := p.Count(b("a"), b("z")); n != 1 || err != nil {
		t.Errorf("got %d keys, %v", n, err)
	}
}

// TestKeyAddedDuringARenewersCheck: the check has not seen that key, so its result must not be reused.
func TestKeyAddedDuringARenewersCheck(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk()}
	s, errDenied := openBulk(t, d, 0), errors.New("denied")
	mustApply(s, grant(1, 5))
	mustApply(s, putLeased(1, "a"))
	checkWriter := func(check func() error) error { return s.CheckWriter(1, "user", 1, check) }
	expectDenied := func(when string) {
		if err := checkWriter(func() error { return errDenied }); err != errDenied {
			t.Errorf("a key was added %s: got %v", when, err)
		}
	}
	checkWriter(func() error {
		mustApply(s, putLeased(1, "b"))
		return nil
	})
	expectDenied("during the check")
	d.beforeCommit = func() error {
		d.beforeCommit = nil
		return checkWriter(func() error { return nil })
	}
	mustApply(s, putLeased(1, "c"))
	expectDenied("before the check, and became visible after it")
}

// risingRevision is the revision of a store that is written and compacted before each load.
type risingRevision struct{ atomic.Int64 }

func (r *risingRevision) Load() int64 { return r.Add(1) }

func TestCompactionBetweenTheLoads(t *testing.T) {
	var r risingRevision
	if current, compacted := loadRevisions(&r, &r); compacted > current {
		t.Errorf("revision %d is compacted at %d", current, compacted)
	}
}

// TestRevisionDuringCompactions is a stress test: nothing can pause makeVisible between its two stores.
func TestRevisionDuringCompactions(t *testing.T) {
	s := newStore()
	var stop atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop.Store(true)
	wg.Go(func() {
		for !stop.Load() {
			s.current++
			s.compacted = s.current
			s.makeVisible()
		}
	})
	for current, compacted := s.Revision(); current < 1<<19; current, compacted = s.Revision() {
		if compacted > current {
			t.Fatalf("revision %d is compacted at %d", current, compacted)
		}
	}
}
