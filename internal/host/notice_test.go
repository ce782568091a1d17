package host

import (
	"fmt"
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// notice is a member's Config.Notify. It checks that the group's status already reflects the notice.
func (m *member) notice(g raft.GroupID, n Notice) {
	if m.group == nil || g != testGroup { // a test that has groups of its own
		return
	}
	m.notices = append(m.notices, n)
	s := m.group.Status()
	known := s.Term >= n.Term
	switch n.Kind {
	case NoticeLeader:
		known = s.Leader == n.Leader && s.Term == n.Term
	case NoticeMembers:
		known = s.Configuration.Index == n.Index
	case NoticeDisk:
		known = s.Disk == n.Err
	case NoticeLag:
		known = s.Lag == n.Err
	case NoticeSnapshotReceived:
		known = s.CommitIndex >= n.Index
	}
	if !known {
		m.c.t.Errorf("n%d: notice %+v came before the status: %+v", m.id, n, s)
	}
}

// noticed returns a member's notices since the last call, without their terms and indexes.
func (m *member) noticed() string {
	var all []string
	for _, n := range m.notices {
		what := [...]string{"", "leader", "members", "disk", "lag", "taken", "received"}[n.Kind]
		if n.Kind == NoticeLeader {
			what += fmt.Sprintf(" n%d", n.Leader)
		}
		if n.Err != nil {
			what += "!"
		}
		all = append(all, what)
	}
	m.notices = nil
	return strings.Join(all, ", ")
}

// TestNoticesOfLeaders: each member gets one notice for each new leader, and one when there is none.
func TestNoticesOfLeaders(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	c.pass(50)
	for _, m := range c.members {
		expect(t, "at the start", m.noticed(), "leader n1")
	}
	leader.tickIsolated(60)
	expect(t, "alone", leader.noticed(), "leader n0")
	c.pass(100)
	if got := leader.noticed(); !strings.HasPrefix(got, "leader n") || got == "leader n0" {
		t.Errorf("together again: %s", got)
	}
}

// TestNoticesOfMembers: all members get a notice of a membership change.
func TestNoticesOfMembers(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	c.pass(10)
	for _, m := range c.members {
		m.noticed()
	}
	change := raft.Change{}
	for _, m := range leader.group.Configuration().Members[:2] {
		change.Members = append(change.Members, raft.Member{ID: m.ID, Suffrage: raft.Voter})
	}
	leader.group.ChangeMembers(change)
	c.pass(10)
	for _, m := range c.members[:2] {
		// The member that leaves first loses its vote.
		expect(t, "who stays", m.noticed(), "members, members, members")
	}
}

// TestNoticesOfSnapshots: a member gets notices of the snapshots that it takes, fails to take, and receives.
func TestNoticesOfSnapshots(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	c.member(3).kill()
	leader.noticed()
	c.fill(leader, 0, 12)
	expect(t, "taken", leader.noticed(), "taken")
	leader.fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpCreate && path.Dir(name) == "data/snapshots" {
			return syscall.ENOSPC
		}
		return nil
	})
	c.fill(leader, 12, 10)
	expect(t, "without space", leader.noticed(), "taken!")
	leader.fs.SetHook(nil)
	c.fill(leader, 22, 50)
	c.member(3).notices = nil
	c.member(3).start()
	c.pass(40)
	if got := c.member(3).noticed(); !strings.Contains(got, "received") {
		t.Errorf("n3 was brought forward, and noticed %s", got)
	}
}

// TestNoticesOfTheDisk: a member gets a notice when its disk stalls, and when it recovers.
func TestNoticesOfTheDisk(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	leader.noticed()
	leader.stalled[PartWriter] = true
	leader.propose("a")
	c.pass(60)
	if got := leader.noticed(); !strings.Contains(got, "disk!") {
		t.Errorf("with a stuck disk: %s", got)
	}
	leader.stalled[PartWriter] = false
	c.pass(60)
	if got := leader.noticed(); !strings.Contains(got, "disk") || strings.Contains(got, "disk!") {
		t.Errorf("after that: %s", got)
	}
}

// TestNoticesOfAFullDisk: a member gets a notice when there is no space for the next WAL segment, and when there is.
func TestNoticesOfAFullDisk(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader, follower := c.elect(1), c.member(2)
	c.pass(10)
	follower.noticed()
	follower.fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	})
	large := strings.Repeat("a", 20<<10)
	for range 3 { // the WAL moves to its next segment, and preallocates another
		leader.propose(large)
		c.settle()
	}
	expect(t, "without space", follower.noticed(), "disk!")
	follower.fs.SetHook(nil)
	for range 3 {
		leader.propose(large)
		c.settle()
	}
	expect(t, "with space again", follower.noticed(), "disk")
}

// TestNoticesOfLag: a member gets a notice when it lags, and when it has caught up; also if it lags continuously, so
// that there is always more to apply.
func TestNoticesOfLag(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	c.pass(10)
	leader.noticed()
	slow := c.member(2)
	slow.noticed()
	slow.stalled[PartApplier] = true
	c.fill(leader, 0, 1)
	c.pass(19)
	expect(t, "a little late", slow.noticed(), "")
	c.pass(3)
	expect(t, "late", slow.noticed(), "lag!")
	for i := range 5 {
		slow.step(PartApplier)
		c.fill(leader, i, 1)
		c.pass(25)
	}
	expect(t, "late all the time", slow.noticed(), "")
	slow.stalled[PartApplier] = false
	c.pass(45)
	expect(t, "caught up", slow.noticed(), "lag")
	expect(t, "the leader", leader.noticed(), "")
}
