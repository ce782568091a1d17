package link

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// recoveryMax is how soon clients are served at normal speed again: see docs/guarantees.md.
const recoveryMax = 3 * time.Second

// stallFor outlasts a test's measurements.
const stallFor = 30 * time.Second

// slowdown returns the delay that a component adds at a time since the fault started.
type slowdown struct {
	name  string
	delay func(since time.Duration) time.Duration
}

func steady(d time.Duration) slowdown {
	return slowdown{d.String(), func(time.Duration) time.Duration { return d }}
}

func bursts(length, period time.Duration) slowdown {
	delay := func(since time.Duration) time.Duration { return max(length-since%period, 0) }
	return slowdown{fmt.Sprint(length, " every ", period), delay}
}

var stall = bursts(stallFor, time.Hour)

func (m *member) slow(p host.Part, s slowdown) {
	start := m.c.Now
	m.delays[p] = func() time.Duration { return s.delay(m.c.Now - start) }
}

// request is a client's put at a server, which forwards it while it is degraded.
func (m *member) request(then func()) {
	proxy := m.signal.View().Proxy
	if proxy == 0 {
		m.put(0)(then)
		return
	}
	p := m.c.members[proxy-1]
	m.c.After(m.streams[p.id].main.Delay+p.streams[m.id].main.Delay, func() { p.put(0)(then) })
}

// keepWriting runs a client at each member for the rest of the test.
func (c *cluster) keepWriting() {
	for _, m := range c.members {
		c.load(m.request, 10)
	}
}

// slowest returns the highest latency at each member during d.
func (c *cluster) slowest(d time.Duration) (latencies []time.Duration) {
	var stops []func() []time.Duration
	for _, m := range c.members {
		stops = append(stops, c.load(m.request, 10))
	}
	c.pass(d)
	for _, stop := range stops {
		took := stop()
		latencies = append(latencies, took[len(took)-1])
	}
	return latencies
}

func (c *cluster) latestTerm() (term raft.Term) {
	for _, m := range c.members {
		term = max(term, m.term())
	}
	return term
}

func (c *cluster) expectLeader(id raft.NodeID, term raft.Term) {
	c.t.Helper()
	for _, m := range c.members {
		if s := m.group.Status(); s.Leader != id || s.Term != term {
			c.t.Errorf("at %v: want leader n%d in term %d: %v", c.Now, id, term, s.Status)
		}
	}
}

func (c *cluster) expectHealthy(except *member) {
	c.t.Helper()
	for _, m := range c.members {
		if cause := m.signal.View().Self.Degraded; m != except && cause != health.None {
			c.t.Fatalf("at %v: n%d is degraded by %v", c.Now, m.id, cause)
		}
	}
}

// expectMasked checks the promise for a fault of one member. tolerated is the delay that may go unnoticed there.
func (c *cluster) expectMasked(faulty *member, tolerated time.Duration, elections raft.Term, inject func()) {
	c.t.Helper()
	c.keepWriting()
	before := slices.Max(c.slowest(5 * time.Second)) // at a follower, which any member may become
	inject()
	c.pass(recoveryMax)
	for i, latency := range c.slowest(5 * time.Second) {
		limit := before * 3 / 2
		if c.members[i] == faulty {
			limit = 3*before + tolerated
		}
		if latency > limit {
			c.t.Errorf("a put at n%d takes up to %v, and took %v before", i+1, latency, before)
		}
	}
	c.expectHealthy(faulty)
	if got := c.latestTerm() - 1; got > elections {
		c.t.Errorf("%d elections, want at most %d", got, elections)
	}
}

var lan = setting{voters: 3, roundTrip: ms, fsync: 2 * ms}

// slowParts are the slowdowns of a disk that normally takes 2 ms, and of the applier.
var slowParts = []struct {
	part      host.Part
	tolerated time.Duration
	slowdowns []slowdown
}{
	{host.PartWriter, 30 * ms, []slowdown{steady(2 * ms), steady(8 * ms), steady(18 * ms)}},
	{host.PartWriter, 0, []slowdown{
		steady(40 * ms), steady(150 * ms), steady(2 * time.Second), stall, bursts(800*ms, 2*time.Second),
	}},
	{host.PartApplier, 200 * ms, []slowdown{steady(2 * ms), steady(100 * ms)}},
	{host.PartApplier, 0, []slowdown{steady(time.Second), stall, bursts(2*time.Second, 3*time.Second)}},
}

func TestOneSlowMember(t *testing.T) {
	long.Sweep(t)
	for _, p := range slowParts {
		for _, s := range p.slowdowns {
			for faulty, elections := range []raft.Term{1, 0} {
				t.Run(fmt.Sprint("n", faulty+1, " ", p.part, " ", s.name), func(t *testing.T) {
					c := newCluster(t, lan)
					m := c.members[faulty]
					c.expectMasked(m, p.tolerated, elections, func() { m.slow(p.part, s) })
				})
			}
		}
	}
}

func TestStalledLeaderOnLongLinks(t *testing.T) {
	long.Sweep(t)
	for _, s := range []setting{{voters: 5, roundTrip: 40 * ms}, {voters: 3, roundTrip: 150 * ms}} {
		c := newCluster(t, s)
		c.expectMasked(c.members[0], 0, 1, func() { c.members[0].slow(host.PartWriter, stall) })
		c.pass(stallFor)
		c.expectHealthy(nil)
	}
}

func TestAllSlow(t *testing.T) {
	long.Sweep(t)
	for _, p := range slowParts {
		for _, s := range p.slowdowns {
			t.Run(fmt.Sprint(p.part, " ", s.name), func(t *testing.T) {
				c := newCluster(t, lan)
				c.keepWriting()
				for _, m := range c.members {
					m.slow(p.part, s)
				}
				for range 15 {
					c.pass(time.Second)
					c.expectHealthy(nil)
				}
				c.expectLeader(1, 1)
			})
		}
	}
}

// TestSharedStall: the leader's disk stalls first, and the others commit an entry before theirs do.
func TestSharedStall(t *testing.T) {
	for _, isIdle := range []bool{false, true} {
		for _, gap := range []time.Duration{0, 400 * ms, 850 * ms} {
			t.Run(fmt.Sprint(isIdle, gap), func(t *testing.T) {
				c := newCluster(t, lan)
				c.members[0].slow(host.PartWriter, stall)
				c.await(c.members[1].put(0))
				c.pass(gap)
				c.members[1].slow(host.PartWriter, stall)
				c.members[2].slow(host.PartWriter, stall)
				if !isIdle {
					c.keepWriting()
				}
				c.pass(20 * time.Second)
				c.expectLeader(1, 1)
				if !c.members[2].signal.View().WritesStalled {
					t.Error("n3 does not know that writes are stalled")
				}
				c.await(c.members[0].put(0))
				c.pass(2 * time.Second)
				c.expectLeader(1, 1)
			})
		}
	}
}

// TestPausesOnAllMembers: healthy disks pause too, each at other times.
func TestPausesOnAllMembers(t *testing.T) {
	long.Test(t)
	c, random := newCluster(t, lan), rand.New(rand.NewPCG(1, 1))
	c.keepWriting()
	for _, m := range c.members {
		var pause func()
		pause = func() {
			m.slow(host.PartWriter, bursts(loop.Between(random, 20*ms, 400*ms), time.Hour))
			c.After(loop.Between(random, time.Second, 10*time.Second), pause)
		}
		pause()
	}
	c.pass(3 * time.Minute)
	c.expectLeader(1, 1)
}

// TestSlownessThatFollowsTheLeader: transfers that do not help become rare.
func TestSlownessThatFollowsTheLeader(t *testing.T) {
	long.Test(t)
	c := newCluster(t, lan)
	c.load(c.members[0].put(0), 10)
	for _, m := range c.members {
		m.slowAsLeader()
	}
	c.pass(5 * time.Minute)
	if term := c.latestTerm(); term > 8 {
		t.Errorf("%d terms in five minutes", term)
	}
}

func (c *cluster) setRoundTrip(a, b int, d time.Duration) {
	for _, s := range []*streams{c.members[a].streams[raft.NodeID(b+1)], c.members[b].streams[raft.NodeID(a+1)]} {
		s.main.Delay, s.bulk.Delay, s.control.Delay = d/2, d/2, d/2
	}
}

func TestOneBadLink(t *testing.T) {
	long.Sweep(t)
	for _, row := range []struct {
		name      string
		elections raft.Term
		inject    func(c *cluster)
	}{
		{"twice as long", 0, func(c *cluster) { c.setRoundTrip(0, 2, 2*ms) }},
		{"100 ms", 0, func(c *cluster) { c.setRoundTrip(0, 2, 100*ms) }},
		{"600 ms", 0, func(c *cluster) { c.setRoundTrip(0, 2, 600*ms) }},
		{"4 s", 1, func(c *cluster) { c.setRoundTrip(0, 2, 4*time.Second) }},
		{"cut", 1, func(c *cluster) { c.members[0].cut[3], c.members[2].cut[1] = true, true }},
		{"cut from the leader", 1, func(c *cluster) { c.members[0].cut[3] = true }},
		{"cut to the leader", 1, func(c *cluster) { c.members[2].cut[1] = true }},
		{"cut between followers", 0, func(c *cluster) { c.members[1].cut[3], c.members[2].cut[2] = true, true }},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newCluster(t, lan)
			c.expectMasked(c.members[2], 0, row.elections, func() { row.inject(c) })
			c.pass(20 * time.Second)
			c.expectLeader(raft.NodeID(1+row.elections), 1+row.elections)
		})
	}
}

func TestDeadFollowerMovesNoLeader(t *testing.T) {
	c := newCluster(t, lan)
	for range 10 {
		c.members[2].isolated = !c.members[2].isolated
		c.pass(7130 * ms)
		c.expectHealthy(nil)
	}
	c.expectLeader(1, 1)
}

func TestDistantLeader(t *testing.T) {
	c := newCluster(t, setting{voters: 3, roundTrip: 120 * ms})
	c.setRoundTrip(1, 2, 2*ms)
	c.pass(10 * time.Second)
	leader := c.members[0].group.Status().Leader
	c.expectLeader(max(leader, 2), 2)

	c.members[leader-1].group.Transfer(1)
	c.pass(time.Minute)
	c.expectLeader(1, 3)
}

// TestSharedStallSeenByTheApplier: no WAL has work, so only a target's probe can show that its disk has stalled too.
func TestSharedStallSeenByTheApplier(t *testing.T) {
	c := newCluster(t, lan)
	c.members[0].slow(host.PartApplier, stall)
	c.await(c.members[1].put(0))
	c.pass(100 * ms)
	for _, m := range c.members {
		m.slow(host.PartWriter, stall)
	}
	c.pass(20 * time.Second)
	c.expectLeader(1, 1)
}

// TestNearestMemberIsSlowAsLeader: leadership returns to it once, and then stays away.
func TestNearestMemberIsSlowAsLeader(t *testing.T) {
	c := newCluster(t, setting{voters: 5, roundTrip: 60 * ms})
	c.setRoundTrip(0, 1, 2*ms)
	c.setRoundTrip(0, 2, 2*ms)
	c.load(c.members[1].put(0), 3)
	m := c.members[0]
	m.slowAsLeader()
	c.pass(time.Minute)
	c.expectLeader(max(m.group.Status().Leader, 2), 4)
}

func (m *member) slowAsLeader() {
	m.delays[host.PartWriter] = func() time.Duration {
		if m.group.Status().Leader == m.id {
			return 100 * ms
		}
		return 0
	}
}

func TestAllDistancesChange(t *testing.T) {
	c := newCluster(t, lan)
	for i := range time.Duration(8) {
		c.pass(9300 * ms)
		for a := range 3 {
			c.setRoundTrip(a, (a+1)%3, 80*ms-i%2*78*ms)
		}
	}
	c.expectLeader(1, 1)
}
