package host

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

func snapshotIndex(g *Group) raft.Index {
	i, _ := g.host.snapshots.End(g.id)
	return i
}

// withEachMachine runs test on a single member with each kind of state machine.
func withEachMachine(t *testing.T, o CompactionOptions, test func(*testing.T, *cluster, *member)) {
	for name, prepare := range map[string]func(*testing.T, int) *cluster{
		"memory": newCluster, "Durable": newDurableCluster, "SoleKeeper": newSoleCluster,
	} {
		t.Run(name, func(t *testing.T) {
			c := prepare(t, 1)
			c.compaction = o
			m := c.startAll().elect(1)
			test(t, c, m)
			m.expectSmall(c.soleCopy)
		})
	}
}

func TestScheduleByEntries(t *testing.T) {
	withEachMachine(t, CompactionOptions{Entries: 20, Compress: true}, func(t *testing.T, c *cluster, m *member) {
		for last := raft.Index(0); last < 60; last += 20 {
			c.fill(m, 0, 10)
			m.cutPower()
			m.start()
			c.elect(1)
			for m.group.AppliedIndex() < last+20 {
				expect(t, "snapshot below the threshold", snapshotIndex(m.group), last)
				c.fill(m, 0, 1)
				c.pass(2)
			}
			expect(t, "snapshot at the threshold", snapshotIndex(m.group), last+20)
		}
	})
}

func TestScheduleByTime(t *testing.T) {
	withEachMachine(t, CompactionOptions{Interval: 50 * testTick}, func(t *testing.T, c *cluster, m *member) {
		var last raft.Index
		for range 2 {
			c.pass(120)
			expect(t, "snapshot after an election alone", snapshotIndex(m.group), last)
			c.fill(m, 0, 1)
			c.pass(45)
			expect(t, "snapshot before the interval", snapshotIndex(m.group), last)
			c.fill(m, 1, 1)
			c.pass(10)
			last = m.group.AppliedIndex()
			expect(t, "snapshot after the interval", snapshotIndex(m.group), last)
			m.cutPower()
			m.start()
			c.elect(1)
		}
	})
}

func TestScheduleWhileQuiescent(t *testing.T) {
	c := newMultiCluster(t, 10)
	for _, h := range c.hosts {
		h.host.config.Compaction.Interval = 1000 * testTick
	}
	c.quiesce()
	for _, g := range c.hosts[0].groups[:4] {
		g.Propose(newProposal("command"))
	}
	c.pass(500, never)
	hasSnapshot := func(g *Group) bool { return snapshotIndex(g) > 0 }
	expect(t, "quiescent before", c.count(isQuiescent), 30)
	expect(t, "snapshots before", c.count(hasSnapshot), 0)
	c.pass(700, never)
	expect(t, "snapshots", c.count(hasSnapshot), 12)
	expect(t, "quiescent", c.count(isQuiescent), 30)
}
