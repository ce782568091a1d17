package health

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

func (c *cluster) expectProxy(t *testing.T, want raft.NodeID, during time.Duration) {
	t.Helper()
	for end := c.now + during; c.now < end; c.pass(100 * ms) {
		if v := c.members[2].view; v.Proxy != want {
			t.Fatalf("at %v: %+v, want proxy %d", c.now, v, want)
		}
	}
}

// forwardingCluster returns a cluster whose last member has slow reads, and the first as its proxy.
func forwardingCluster(t *testing.T) *cluster {
	c := newCluster()
	c.members[2].read = 300 * ms
	c.pass(3 * time.Second)
	c.expectProxy(t, 1, time.Second)
	return c
}

func TestProxyFollowsCurrentDelays(t *testing.T) {
	type members = *[3]member
	for _, row := range []struct {
		name   string
		change func(members)
		want   raft.NodeID
	}{
		{"the proxy is slow", func(m members) { m[0].read = 200 * ms }, 2},
		{"the proxy pauses", func(m members) { m[0].unapplied = 1 }, 2},
		{"the proxy serves the reads", func(m members) { m[0].read = 40 * ms }, 1},
		{"the proxy flushes", func(m members) { m[0].write = 800 * ms }, 1},
		{"the proxy's flush stalls", func(m members) { m[0].write = time.Second }, 2},
		{"both are slow, but faster", func(m members) { m[0].read, m[1].read = 200*ms, 150*ms }, 1},
		{"both are slower", func(m members) { m[0].read, m[1].read = 400*ms, 400*ms }, 0},
		{"all stall", func(m members) { m[0].read, m[1].read, m[2].read = time.Second, time.Second, time.Hour }, 0},
		{"the fault ends", func(m members) { m[2].read = 0 }, 1},
		{"the fault moves to both", func(m members) { m[0].read, m[1].read, m[2].read = 200*ms, 200*ms, 0 }, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := forwardingCluster(t)
			row.change(&c.members)
			c.pass(400 * ms)
			c.expectProxy(t, row.want, time.Second)
		})
	}
}

func TestSilentProxy(t *testing.T) {
	c := forwardingCluster(t)
	c.leader, c.members[0].isMute = 2, true
	c.pass(400 * ms)
	c.expectProxy(t, 2, time.Second)
}

func TestProxyDoesNotFlap(t *testing.T) {
	c := forwardingCluster(t)
	for i := range 4 {
		c.members[i%2].read = 500 * ms
		c.expectProxy(t, 1, 200*ms)
		c.members[i%2].read = 0
		c.expectProxy(t, 1, 300*ms)
	}
}

func TestProxyWithoutLeader(t *testing.T) {
	c := forwardingCluster(t)
	c.leader = 0
	c.expectProxy(t, 1, time.Second)
	c.pass(600 * ms)
	c.expectProxy(t, 0, time.Second)
}

func TestPlacementFollowsCurrentDelays(t *testing.T) {
	c := forwardingCluster(t)
	expect := func(id raft.NodeID, degraded, unfit bool) {
		t.Helper()
		if h := c.members[0].Health(id); h.Degraded != degraded || h.Unfit != unfit {
			t.Errorf("at %v: %+v", c.now, h)
		}
	}
	expect(3, true, true)
	c.members[2].read = ms
	c.pass(400 * ms)
	expect(3, false, true)
	c.members[2].read = 300 * ms
	c.pass(400 * ms)
	expect(3, true, true)
	c.members[2].read = 0 // without work, recovery takes longer to show
	c.pass(500 * ms)
	expect(3, true, true)
	c.pass(600 * ms)
	expect(3, false, true)

	c.members[0].read = time.Second
	c.pass(2 * time.Second)
	expect(2, false, false)
	c.members[1].read = 500 * ms
	c.pass(200 * ms)
	expect(2, false, true)
}

// TestRelapseBesideBurstyPeers: their score hides this member's bursts, but not a run of slow intervals.
func TestRelapseBesideBurstyPeers(t *testing.T) {
	v := verdict{degraded: WAL, episodes: 1, hasRecovered: true}
	for i, want := range []bool{true, true, false} {
		if v.update(WAL, None, &Delays{}, scoreMax); v.hasRecovered != want {
			t.Errorf("after %d slow intervals: %+v", i+1, v)
		}
	}
}

func TestReplicaForwardsOnlyInAStall(t *testing.T) {
	c := newCluster()
	c.members[2].hasReplicaRole, c.members[2].read = true, 300*ms
	c.expectProxy(t, 0, 5*time.Second)
	c.members[2].read = time.Hour
	c.pass(time.Second)
	c.expectProxy(t, 1, time.Second)
}

func TestCongestedProxy(t *testing.T) {
	c := forwardingCluster(t)
	m := &c.members[2]
	for i, want := range []bool{false, true} {
		m.proxy.link.roundTrip = 2 * OrdinaryDelay
		m.measureCongestion()
		if got := m.now < m.proxy.congestedUntil; got != want {
			t.Errorf("after %d intervals with a queue, it is congested: %v", i+1, got)
		}
	}
	for _, want := range []bool{true, false} {
		if c.pass(1500 * ms); m.view.IsProxyCongested != want {
			t.Errorf("at %v: %+v", c.now, m.view)
		}
	}
}
