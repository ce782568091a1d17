package host

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestRemove: a group's data is deleted, its space is freed, and it does not reappear. The group can be joined again.
// Here no member can send it its data, so it must not elect a leader as if it were a new group.
func TestRemove(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 200 << 10, TailBytes: 100 << 10}
	m := c.startAll().elect(1)
	m.propose("stays")
	c.settle()
	s := m.joinGroup(5)
	for range 10 {
		do(c, []*replica{s}, strings.Repeat("x", 50<<10))
	}
	before := m.host.log.Stats().Live
	if _, ok, err := m.host.snapshots.Latest(5); !ok || err != nil || before < 100<<10 {
		t.Fatalf("it has a snapshot: %v, %v; and %d bytes of log", ok, err, before)
	}
	if err := m.host.Remove(5); !errors.Is(err, ErrJoined) {
		t.Errorf("it is removed although it is joined: %v", err)
	}
	was := s.group.Status()
	s.group.Leave()
	m.work()
	for _, again := range []string{"once", "twice"} {
		if err := m.host.Remove(5); err != nil {
			t.Errorf("%s: %v", again, err)
		}
	}
	check := func(when string) {
		t.Helper()
		s := m.joinGroup(5)
		c.pass(500)
		if is := s.group.Status(); is.Term != was.Term || is.VotedFor != was.VotedFor || is.Role != raft.Follower {
			t.Errorf("%s: it was %v, and is now %v", when, was, is)
		}
		names, err := m.fs.List("data/snapshots")
		if live := m.host.log.Stats().Live; err != nil || len(names) > 0 || live > 1<<10 {
			t.Errorf("%s: there are %q, and %d bytes of log: %v", when, names, live, err)
		}
		c.elect(1)
		c.pass(1)
		c.expectApplied("stays")
	}
	check("at once")
	m.cutPower()
	m.start()
	check("after a restart")
	m.host.Group(5).Leave()
	m.work()
	if err := m.host.Remove(5); err != nil {
		t.Fatal(err)
	}
	check("after another removal")
}

// TestCorruptRemains: a member with a corrupt tombstone cannot rejoin. The error names the problem.
func TestCorruptRemains(t *testing.T) {
	c := newCluster(t, 1)
	m := c.startAll().elect(1)
	do(c, []*replica{m.joinGroup(5)}, "a")
	m.host.Group(5).Leave()
	m.work()
	if err := m.host.Remove(5); err != nil {
		t.Fatal(err)
	}
	name := "data/removed/" + directory.RemovedName(5)
	m.fs.Remove("data/mirror/removed/" + directory.RemovedName(5))
	f, err := m.fs.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	size, _ := f.Size()
	if _, err := f.WriteAt([]byte{0xff}, size/2); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := m.tryJoinGroup(5); !errors.Is(err, datadir.ErrChecksum) || !strings.Contains(err.Error(), name) {
			t.Errorf("it joins a group, although its tombstone is corrupt: %v", err)
		}
	}
	if err := m.host.Remove(5); !errors.Is(err, datadir.ErrChecksum) {
		t.Errorf("it removes the group, and would drop the corrupt tombstone: %v", err)
	}
}

// TestComesBackUnnoticed: a host removes the group and joins it again, without the others' knowledge. The leader
// detects that, and sends the member everything. Then the tombstone is removed.
func TestComesBackUnnoticed(t *testing.T) {
	c := newCluster(t, 3).startAll()
	replicas := []*replica{c.member(1).joinGroup(5), c.member(2).joinGroup(5), c.member(3).joinGroup(5)}
	do(c, replicas, "a")
	c.pass(3)
	for i := range replicas { // one of them leads
		replicas[i].group.Leave()
		replicas[i].m.work()
		if err := replicas[i].m.host.Remove(5); err != nil {
			t.Fatal(err)
		}
		replicas[i] = replicas[i].m.joinGroup(5)
		do(c, replicas, fmt.Sprint("b", i))
		c.pass(30)
		expectReplicas(t, replicas, []string{"a", "b0", "b1", "b2"}[:i+2]...)
	}
	for i, m := range c.members {
		m.cutPower()
		m.start()
		replicas[i] = m.joinGroup(5)
		if names, err := m.fs.List("data/removed"); err != nil || len(names) > 0 {
			t.Errorf("n%d has all of the group again, and keeps %q of the removal: %v", m.id, names, err)
		}
	}
	do(c, replicas, "c")
}

// TestRejoinSurvivesPowerFailure: if a power failure undid the rename of the tombstone, the next start would delete
// what the member has acknowledged since it rejoined. Writing the tombstone's copy syncs the directory as well, but
// that may fail.
func TestRejoinSurvivesPowerFailure(t *testing.T) {
	c := newCluster(t, 3).startAll()
	n1, n3 := c.elect(1), c.member(3)
	c.pass(5)
	n3.group.Leave()
	n3.work()
	if err := n3.host.Remove(testGroup); err != nil {
		t.Fatal(err)
	}
	renamed := false
	n3.fs.SetHook(func(op memfs.Op, name string) error {
		renamed = renamed || op == memfs.OpRename
		if renamed && op == memfs.OpOpen && strings.Contains(name, "mirror") {
			return syscall.EMFILE
		}
		return nil
	})
	n3.group = n3.joinGroup(testGroup).group
	n1.propose("a")
	c.pass(2 * c.raft.ElectionTicks)
	last := n1.group.Status().LastIndex
	expect(t, "the last index before the power failure", n3.group.Status().LastIndex, last)
	n3.cutPower()
	n3.start()
	expect(t, "the last index after it", n3.host.log.Group(testGroup).LastIndex, last)
}

// TestGoldenTombstone pins the bytes of the file that a removed group leaves.
func TestGoldenTombstone(t *testing.T) {
	r := directory.Tombstone{
		HardState: raft.HardState{CurrentTerm: 7, VotedFor: 3},
		Former:    raft.Former{LastIndex: 100, LastTerm: 6, Members: raft.NewConfiguration(3)},
	}
	expect(t, "bytes", hex.EncodeToString(directory.TombstoneFile("").Encode(r.Body())),
		"42414c5341524d310700000000000000030000000000000064000000000000000600000000000000"+
			"010000000000000000000103000000000000000000000000000000220000fbd176f8")
}
