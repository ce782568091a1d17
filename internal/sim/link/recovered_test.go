package link

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/host"
)

func (m *member) degraded() health.Component { return m.signal.View().Self.Degraded }

// recoveredCluster returns a cluster whose followers are fast, but have most of a long hold time ahead.
func recoveredCluster(t *testing.T) *cluster {
	c := newCluster(t, lan)
	c.load(c.members[0].put(0), 10)
	for range 4 {
		for _, m := range c.members[1:] {
			c.until(func() bool { return m.degraded() == health.None })
			m.slow(host.PartWriter, bursts(3*time.Second, time.Hour))
			c.pass(3500 * ms)
		}
	}
	c.pass(2 * time.Second)
	c.expectLeader(1, 1)
	return c
}

func TestRecoveredMembersTakeOver(t *testing.T) {
	for _, row := range []struct {
		part host.Part
		slowdown
	}{{host.PartWriter, stall}, {host.PartWriter, steady(150 * ms)}, {host.PartApplier, stall}} {
		t.Run(fmt.Sprint(row.part, " ", row.name), func(t *testing.T) {
			c := recoveredCluster(t)
			c.members[0].slow(row.part, row.slowdown)
			c.pass(recoveryMax)
			if c.members[1].degraded() == health.None || c.members[2].degraded() == health.None {
				t.Fatal("a hold time has ended")
			}
			successor := max(c.members[1].group.Status().Leader, 2)
			c.expectLeader(successor, 2)
			if took := c.slowest(5 * time.Second); slices.Max(took) > 20*ms {
				t.Errorf("puts take up to %v", took)
			}
			c.expectLeader(successor, 2)
		})
	}
}

func TestMovingStall(t *testing.T) {
	c := newCluster(t, lan)
	c.keepWriting()
	for i := range 15 {
		c.members[i%3].slow(host.PartWriter, bursts(5500*ms, time.Hour))
		c.pass(recoveryMax)
		if took := c.slowest(3 * time.Second); slices.Max(took) > 20*ms {
			t.Fatalf("in stall %d, puts take up to %v", i, took)
		}
	}
}

// TestRecoveryAfterEachTransfer: every former leader is fast at once, so there is always a target.
func TestRecoveryAfterEachTransfer(t *testing.T) {
	long.Test(t)
	for _, row := range []struct {
		part         host.Part
		after, delay time.Duration
		warmUp       time.Duration
		transfersMax int // in the two minutes after it
	}{
		{host.PartWriter, 0, 100 * ms, 3 * time.Minute, 0},
		{host.PartWriter, 5 * time.Second, 100 * ms, 3 * time.Minute, 0},
		// Each member has its own backoff, and the third may get its turns only after the other two.
		{host.PartApplier, 0, 1500 * ms, 6 * time.Minute, 5},
	} {
		c := newCluster(t, lan)
		c.load(c.members[0].put(0), 10)
		for _, m := range c.members {
			m.slowAfterElection(row.part, row.after, row.delay)
		}
		c.pass(row.warmUp)
		before := c.latestTerm()
		c.pass(2 * time.Minute)
		if got := int(c.latestTerm() - before); got > row.transfersMax {
			t.Errorf("%v, %v after an election: %d transfers after term %d", row.part, row.after, got, before)
		}
	}
}

func (m *member) slowAfterElection(p host.Part, after, delay time.Duration) {
	followedAt := m.c.Now
	m.delays[p] = func() time.Duration {
		if m.group.Status().Leader != m.id {
			followedAt = m.c.Now
		}
		if m.c.Now > followedAt+after {
			return delay
		}
		return 0
	}
}
