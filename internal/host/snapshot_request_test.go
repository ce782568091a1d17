package host

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// copy requests a copy of the member's state, which the caller must close.
func (m *member) copy(minIndex raft.Index) *SnapshotRequest {
	m.c.t.Helper()
	t, err := m.group.Copy(minIndex)
	if err != nil {
		m.c.t.Fatal(err)
	}
	m.c.t.Cleanup(t.Close)
	return t
}

// numbered reads a copy, and returns how many commands its state machine had applied.
func (t *SnapshotRequest) numbered(test *testing.T) int {
	test.Helper()
	if !isClosed(t.Done()) || t.Err() != nil {
		test.Fatalf("the copy is not there: %v", t.err)
	}
	if _, err := ReadSessionTable(t); err != nil {
		test.Fatal(err)
	}
	b, err := io.ReadAll(t)
	if err != nil {
		test.Fatal(err)
	}
	n := strings.Count(string(b), "command ")
	if last := fmt.Sprintf("command %d", n-1); !strings.Contains(string(b), last) {
		test.Errorf("%d commands are in the copy, and %q is not", n, last)
	}
	return n
}

func (m *member) expectCopies(want int) {
	m.c.t.Helper()
	if files, err := m.fs.List("data/copies"); err != nil || len(files) != want {
		m.c.t.Errorf("n%d has the copies %v (%v), want %d", m.id, files, err, want)
	}
}

// TestCopy: any member can write a copy of its state, with any kind of state machine. While the copy is unread, the
// member keeps running, and compacts its log.
func TestCopy(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, int) *cluster{
		"in memory": compacting,
		"durable":   func(t *testing.T, n int) *cluster { return newDurableCluster(t, n).startAll() },
		"alone":     func(t *testing.T, n int) *cluster { return newSoleCluster(t, n).startAll() },
	} {
		t.Run(name, func(t *testing.T) {
			c := prepare(t, 3)
			leader, follower := c.elect(1), c.member(2)
			c.fill(leader, 0, 10)
			taken := follower.copy(follower.group.AppliedIndex())
			c.pass(2)
			first := follower.first()
			c.fill(leader, 10, 190)
			c.pass(5)
			if now := follower.first(); now < first+100 {
				t.Errorf("the log started with %d, and starts with %d after 190 entries", first, now)
			}
			expect(t, "commands in the copy", taken.numbered(t), 10)
			again := follower.copy(follower.group.AppliedIndex())
			c.pass(2)
			expect(t, "commands in another copy", again.numbered(t), 200)
			expect(t, "its last entry", again.Index(), follower.group.AppliedIndex())
			follower.expectCopies(2)
			taken.Close()
			again.Close()
			follower.expectCopies(0)
		})
	}
}

// TestCopyAwaits: a copy waits for its minimum index, and for a snapshot that is being written.
func TestCopyAwaits(t *testing.T) {
	c := compacting(t, 1)
	m := c.member(1)
	earliest := m.copy(0)
	expect(t, "a copy of nothing", isClosed(earliest.Done()), false)
	c.elect(1)
	c.fill(m, 0, 3)
	c.pass(3)
	expect(t, "it starts with an entry", earliest.Index() > 0, true)
	later := m.copy(m.group.AppliedIndex() + 1)
	m.stalled[PartSnapshotter] = true
	first := m.copy(1)
	c.pass(3)
	second := m.copy(1)
	c.pass(3)
	if isClosed(first.Done()) || isClosed(second.Done()) || isClosed(later.Done()) {
		t.Error("there is a copy, and none was written")
	}
	m.stalled[PartSnapshotter] = false
	c.pass(5)
	expect(t, "the first", first.numbered(t), 3)
	expect(t, "the second", second.numbered(t), 3)
	expect(t, "a copy without its entry", isClosed(later.Done()), false)
	c.fill(m, 3, 1)
	c.pass(5)
	expect(t, "the one that waited", later.numbered(t), 4)
}

// TestCopiesAreBounded: each copy is as large as the state.
func TestCopiesAreBounded(t *testing.T) {
	c := compacting(t, 1)
	m := c.elect(1)
	var all []*SnapshotRequest
	for range copiesMax {
		all = append(all, m.copy(1))
	}
	if _, err := m.group.Copy(1); !errors.Is(err, ErrOverloaded) {
		t.Errorf("one more: %v", err)
	}
	all[0].Close()
	all[0].Close() // counts once
	m.copy(1)
	if _, err := m.group.Copy(1); !errors.Is(err, ErrOverloaded) {
		t.Errorf("one more than before: %v", err)
	}
	c.pass(5)
	m.expectCopies(copiesMax)
}

// TestCopyThatFails: the disk has no space for the copy, the process dies, or the caller abandons it. The member keeps
// running, and no file is left.
func TestCopyThatFails(t *testing.T) {
	c := compacting(t, 1)
	m := c.elect(1)
	c.fill(m, 0, 5)
	full := true
	m.fs.SetHook(func(op memfs.Op, name string) error {
		if full && op == memfs.OpWriteAt && strings.HasPrefix(name, "data/copies/") {
			return syscall.ENOSPC
		}
		return nil
	})
	failed := m.copy(1)
	c.pass(3)
	if !isClosed(failed.Done()) || !errors.Is(failed.Err(), syscall.ENOSPC) {
		t.Fatalf("without space the copy ends with %v", failed.Err())
	}
	m.expectCopies(0)
	full = false
	left := m.copy(1)
	m.stalled[PartSnapshotter] = true
	c.pass(3)
	left.Close()
	m.stalled[PartSnapshotter] = false
	c.pass(3)
	m.expectCopies(0)
	c.fill(m, 5, 100)
	if m.first() < 50 {
		t.Errorf("the log starts with %d after 105 entries", m.first())
	}
	m.copy(1)
	c.pass(3)
	m.expectCopies(1)
	m.kill()
	m.start()
	m.expectCopies(0)
	ends := m.copy(1 << 40)
	c.pass(3)
	m.close()
	if !isClosed(ends.Done()) || !errors.Is(ends.Err(), ErrClosed) {
		t.Errorf("when its host closes, a copy that waits ends with %v", ends.Err())
	}
}

// TestCompact: once Compact has completed, a start after a power failure uses that snapshot.
func TestCompact(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, int) *cluster{
		"in memory": newCluster, "durable": newDurableCluster, "alone": newSoleCluster,
	} {
		t.Run(name, func(t *testing.T) {
			c := prepare(t, 1)
			c.compaction = CompactionOptions{LogBytes: 1 << 20, TailBytes: 100}
			c.startAll()
			m := c.elect(1)
			c.fill(m, 0, 50)
			for range 2 { // there is nothing to do for the second one
				taken := m.group.Compact()
				for range 5 {
					m.tick()
				}
				if !isClosed(taken.Done()) || taken.Err() != nil || taken.Index() != m.group.AppliedIndex() {
					t.Fatalf("it ends with %v, at %d of %d", taken.Err(), taken.Index(), m.group.AppliedIndex())
				}
			}
			if m.first() < 40 {
				t.Errorf("the log starts with %d", m.first())
			}
			had := m.group.AppliedIndex()
			m.cutPower()
			m.start()
			expect(t, "applied index after the restart", m.group.AppliedIndex(), had)
			c.elect(1)
			c.fill(m, 50, 1)
			if got := m.machine.commands; len(got) != 51 || !isNumbered(got) {
				t.Errorf("it has applied %q", got)
			}
		})
	}
}

// TestCompactAfterARestore: a soleMachine was restored, and has applied nothing since. There is no new snapshot, and an
// earlier failure is not reported as this call's.
func TestCompactAfterARestore(t *testing.T) {
	c := newSoleCluster(t, 1).startAll()
	m := c.elect(1)
	c.fill(m, 0, 5)
	m.group.onApplier().hasPosition, m.group.onSnapshotter().lastErr = false, syscall.ENOSPC
	taken := m.group.Compact()
	c.pass(3)
	if !isClosed(taken.Done()) || taken.Err() != nil {
		t.Errorf("it ends with %v", taken.Err())
	}
}

// TestCompactThatFails: the caller gets the snapshot's error, and the log is kept.
func TestCompactThatFails(t *testing.T) {
	c := newCluster(t, 1).startAll()
	m := c.elect(1)
	c.fill(m, 0, 5)
	out := fmt.Errorf("%w: no space", syscall.ENOSPC)
	m.fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpWriteAt && strings.HasPrefix(name, "data/snapshots/") {
			return out
		}
		return nil
	})
	taken := m.group.Compact()
	c.pass(3)
	if !isClosed(taken.Done()) || !errors.Is(taken.Err(), out) {
		t.Errorf("it ends with %v", taken.Err())
	}
	m.fs.SetHook(nil)
	taken = m.group.Compact()
	c.pass(3)
	if !isClosed(taken.Done()) || taken.Err() != nil {
		t.Errorf("with space it ends with %v", taken.Err())
	}
}

// TestCompactSoon: a snapshot is taken long before one is due, and the log before it is compacted. A second request
// writes none, because a snapshot of this state exists.
func TestCompactSoon(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 1 << 30, TailBytes: 200}
	c.startAll()
	m := c.elect(1)
	m.group.CompactSoon() // there is little to write yet
	c.fill(m, 0, 50)
	if m.first() != 1 {
		t.Fatalf("the log was compacted before anybody asked: it starts at %d", m.first())
	}
	for range 2 {
		m.group.CompactSoon()
		c.pass(20)
		if m.first() < 30 {
			t.Errorf("the log still starts at %d", m.first())
		}
		expect(t, "snapshots", countSnapshots(t, m), 1)
	}
	m.cutPower()
	m.start()
	c.elect(1)
	expect(t, "commands after a restart", len(m.machine.commands), 50)
}
