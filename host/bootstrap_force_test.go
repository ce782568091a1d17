package host

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/testkit/long"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const newID = 0x1234

// survivor is n3 of three members, whose process has ended. Its log ends with an entry of which nobody knows the
// outcome.
func survivor(c *cluster) *member {
	c.t.Helper()
	leader := c.elect(3)
	for _, command := range []string{"a", "b", "c"} {
		leader.propose(command)
		c.settle()
	}
	leader.propose("nobody knows")
	leader.work()
	c.network = nil
	for _, m := range c.members {
		m.kill()
	}
	return c.member(3)
}

func (m *member) force(id uint64) (told Folder, done bool) {
	m.c.t.Helper()
	done, err := ForceNewCluster(m.fs, "data", id, func(f Folder) error {
		told = f
		return nil
	})
	if err != nil {
		m.c.t.Fatalf("n%d does not become a new cluster: %v", m.id, err)
	}
	return told, done
}

// introduce tells a member which data directories the others have, as their connections would.
func (c *cluster) introduce(to *member) {
	for _, m := range c.members {
		if m != to && m.host != nil {
			if err := to.host.Admit(m.id, m.host.Identity().Incarnation); err != nil {
				c.t.Errorf("n%d refuses n%d: %v", to.id, m.id, err)
			}
		}
	}
}

// awaitLead waits until a member leads without hearing anybody.
func (m *member) awaitLead() {
	m.c.t.Helper()
	m.alone(100)
	expect(m.c.t, fmt.Sprintf("role of n%d", m.id), m.role(), raft.Leader)
}

// TestNewCluster: a survivor goes on alone with all that it has, and others join it under the ids that were lost.
func TestNewCluster(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	told, done := m.force(newID)
	expect(t, "done", done, true)
	expect(t, "told of cluster", told.ClusterID, 7)
	expect(t, "told of members", told.Groups[0].Log.Last > 4, true)

	m.start() // with the configuration of before
	m.awaitLead()
	c.expectExecuted("a", "b", "c", "nobody knows")
	expect(t, "cluster", m.host.Identity().ClusterID, newID)
	expect(t, "former clusters", fmt.Sprint(m.host.Former()), "[7]")
	expect(t, "members", m.group.Configuration().String(), "(3)")

	c.raft.Configuration = raft.Configuration{} // a member that joins is told
	for _, id := range []raft.NodeID{1, 2} {
		lost := c.member(id)
		lost.fs, lost.cluster = memfs.New(), newID
		lost.start()
	}
	ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members, Base: newID})
	c.pass(10)
	c.introduce(m)
	c.pass(100)
	expect(t, "the change has ended", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), nil)
	expect(t, "members", m.group.Configuration().String(), "(1 2 3)")
	m.propose("d")
	c.pass(20)
	c.expectExecuted("a", "b", "c", "nobody knows", "d")
}

// TestNewClusterOnce: starts in a row that ask for a new cluster get one, the first of them, whatever has become of the
// members since. After a start that does not ask it is done again.
func TestNewClusterOnce(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	m.force(newID)
	for range 3 {
		_, done := m.force(newID + 1)
		expect(t, "done again", done, false)
		m.start()
		m.awaitLead()
		expect(t, "cluster", m.host.Identity().ClusterID, newID)
		m.close()
	}
	if err := ForgetNewCluster(m.fs, "data"); err != nil {
		t.Fatal(err)
	}
	_, done := m.force(newID + 2)
	expect(t, "done after a start that did not ask", done, true)
	for _, id := range []uint64{7, newID, newID + 2} { // it opens with what any of them was configured by
		m.cluster = id
		m.start()
		m.awaitLead()
		expect(t, "cluster", m.host.Identity().ClusterID, newID+2)
		c.expectExecuted("a", "b", "c", "nobody knows")
		m.close()
	}
	m.cluster = newID + 1
	if _, err := Open(m.config()); err == nil || !strings.Contains(err.Error(), "belongs to cluster") {
		t.Errorf("opened for a cluster that it never was: %v", err)
	}
}

// TestNewClusterSendsItsSnapshots: a snapshot of before bears the old cluster's id, and others would reject it. They
// get a new one.
func TestNewClusterSendsItsSnapshots(t *testing.T) {
	c := compacting(t, 3)
	c.fill(c.elect(3), 0, 100)
	c.pass(20)
	for _, m := range c.members {
		m.kill()
	}
	m := c.member(3)
	told, _ := m.force(newID)
	if g := told.Groups[0]; g.Snapshot.Index < 50 || g.Log.First < 50 {
		t.Fatalf("the survivor has all of its log, so that nobody will need a snapshot: %+v", g.Log)
	}
	m.start()
	m.awaitLead()
	lost := c.member(1)
	c.raft.Configuration = raft.Configuration{}
	lost.fs, lost.cluster = memfs.New(), newID
	lost.start()
	m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 3).Members, Base: newID})
	c.pass(10)
	c.introduce(m)
	c.pass(100)
	expect(t, "members", m.group.Configuration().String(), "(1 3)")
	expect(t, "what n1 has executed", strings.Join(lost.machine.commands, ","), strings.Join(m.machine.commands, ","))
	expect(t, "commands", len(m.machine.commands), 100)
}

// TestNewClusterOfASnapshotAlone: the survivor was being brought forward by a snapshot, which is whole on its disk,
// when it stopped. Its log is still the old one.
func TestNewClusterOfASnapshotAlone(t *testing.T) {
	c := compacting(t, 3)
	leader := c.elect(1)
	c.fill(leader, 0, 5)
	m := c.member(3)
	m.kill()
	c.fill(leader, 5, 100)
	m.start()
	m.stalled[PartWriter] = true
	c.pass(40)
	m.stalled[PartWriter] = false
	m.kill()
	told, _ := m.force(newID)
	if g := told.Groups[0]; g.Snapshot.Index < 50 || g.Log.Last != g.Snapshot.Index {
		t.Fatalf("the folder has a log of its own: %+v", g.Log)
	}
	c.member(1).kill()
	c.member(2).kill()
	m.start()
	m.awaitLead()
	want := int(told.Groups[0].Snapshot.Index) / 2
	if got := m.machine.commands; len(got) < want || got[len(got)-1] != fmt.Sprintf("command %d", len(got)-1) {
		t.Errorf("it goes on with %q", got)
	}
}

// TestNewClusterRefuses: what is no survivor's directory, and what is corrupt, stays as it is.
func TestNewClusterRefuses(t *testing.T) {
	for _, test := range []struct {
		want   string
		change func(m *member)
	}{
		{"file does not exist", func(m *member) { m.fs = memfs.New() }},
		{"locked by another process", func(m *member) { m.fs.Lock("data/lock") }},
		{"checksum mismatch", func(m *member) { flipBoth(m.fs, "identity", 20) }},
		{"log corrupt", func(m *member) { m.fs.Flip("data/wal/wal-0000000000000001", 4096+50, 1) }},
		{"which is the limit", func(m *member) {
			o := datadir.Manifest{Identity: m.owner().Identity, Former: make([]uint64, datadir.FormerMax)}
			if err := o.Write(m.fs, "data"); err != nil {
				t.Fatal(err)
			}
		}},
		{"its log is empty", func(m *member) {
			m.fs = memfs.New()
			h, err := Open(m.config())
			if err != nil {
				t.Fatal(err)
			}
			h.Close()
		}},
	} {
		c := newCluster(t, 3).startAll()
		m := survivor(c)
		test.change(m)
		before := m.fs.String()
		_, err := ForceNewCluster(m.fs, "data", newID, func(Folder) error {
			t.Errorf("%s: it is about to be done", test.want)
			return nil
		})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %s", err, test.want)
		}
		if after := m.fs.String(); after != before {
			t.Errorf("%s: the folder was\n%s\nand is\n%s", test.want, before, after)
		}
	}
}

// TestNewClusterIsChecked: the check of what the directory holds can say no, and then the directory stays as it is.
func TestNewClusterIsChecked(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	no := errors.New("the others are well")
	done, err := ForceNewCluster(m.fs, "data", newID, func(Folder) error { return no })
	if done || !errors.Is(err, no) {
		t.Errorf("got %v, %v", done, err)
	}
	expect(t, "cluster", m.owner().ClusterID, 7)
	_, done = m.force(newID)
	expect(t, "done when asked again", done, true)
}

// checkOneOf checks a directory that was to become a new cluster, after a failure. Either it belongs to the old
// cluster, and its member is one of three. Or it belongs to the new one, and its member is alone. All that was
// there still is.
func (m *member) checkOneOf(what string) {
	m.c.t.Helper()
	m.start()
	defer m.close()
	m.alone(100)
	id, members := m.host.Identity().ClusterID, m.group.Configuration().String()
	old, fresh := id == 7 && members == "(1 2 3)", id == newID && members == "(3)"
	if !old && !fresh {
		m.c.t.Fatalf("%s: cluster %x of %s", what, id, members)
	}
	if last := m.group.Status().LastIndex; last < 5 {
		m.c.t.Fatalf("%s: the log ends with entry %d", what, last)
	}
	if want := []string{"a", "b", "c", "nobody knows"}; fresh && !slices.Equal(m.machine.commands, want) {
		m.c.t.Fatalf("%s: executed %q, want %q", what, m.machine.commands, want)
	}
}

// TestNewClusterFailsAnywhere: one operation of the disk fails, whichever.
func TestNewClusterFailsAnywhere(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	before := m.fs
	for n, fired := 1, true; fired; n++ {
		m.fs = before.KillClone()
		fault := &memfs.Fault{N: n, Err: syscall.EIO}
		m.fs.SetHook(fault.Hook)
		done, err := ForceNewCluster(m.fs, "data", newID, func(Folder) error { return nil })
		m.fs.SetHook(nil)
		if fired = fault.Fired(); fired && err == nil || !fired && !done {
			t.Fatalf("operation %d fails: %v, and ForceNewCluster says %v, %v", n, fired, done, err)
		}
		if errors.Is(err, vfs.ErrLocked) {
			t.Fatalf("after operation %d has failed the folder is locked", n)
		}
		again := m.fs.KillClone()
		m.checkOneOf(fmt.Sprintf("after operation %d has failed", n))
		m.fs = again
		m.force(newID) // it can be asked for again
		m.checkOneOf(fmt.Sprintf("after operation %d has failed, and another attempt", n))
		expect(t, "cluster after another attempt", m.owner().ClusterID, newID)
	}
}

func (m *member) owner() datadir.Manifest {
	o, err := datadir.ReadManifest(m.fs, "data")
	if err != nil {
		m.c.t.Fatal(err)
	}
	return o
}

// TestNewClusterCrashesAnywhere: the process is killed at any operation, and so is the start after it, which asks for
// the new cluster or does not; then the power fails.
func TestNewClusterCrashesAnywhere(t *testing.T) {
	long.Test(t)
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	before := m.fs
	force := func() { ForceNewCluster(m.fs, "data", newID, func(Folder) error { return nil }) }
	open := func() {
		if h, err := Open(m.config()); err == nil {
			h.Close()
		}
	}
	// crash lets do run up to its n-th operation. It reports whether there were so many.
	crash := func(n int, do func()) bool {
		fault := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
		m.fs.SetHook(fault.Hook)
		do()
		m.fs.SetHook(nil)
		return fault.Fired()
	}
	for n, fired := 1, true; fired; n++ {
		m.fs = before.KillClone()
		fired = crash(n, force)
		killed := m.fs
		what := fmt.Sprintf("killed at operation %d", n)
		for seed := range uint64(3) {
			m.checkAfterPowerFailure(what, seed)
		}
		if !m.owner().Unfinished {
			continue // the next start is as any other
		}
		for i, next := range []func(){open, force} {
			for k, more := 1+n%4, true; more; k += 4 { // there are thousands of such pairs
				m.fs = killed.KillClone()
				more = crash(k, next)
				m.checkAfterPowerFailure(fmt.Sprintf("%s, and at operation %d of what comes next, %d", what, k, i),
					uint64(n+k)%3)
			}
		}
	}
}

// checkAfterPowerFailure checks what is left if the power fails now: of what was not synced nothing, half or all. The
// disk stays.
func (m *member) checkAfterPowerFailure(what string, seed uint64) {
	m.c.t.Helper()
	disk := m.fs
	defer func() { m.fs = disk }()
	m.fs = disk.CrashClone(memfs.CrashConfig{Probability: float64(seed) / 2, Rand: rand.New(rand.NewPCG(seed, 0))})
	m.checkOneOf(fmt.Sprintf("%s, seed %d", what, seed))
}
