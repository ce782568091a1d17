package host

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const newID = 0x1234

// survivor returns n3 of three members, stopped. Its log ends with an entry whose outcome is unknown.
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

func (m *member) force(id uint64) (contents DataDir, done bool) {
	m.c.t.Helper()
	done, err := ForceNewCluster(m.fs, "data", id, func(f DataDir) error {
		contents = f
		return nil
	})
	if err != nil {
		m.c.t.Fatalf("n%d does not become a new cluster: %v", m.id, err)
	}
	return contents, done
}

// introduce presents the other members' incarnations to a member, as their connections would.
func (c *cluster) introduce(to *member) {
	for _, m := range c.members {
		if m != to && m.host != nil {
			if err := to.host.Admit(m.id, m.host.Identity().Incarnation); err != nil {
				c.t.Errorf("n%d rejects n%d: %v", to.id, m.id, err)
			}
		}
	}
}

// awaitLeadership waits until a member becomes leader without contact to any other.
func (m *member) awaitLeadership() {
	m.c.t.Helper()
	m.tickIsolated(100)
	expect(m.c.t, fmt.Sprintf("role of n%d", m.id), m.role(), raft.Leader)
}

// TestNewCluster: a survivor continues alone with its whole log, and others join it under the lost members' IDs.
func TestNewCluster(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	contents, done := m.force(newID)
	expect(t, "done", done, true)
	expect(t, "checked cluster ID", contents.ClusterID, 7)
	expect(t, "checked log", contents.Groups[0].Log.Last > 4, true)

	m.start() // with its previous configuration
	m.awaitLeadership()
	c.expectApplied("a", "b", "c", "nobody knows")
	expect(t, "cluster", m.host.Identity().ClusterID, newID)
	expect(t, "previous cluster IDs", fmt.Sprint(m.host.PreviousIDs()), "[7]")
	expect(t, "members", m.group.Configuration().String(), "(3)")

	c.raft.Configuration = raft.Configuration{} // a joining member learns it from the leader
	for _, id := range []raft.NodeID{1, 2} {
		lost := c.member(id)
		lost.fs, lost.cluster = memfs.New(), newID
		lost.start()
	}
	ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members, Base: newID})
	c.pass(10)
	c.introduce(m)
	c.pass(100)
	expect(t, "the change has completed", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), nil)
	expect(t, "members", m.group.Configuration().String(), "(1 2 3)")
	m.propose("d")
	c.pass(20)
	c.expectApplied("a", "b", "c", "nobody knows", "d")
}

// TestNewClusterOnce: of consecutive starts that force a new cluster, only the first takes effect, whatever the
// membership is by then. After a normal start, forcing takes effect again.
func TestNewClusterOnce(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	m.force(newID)
	for range 3 {
		_, done := m.force(newID + 1)
		expect(t, "done again", done, false)
		m.start()
		m.awaitLeadership()
		expect(t, "cluster", m.host.Identity().ClusterID, newID)
		m.close()
	}
	if err := ForgetNewCluster(m.fs, "data"); err != nil {
		t.Fatal(err)
	}
	_, done := m.force(newID + 2)
	expect(t, "done after a start that did not ask", done, true)
	for _, id := range []uint64{7, newID, newID + 2} { // it opens with any of its cluster IDs in the configuration
		m.cluster = id
		m.start()
		m.awaitLeadership()
		expect(t, "cluster", m.host.Identity().ClusterID, newID+2)
		c.expectApplied("a", "b", "c", "nobody knows")
		m.close()
	}
	m.cluster = newID + 1
	if _, err := Open(m.config()); err == nil || !strings.Contains(err.Error(), "belongs to cluster") {
		t.Errorf("opened for a cluster that it never was: %v", err)
	}
}

// TestNewClusterSendsItsSnapshots: an earlier snapshot has the old cluster's ID, and other members would reject it.
// They get a new one.
func TestNewClusterSendsItsSnapshots(t *testing.T) {
	c := compacting(t, 3)
	c.fill(c.elect(3), 0, 100)
	c.pass(20)
	for _, m := range c.members {
		m.kill()
	}
	m := c.member(3)
	contents, _ := m.force(newID)
	if g := contents.Groups[0]; g.Snapshot.Index < 50 || g.Log.First < 50 {
		t.Fatalf("the survivor has all of its log, so that nobody will need a snapshot: %+v", g.Log)
	}
	m.start()
	m.awaitLeadership()
	lost := c.member(1)
	c.raft.Configuration = raft.Configuration{}
	lost.fs, lost.cluster = memfs.New(), newID
	lost.start()
	m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 3).Members, Base: newID})
	c.pass(10)
	c.introduce(m)
	c.pass(100)
	expect(t, "members", m.group.Configuration().String(), "(1 3)")
	expect(t, "what n1 has applied", strings.Join(lost.machine.commands, ","), strings.Join(m.machine.commands, ","))
	expect(t, "commands", len(m.machine.commands), 100)
}

// TestNewClusterOfASnapshotAlone: the survivor stopped after it had received a complete snapshot, and before its log
// was reset.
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
	contents, _ := m.force(newID)
	if g := contents.Groups[0]; g.Snapshot.Index < 50 || g.Log.Last != g.Snapshot.Index {
		t.Fatalf("the directory has a log of its own: %+v", g.Log)
	}
	c.member(1).kill()
	c.member(2).kill()
	m.start()
	m.awaitLeadership()
	want := int(contents.Groups[0].Snapshot.Index) / 2
	if got := m.machine.commands; len(got) < want || got[len(got)-1] != fmt.Sprintf("command %d", len(got)-1) {
		t.Errorf("it continues with %q", got)
	}
}

// TestNewClusterRejects: a directory that is corrupt, or is not a survivor's, is left unchanged.
func TestNewClusterRejects(t *testing.T) {
	for _, test := range []struct {
		want   string
		change func(m *member)
	}{
		{"file does not exist", func(m *member) { m.fs = memfs.New() }},
		{"locked by another process", func(m *member) { m.fs.Lock("data/lock") }},
		{"checksum mismatch", func(m *member) { flipBoth(m.fs, "identity", 20) }},
		{"log corrupt", func(m *member) { m.fs.Flip("data/wal/wal-0000000000000001", 4096+50, 1) }},
		{"which is the limit", func(m *member) {
			o := datadir.Manifest{Identity: m.manifest().Identity, PreviousIDs: make([]uint64, datadir.PreviousIDsMax)}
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
		_, err := ForceNewCluster(m.fs, "data", newID, func(DataDir) error {
			t.Errorf("%s: it is about to be done", test.want)
			return nil
		})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %s", err, test.want)
		}
		if after := m.fs.String(); after != before {
			t.Errorf("%s: the directory was\n%s\nand is\n%s", test.want, before, after)
		}
	}
}

// TestNewClusterIsChecked: if the check of the directory's contents fails, the directory is left unchanged.
func TestNewClusterIsChecked(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	no := errors.New("the others are well")
	done, err := ForceNewCluster(m.fs, "data", newID, func(DataDir) error { return no })
	if done || !errors.Is(err, no) {
		t.Errorf("got %v, %v", done, err)
	}
	expect(t, "cluster", m.manifest().ClusterID, 7)
	_, done = m.force(newID)
	expect(t, "done when asked again", done, true)
}

// checkOldOrNew checks a directory after a failed ForceNewCluster. Either it belongs to the old cluster of three
// members, or to the new single-member cluster. No data is lost.
func (m *member) checkOldOrNew(what string) {
	m.c.t.Helper()
	m.start()
	defer m.close()
	m.tickIsolated(100)
	id, members := m.host.Identity().ClusterID, m.group.Configuration().String()
	old, fresh := id == 7 && members == "(1 2 3)", id == newID && members == "(3)"
	if !old && !fresh {
		m.c.t.Fatalf("%s: cluster %x of %s", what, id, members)
	}
	if last := m.group.Status().LastIndex; last < 5 {
		m.c.t.Fatalf("%s: the log ends with entry %d", what, last)
	}
	if want := []string{"a", "b", "c", "nobody knows"}; fresh && !slices.Equal(m.machine.commands, want) {
		m.c.t.Fatalf("%s: applied %q, want %q", what, m.machine.commands, want)
	}
}

// TestNewClusterFailsAnywhere: each disk operation fails in turn.
func TestNewClusterFailsAnywhere(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	before := m.fs
	for n, fired := 1, true; fired; n++ {
		m.fs = before.KillClone()
		fault := &memfs.Fault{N: n, Err: syscall.EIO}
		m.fs.SetHook(fault.Hook)
		done, err := ForceNewCluster(m.fs, "data", newID, func(DataDir) error { return nil })
		m.fs.SetHook(nil)
		if fired = fault.Fired(); fired && err == nil || !fired && !done {
			t.Fatalf("operation %d fails: %v, and ForceNewCluster returns %v, %v", n, fired, done, err)
		}
		if errors.Is(err, vfs.ErrLocked) {
			t.Fatalf("after operation %d has failed the directory is locked", n)
		}
		again := m.fs.KillClone()
		m.checkOldOrNew(fmt.Sprintf("after operation %d has failed", n))
		m.fs = again
		m.force(newID) // it can be retried
		m.checkOldOrNew(fmt.Sprintf("after operation %d has failed, and another attempt", n))
		expect(t, "cluster after another attempt", m.manifest().ClusterID, newID)
	}
}

func (m *member) manifest() datadir.Manifest {
	o, err := datadir.ReadManifest(m.fs, "data")
	if err != nil {
		m.c.t.Fatal(err)
	}
	return o
}

// TestNewClusterCrashesAnywhere: the process is killed at each operation, and so is the next start, which may or may
// not force the new cluster; then the power fails.
func TestNewClusterCrashesAnywhere(t *testing.T) {
	long.Test(t)
	c := newCluster(t, 3).startAll()
	m := survivor(c)
	before := m.fs
	force := func() { ForceNewCluster(m.fs, "data", newID, func(DataDir) error { return nil }) }
	open := func() {
		if h, err := Open(m.config()); err == nil {
			h.Close()
		}
	}
	// crash runs do up to its n-th operation. It reports whether do had that many.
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
		if !m.manifest().Unfinished {
			continue // the next start is an ordinary one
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

// checkAfterPowerFailure checks the directory after a power failure that keeps none, half or all of the unsynced
// writes. It does not modify the member's disk.
func (m *member) checkAfterPowerFailure(what string, seed uint64) {
	m.c.t.Helper()
	disk := m.fs
	defer func() { m.fs = disk }()
	m.fs = disk.CrashClone(memfs.CrashConfig{Probability: float64(seed) / 2, Rand: rand.New(rand.NewPCG(seed, 0))})
	m.checkOldOrNew(fmt.Sprintf("%s, seed %d", what, seed))
}
