package host

import (
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestC6_C7_StateMatchesAppliedIndex: the power fails before each disk operation. The state that the member restarts
// with matches its applied index. So no acknowledged command is skipped, and none is applied twice.
func TestC6_C7_StateMatchesAppliedIndex(t *testing.T) {
	long.Sweep(t)
	const commands = 32
	stride := 2
	if raced {
		stride = 17
	}
	fromSnapshot := false // at least one restart was from a snapshot
	for n, fired := 1, true; fired; n += stride {
		c := compacting(t, 1)
		m := c.member(1)
		c.elect(1)
		var disks []*memfs.FS
		acknowledged, count := 0, 0
		m.fs.SetHook(func(memfs.Op, string) error {
			if count++; count == n {
				disks = clones(m.fs, uint64(n))
			}
			return nil
		})
		for i := 0; i < commands && disks == nil; i++ {
			p := m.propose(fmt.Sprintf("command %d", i))
			c.settle()
			if disks == nil && isClosed(p.Done()) {
				acknowledged++
			}
		}
		m.fs.SetHook(nil)
		fired = disks != nil
		for k, disk := range disks {
			m.close()
			m.fs = disk
			m.start()
			c.elect(1)
			fromSnapshot = fromSnapshot || m.first() > 1
			m.propose("after")
			c.settle()
			got := m.machine.commands
			applied := len(got) - 1
			if applied < acknowledged || applied > acknowledged+1 ||
				!isNumbered(got[:applied]) || got[applied] != "after" {
				t.Fatalf("crash before operation %d, disk %d: applied %q, and %d were acknowledged",
					n, k, got, acknowledged)
			}
		}
	}
	if !fromSnapshot {
		t.Error("no start was behind a snapshot")
	}
}

// TestN8_ChunksOfADeposedLeader: snapshot chunks arrive late, from a deposed leader. All are dropped without a
// response, but the messages after them are not.
func TestN8_ChunksOfADeposedLeader(t *testing.T) {
	c := compacting(t, 3)
	c.elect(1)
	c.depose(1, 2)
	c.pass(3)
	m := c.member(3)
	c.network = nil
	for i := range uint64(4) {
		c.deliver(message{from: 1, to: 3, bytes: packetBytes(raft.InstallSnapshot{
			Term: 1, LeaderID: 1,
			LastIncludedIndex: 90, LastIncludedTerm: 1,
			Configuration: raft.AppendConfiguration(nil, c.raft.Configuration),
			Size:          4 << 18, Offset: i << 18, Data: make([]byte, 1<<18),
		})})
	}
	p := m.propose("behind them")
	m.work()
	if n := len(take[raft.InstallSnapshotReply](c, 1)); n != 0 || m.group.receiving.Progress() >= 0 {
		t.Errorf("%d responses, and a part on disk: %v", n, m.group.receiving.Progress() >= 0)
	}
	c.pass(3)
	expect(t, "what came behind them", m.outcome(p), "applied at 3")
}

// partialRestorer is a state machine whose Restore reads part of the snapshot and fails.
type partialRestorer struct{ *recorder }

func (b partialRestorer) Restore(from io.Reader) error {
	half, _ := io.ReadAll(io.LimitReader(from, 20))
	b.commands = strings.Split(string(half), "\n")
	return errors.New("out of luck")
}

// TestN11_AFailedRestoreStops: a partially restored state machine has an invalid state. Nothing is applied on top of
// it, not even entries that are already queued, and no read is served. A restart restores it completely.
func TestN11_AFailedRestoreStops(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	c.fill(leader, 0, 5)
	m.kill()
	c.fill(leader, 5, 60)
	m.start()
	m.group.onApplier().machine = partialRestorer{m.machine}
	m.stalled[PartApplier] = true
	c.pass(40)
	p := m.propose("command 65")
	c.fill(leader, 66, 2) // after the snapshot
	r := m.readAt(AtLeast(10))
	m.stalled[PartApplier] = false
	c.pass(10)
	if err := m.group.Err(); err == nil || !strings.Contains(err.Error(), "out of luck") {
		t.Fatalf("the group has stopped because of %v", err)
	}
	if _, err := m.group.Read(Local); !errors.Is(err, ErrFailed) {
		t.Errorf("a local read afterwards: %v", err)
	}
	c.fill(leader, 68, 10)
	c.pass(10)
	expect(t, "a read that waited", result(r), "failed")
	expect(t, "a command that waited", m.outcome(p), "unknown, failed")
	expect(t, "calls of the state machine after Restore", m.machine.calls, 0)
	m.close()
	m.start()
	c.pass(40)
	c.sameState()
}

// TestN10_N13_NoSnapshotThatFits: the snapshot that the log follows is corrupt or missing, and there may be an older
// one. The member must not start with an incomplete state. It fails with an error, and removes nothing.
func TestN10_N13_NoSnapshotThatFits(t *testing.T) {
	const dir = "data/snapshots"
	for _, test := range []struct {
		name   string
		change func(t *testing.T, now, before *memfs.FS, newest string)
		want   string
	}{
		{"corrupt", func(t *testing.T, now, _ *memfs.FS, newest string) {
			now.Flip(path.Join(dir, newest), 70, 1)
		}, "snapshot corrupt"},
		{"gone", func(t *testing.T, now, _ *memfs.FS, newest string) {
			now.Remove(path.Join(dir, newest))
		}, "there is no snapshot"},
		{"gone, with an older one", func(t *testing.T, now, before *memfs.FS, newest string) {
			now.Remove(path.Join(dir, newest))
			copyFiles(t, now, before, dir)
		}, "the entries in between are lost"},
		{"corrupt, with an older one", func(t *testing.T, now, before *memfs.FS, newest string) {
			now.Flip(path.Join(dir, newest), 70, 1)
			copyFiles(t, now, before, dir)
		}, "snapshot corrupt"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := compacting(t, 1)
			m := c.elect(1)
			c.fill(m, 0, 20)
			before := m.fs.KillClone()
			c.fill(m, 20, 40)
			m.kill()
			names, _ := m.fs.List(dir)
			newest := names[len(names)-1]
			test.change(t, m.fs, before, newest)
			files := describeFiles(t, m.fs)

			h, err := Open(m.config())
			if err == nil {
				_, err = h.Join(testGroup, c.raft, &recorder{})
				h.Close()
			}
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("it starts: %v, want %q", err, test.want)
			}
			if now := describeFiles(t, m.fs); now != files {
				t.Errorf("its directory had\n%s\nand has\n%s", files, now)
			}
		})
	}
}

// copyFiles copies the files of a directory that the other disk does not have.
func copyFiles(t *testing.T, to, from *memfs.FS, dir string) {
	t.Helper()
	names, err := from.List(dir)
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has %q: %v", dir, names, err)
	}
	for _, name := range names {
		name = path.Join(dir, name)
		b := contents(t, from, name)
		f, err := to.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		f.WriteAt(b, 0)
		f.Close()
	}
}

func contents(t *testing.T, disk vfs.FS, name string) []byte {
	t.Helper()
	f, err := disk.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	size, _ := f.Size()
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && size > 0 && !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return b
}

// describeFiles returns the names and sizes of a member's snapshot and WAL files.
func describeFiles(t *testing.T, disk *memfs.FS) (text string) {
	t.Helper()
	for _, dir := range []string{"data/snapshots", "data/wal"} {
		names, err := disk.List(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			text += fmt.Sprintf("%s: %d bytes\n",
				path.Join(dir, name), len(contents(t, disk, path.Join(dir, name))))
		}
	}
	return text
}

// TestSnapshotAheadOfTheLog: the power fails when a member has a leader's snapshot on disk, and its log is not reset to
// it yet. The member may not have stored the leader's term either.
//
// The member starts from the snapshot, in the term of its last entry or a later one. Its vote in that term is the one
// that it cast, or none. Otherwise the member could never start again: a log must not end before the applied index, or
// in a term above the current one.
func TestSnapshotAheadOfTheLog(t *testing.T) {
	for _, test := range []struct {
		leader, vote raft.NodeID
		term         raft.Term
	}{{1, 1, 1}, {2, 0, 2}} {
		c := compacting(t, 3)
		c.elect(1)
		leader, m := c.member(test.leader), c.member(3)
		if vote := m.group.Status().VotedFor; vote != 1 {
			t.Fatalf("n3 has voted for n%d", vote)
		}
		c.without(m, func() {
			if test.leader != 1 {
				c.member(1).group.Transfer(test.leader)
				c.settle()
			}
			c.fill(leader, 0, 40)
		})
		m.stalled[PartWriter] = true
		m.receive(test.leader, leader.sentCopy())
		m.work()
		m.cutPower()
		m.stalled[PartWriter] = false
		m.start()
		if s := m.group.Status(); s.FirstIndex == 1 || s.Term != test.term || s.VotedFor != test.vote {
			t.Errorf("it starts as %v, and has voted for n%d", s, s.VotedFor)
		}
		c.pass(40)
		c.fill(leader, 40, 3)
		c.pass(3)
		c.sameState()
	}
}
