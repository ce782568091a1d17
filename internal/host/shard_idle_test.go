package host

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// passIdle advances time as Shard.run does: a shard is stepped only for an input, or when it is due. It returns how
// often each was due.
func (c *cluster) passIdle(ticks int) (wakeups [3]int) {
	for range ticks {
		for i, m := range c.members {
			if m.host == nil {
				continue
			}
			due := m.host.NextStep()
			if m.now += testTick; m.now >= due {
				m.step(PartShard)
				wakeups[i]++
			}
		}
		c.settle()
	}
	return wakeups
}

func newIdleCluster(t *testing.T) *cluster {
	c := newCluster(t, 3)
	c.raft.HeartbeatTicks, c.raft.ElectionTicks = 10, 100
	c.startAll().elect(1).propose("a")
	c.passIdle(100)
	return c
}

func TestIdleHostWakesOncePerHeartbeat(t *testing.T) {
	c := newIdleCluster(t)
	leader := c.member(1)
	term, ticks := leader.term(), leader.host.shardState().ticks
	if wakeups := c.passIdle(1000); wakeups != [3]int{100, 100, 100} {
		t.Errorf("in 100 heartbeat intervals the members wake %v times", wakeups)
	}
	if got := leader.host.shardState().ticks - ticks; got != 1000 || leader.term() != term {
		t.Errorf("the leader has got %d of 1,000 ticks, and went from term %d to %d", got, term, leader.term())
	}
	leader.propose("b")
	c.settle()
	if wakeups := c.passIdle(10); wakeups != [3]int{10, 10, 10} {
		t.Errorf("in 10 ticks after a write the members wake %v times", wakeups)
	}
}

func TestIdleFollowersTickAfterMissedHeartbeats(t *testing.T) {
	c := newIdleCluster(t)
	c.member(1).close()
	c.passIdle(4 * c.raft.HeartbeatTicks)
	if wakeups := c.passIdle(10); wakeups != [3]int{0, 10, 10} {
		t.Errorf("in 10 ticks without a leader the members wake %v times", wakeups)
	}
	if c.passIdle(4 * c.raft.ElectionTicks); c.member(2).role() != raft.Leader && c.member(3).role() != raft.Leader {
		t.Error("no leader was elected")
	}
}

// TestPauseOfIdleHostIsOneTick: only the ticks that were skipped on purpose are delivered later. Otherwise a follower
// whose process was paused would campaign before it reads the heartbeats that have arrived.
func TestPauseOfIdleHostIsOneTick(t *testing.T) {
	m := newIdleCluster(t).member(2)
	ticks := m.host.shardState().ticks
	m.host.NextStep()
	m.now += time.Hour
	if m.step(PartShard); m.host.shardState().ticks-ticks > 2*uint64(m.c.raft.HeartbeatTicks) {
		t.Errorf("the pause counts as %d ticks", m.host.shardState().ticks-ticks)
	}
}
