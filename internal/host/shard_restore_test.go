package host

import (
	"path"
	"slices"
	"testing"
)

// TestRestoreWaitsForTheLog: a member receives a snapshot while its WAL is stalled. Then the stall ends, or the member
// is killed and loses the snapshot. A state machine that was ahead of the log would keep it from starting.
func TestRestoreWaitsForTheLog(t *testing.T) {
	for name, test := range map[string]stalledRestore{
		"full snapshot":                {missed: 60},
		"checkpoint":                   {missed: 60, checkpoints: true},
		"lost state and compacted log": {missed: 60, losesState: true},
		"lost state and unsynced log":  {missed: 1, losesState: true},
		"lost state and checkpoint":    {missed: 1, losesState: true, checkpoints: true},
	} {
		t.Run(name+"/stall ends", func(t *testing.T) {
			c, m, _ := test.receive(t)
			m.stalled[PartWriter] = false
			c.pass(5)
			m.expectRestores(1)
			c.expectNumbered(commandsBeforeStall + test.missed)
			expect(t, "files of checkpoints", len(m.receivedFiles()), 0)
		})
		t.Run(name+"/snapshot lost", func(t *testing.T) {
			c, m, received := test.receive(t)
			m.kill()
			for _, name := range received {
				if err := m.fs.Remove(path.Join(testSnapshotsDir, name)); err != nil {
					t.Fatal(err)
				}
			}
			m.stalled[PartWriter] = false
			m.start()
			c.stepUntil(func() bool { return len(m.machine.commands) > commandsBeforeStall }, nil)
			c.expectNumbered(commandsBeforeStall + test.missed)
		})
	}
}

const commandsBeforeStall = 60

// stalledRestore says why a member needs a snapshot, and of which kind.
type stalledRestore struct {
	missed                  int // commands
	losesState, checkpoints bool
}

// receive returns a member with a stalled WAL, and the files of the snapshot that it has received.
func (s stalledRestore) receive(t *testing.T) (c *cluster, m *member, received []string) {
	c = newSoleCluster(t, 3)
	if s.checkpoints {
		for _, m := range c.members {
			m.files = &filesMachine{format: 1}
		}
	}
	leader, m := c.startAll().elect(1), c.member(3)
	c.fill(leader, 0, commandsBeforeStall)
	m.kill()
	if s.losesState {
		if err := (&diskMachine{disk: m.fs}).reset(diskState{}); err != nil {
			t.Fatal(err)
		}
	}
	c.fill(leader, commandsBeforeStall, s.missed)
	m.start()
	m.work()
	own, _ := m.fs.List(testSnapshotsDir)
	// If the snapshotter pruned the older snapshots, the next start would repair the log, and accept any state.
	m.stalled[PartWriter], m.stalled[PartSnapshotter] = true, true
	c.stepUntil(func() bool { return m.hasSnapshotOf(leader) }, nil)
	c.pass(5)
	m.stalled[PartSnapshotter] = false
	all, _ := m.fs.List(testSnapshotsDir)
	return c, m, slices.DeleteFunc(all, func(name string) bool { return slices.Contains(own, name) })
}

// hasSnapshotOf reports whether m has a snapshot of all that the leader has applied.
func (m *member) hasSnapshotOf(leader *member) bool {
	newest, _ := m.host.snapshots.End(testGroup)
	return newest == leader.group.AppliedIndex()
}
