package host

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/raft"
)

// copyingReplica returns three voters, of which n1 leads, and a replica that has just started to receive the state.
// That takes longer than a term of changeLeaders.
func copyingReplica(t *testing.T, hasCheckpoints bool) (c *cluster, replica *member) {
	c = newSoleCluster(t, 4)
	m := &c.raft.Configuration.Members[3]
	m.Suffrage, m.Target, m.Data = raft.Learner, raft.Learner, health.ReplicaLabel
	c.compaction.BytesPerSecond, c.compaction.ChunkBytes, c.compaction.TailEntries = 100, 8, 30
	for _, m := range c.members {
		if hasCheckpoints {
			m.files = &filesMachine{format: 1}
		}
	}
	leader, replica := c.startAll().elect(1), c.member(4)
	replica.kill()
	c.fill(leader, 0, checkpointCommands)
	replica.start()
	c.passTime(2 * time.Second)
	if len(leader.host.sender.Stats().Streams) != 1 || replica.caughtUp() {
		t.Fatal("no transfer is in flight")
	}
	return c, replica
}

func (c *cluster) passTime(d time.Duration) { c.pass(int(d / testTick)) }

// changeLeaders lets voters lead in turn for two seconds each, until done returns true.
func (c *cluster) changeLeaders(done func() bool, from raft.NodeID, voters ...raft.NodeID) {
	c.t.Helper()
	for turn := 0; !done(); turn++ {
		if turn == 20 {
			c.t.Fatal("the replica has not caught up in 20 terms")
		}
		to := voters[turn%len(voters)]
		c.member(from).group.Transfer(to)
		c.passTime(2 * time.Second)
		expect(c.t, "the role of the next leader", c.member(to).role(), raft.Leader)
		from = to
	}
}

func TestReplicaCopySurvivesLeaderChanges(t *testing.T) {
	for name, test := range map[string]struct {
		hasCheckpoints bool
		leaders        []raft.NodeID
	}{
		"checkpoint":                 {true, []raft.NodeID{2, 3}},
		"its sender leads again":     {true, []raft.NodeID{2, 1}},
		"all voters lead in turn":    {true, []raft.NodeID{2, 3, 1}},
		"full snapshot":              {false, []raft.NodeID{2, 3}},
		"full snapshot, leads again": {false, []raft.NodeID{2, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			c, replica := copyingReplica(t, test.hasCheckpoints)
			c.changeLeaders(replica.caughtUp, 1, test.leaders...)
			c.passTime(40 * time.Second)
			c.expectNumbered(checkpointCommands)
			replica.expectRestores(1)
			expect(t, "its commit index", replica.group.Status().CommitIndex, c.member(1).group.Status().CommitIndex)
			expect(t, "files left", len(replica.receivedFiles()), 0)
			for _, m := range c.members {
				expect(t, "transfers in flight", len(m.host.sender.Stats().Streams), 0)
			}
		})
	}
}

// TestReplicaCopyLosesItsSender: the leader's own copy replaces it.
func TestReplicaCopyLosesItsSender(t *testing.T) {
	c, replica := copyingReplica(t, true)
	c.member(1).group.Transfer(2)
	c.passTime(2 * time.Second)
	c.member(1).kill()
	c.passTime(30 * time.Second)
	expect(t, "it has caught up", replica.caughtUp(), true)
}

// TestReplicaCopyIsOutdated: the leader has compacted the entries after the copy, and sends another.
func TestReplicaCopyIsOutdated(t *testing.T) {
	c, replica := copyingReplica(t, true)
	c.member(1).group.Transfer(2)
	c.passTime(2 * time.Second)
	c.fill(c.member(2), checkpointCommands, 200)
	c.passTime(2 * time.Minute)
	c.expectNumbered(checkpointCommands + 200)
	replica.expectRestores(2)
}
