package link

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/loop"
)

func atMost[T cmp.Ordered](t *testing.T, what string, got, limit T) {
	t.Helper()
	t.Logf("%s: %v", what, got)
	if got > limit {
		t.Errorf("%s: %v, want at most %v", what, got, limit)
	}
}

// failover makes the leader fail under light writes. It returns whether that took several terms, and the write pause.
func (c *cluster) failover(fail func(leader *member)) (split bool, pause time.Duration) {
	old := c.members[c.members[0].group.Status().Leader-1]
	other, term := c.members[int(old.id)%len(c.members)], old.term()
	stop := c.load(other.put(0), 20)
	c.pass(loop.Between(c.Rand, 200*ms, 400*ms))
	fail(old)
	pause = c.await(other.put(0))
	stop()
	old.isolated = false
	c.await(old.put(0))
	return other.term() > term+1, pause
}

func TestElectionsPerFailure(t *testing.T) {
	long.Sweep(t)
	const failures = 50
	for _, s := range []setting{
		{}, {roundTrip: 40 * ms}, {roundTrip: 300 * ms},
		{roundTrip: 70 * ms, twoSites: true}, {roundTrip: 40 * ms, fsync: 50 * ms},
	} {
		for _, s.voters = range []int{3, 5} {
			c := newCluster(t, s)
			for _, f := range []struct {
				name      string
				fail      func(*member)
				detection time.Duration
			}{
				{"crash", (*member).crash, 60 * ms},
				{"partition", func(m *member) { m.isolated = true }, 1500 * ms},
			} {
				splits, paused := 0, time.Duration(0)
				for range failures {
					split, pause := c.failover(f.fail)
					paused += pause
					if split {
						splits++
					}
				}
				what := fmt.Sprintf("%s of %d voters, %v, fsync %v", f.name, s.voters, s.roundTrip, c.fsync)
				atMost(t, what+": splits", splits, failures/50)
				atMost(t, what+": mean pause", paused/failures, f.detection+6*s.roundTrip+8*c.fsync)
			}
		}
	}
}

func TestRoundTripsPerOperation(t *testing.T) {
	const roundTrip = 40 * ms
	c := newCluster(t, setting{voters: 3, roundTrip: roundTrip})
	for _, o := range []struct {
		name  string
		op    operation
		limit float64
	}{
		{"put at the leader", c.members[0].put(256), 1.1}, {"put at a follower", c.members[1].put(256), 2.15},
		{"get at the leader", c.members[0].get, 1.05}, {"get at a follower", c.members[1].get, 1.05},
	} {
		for _, perSecond := range []time.Duration{200, 5000} {
			stop := c.load(o.op, perSecond)
			c.pass(300 * ms)
			took := stop()
			atMost(t, fmt.Sprintf("%s, %d per second: p90", o.name, perSecond),
				took[len(took)*9/10].Seconds()/roundTrip.Seconds(), o.limit)
		}
	}
}

func TestLargeValuesOnAThinLink(t *testing.T) {
	const values, bytes = 3, 1_400_000
	for at, name := range []string{"at the leader", "at a follower"} {
		c := newCluster(t, setting{voters: 3, roundTrip: 40 * ms})
		for _, m := range c.members {
			m.uplink.BytesPerSecond = 10 * mbit
		}
		leader, sent := c.members[0], 0
		stop := c.load(leader.get, 4)
		for range values {
			c.await(c.members[at].put(bytes))
		}
		took := stop()
		for _, m := range c.members {
			sent += m.received
		}
		atMost(t, name+": terms", leader.term(), 1)
		atMost(t, name+": slowest read", took[len(took)-1], 200*ms)
		atMost(t, name+": bytes sent per byte needed", float64(sent)/float64((2+at)*values*bytes), 1.1)
	}
}

func TestCatchUp(t *testing.T) {
	for _, k := range []struct {
		name           string
		roundTrip      time.Duration
		rate           int64
		entries, bytes int // without entries, the size of a snapshot
		breakAfter     time.Duration
		tookMax        time.Duration
		putMax         time.Duration
	}{
		{"snapshot on a thin link", 40 * ms, 1.5 * mbit, 0, 2e6, 0, 13 * time.Second, 0},
		{"snapshot with a broken connection", 40 * ms, 10 * mbit, 0, 2e6, time.Second, 4 * time.Second, 0},
		{"snapshot on a distant link", 300 * ms, 0, 0, 24e6, 0, 5 * time.Second, 0},
		{"snapshot beside puts", 40 * ms, 100 * mbit, 0, 12e6, 0, 2 * time.Second, 64 * ms},
		{"large entries", 40 * ms, 10 * mbit, 3, 1e6, 0, 3 * time.Second, 0},
		{"log beside puts", 40 * ms, 100 * mbit, 2000, 6000, 0, 2 * time.Second, 64 * ms},
	} {
		s, needed := setting{voters: 3, roundTrip: k.roundTrip}, max(k.entries, 1)*k.bytes
		if k.entries == 0 {
			s.stateBytes, k.entries, k.bytes = k.bytes, 1, 70_000
		}
		c := newCluster(t, s)
		leader, lagging := c.members[0], c.members[2]
		lagging.crash()
		c.pass(2 * time.Second)
		if s.stateBytes > 0 {
			c.await(leader.put(0)) // a compaction keeps the last batch
		}
		for range k.entries {
			leader.put(k.bytes)(func() {})
		}
		c.pass(2 * time.Second)

		leader.uplink.BytesPerSecond, lagging.isolated, lagging.received = k.rate, false, 0
		if k.breakAfter > 0 {
			c.After(k.breakAfter, lagging.crash)
			c.After(k.breakAfter+200*ms, func() { lagging.isolated = false })
		}
		goal, stop := leader.group.AppliedIndex(), c.load(leader.put(0), 50)
		atMost(t, k.name+": time", c.until(func() bool { return lagging.group.AppliedIndex() >= goal }), k.tookMax)
		took := stop()
		atMost(t, k.name+": bytes sent per byte needed", float64(lagging.received)/float64(needed), 1.1)
		if lagging.received < needed {
			t.Errorf("%s: it has caught up with only %d bytes", k.name, lagging.received)
		}
		if k.putMax > 0 {
			atMost(t, k.name+": slowest put", took[len(took)-1], k.putMax)
		}
	}
}

// TestCatchUpUnderJitter: 12 MB take a second on the link. Its round trip varies, or rises once the transfer has begun.
func TestCatchUpUnderJitter(t *testing.T) {
	for _, k := range []struct {
		name     string
		from, to time.Duration
	}{
		{"jitter", 40 * ms, 70 * ms},
		{"longer route", 55 * ms, 56 * ms},
	} {
		c := newCluster(t, setting{voters: 3, roundTrip: 40 * ms})
		leader, lagging := c.members[0], c.members[2]
		lagging.crash()
		c.pass(2 * time.Second)
		for range 2000 {
			leader.put(6000)(func() {})
		}
		c.pass(2 * time.Second)

		leader.uplink.BytesPerSecond, lagging.isolated, lagging.received = 100*mbit, false, 0
		took := c.until(func() bool { return lagging.received > 100_000 })
		var vary func()
		vary = func() {
			c.setRoundTrip(0, 2, loop.Between(c.Rand, k.from, k.to))
			c.After(20*ms, vary)
		}
		vary()
		took += c.until(func() bool { return lagging.group.AppliedIndex() >= leader.group.AppliedIndex() })
		atMost(t, k.name+": time", took, 2500*ms)
	}
}
