package host

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// newLeasing returns three members, of which n1 leads and holds a lease. A promise lasts 200 ms. That is 20 ticks,
// as long as an election timeout.
func newLeasing(t *testing.T) *cluster {
	c := newCluster(t, 3)
	c.promise, c.lease = 200*time.Millisecond, 160*time.Millisecond
	c.startAll()
	c.elect(1)
	c.pass(3)
	return c
}

// TestLevels: when a read of each consistency level completes, and what it then reflects. Entry 1 is the leader's
// first, and nothing is in flight.
func TestLevels(t *testing.T) {
	for _, test := range []struct {
		name string
		do   func(t *testing.T, c *cluster)
	}{
		{"local", func(t *testing.T, c *cluster) {
			expect(t, "at once", result(c.isolate(3).readAt(Local)), "as of 1")
		}},

		{"of an index that is there", func(t *testing.T, c *cluster) {
			expect(t, "at once", result(c.isolate(3).readAt(AtLeast(1))), "as of 1")
		}},

		{"of an index that is on its way", func(t *testing.T, c *cluster) {
			m := c.member(2)
			later, next := m.readAt(AtLeast(3)), m.readAt(AtLeast(2))
			m.stalled[PartApplier] = true
			c.member(1).propose("a")
			c.settle()
			expect(t, "before the state machine has it", result(next), "waits")
			m.stalled[PartApplier] = false
			c.settle()
			expect(t, "when the state machine has it", result(next), "as of 2")
			expect(t, "the one after it", result(later), "waits")
			c.member(1).propose("b")
			c.settle()
			expect(t, "in the end", result(later), "as of 3")
		}},

		{"of the result of a write, on another member", func(t *testing.T, c *cluster) {
			p := c.member(2).propose("a")
			c.settle()
			i, _ := c.member(2).group.Outcome(p)
			expect(t, "at once", result(c.member(3).readAt(AtLeast(i))), "as of 2")
		}},

		{"of an index that never comes", func(t *testing.T, c *cluster) {
			m := c.member(1)
			r := m.readAt(AtLeast(1 << 60))
			c.pass(50)
			expect(t, "after a while", result(r), "waits")
			err := r.Abandon()
			expect(t, "the reason", fmt.Sprint(err),
				"balsa: this member has applied entry 1, and not yet entry 1152921504606846976")
			c.pass(1)
			expect(t, "reads that wait", m.group.readsWaiting.Load(), 0)
		}},

		{"of a leader that is gone, each by its own level again", func(t *testing.T, c *cluster) {
			m := c.member(2)
			m.readAt(Linearizable)
			m.readAt(Lease)
			m.work()
			s := &m.group.onShard().readers
			ids := slices.Sorted(maps.Keys(s.requests))
			expect(t, "requests", len(ids), 2)
			m.group.onShard().handleAborted(ids)
			if len(s.held) != 1 || s.held[0].level != Linearizable || len(s.leased) != 1 || s.leased[0].level != Lease {
				t.Errorf("held %v, and under a lease %v", s.held, s.leased)
			}
		}},

		{"under a lease", func(t *testing.T, c *cluster) {
			m := c.member(1)
			r := m.readAt(Lease)
			m.work()
			expect(t, "at once", result(r), "as of 1")
			expect(t, "messages", len(c.network), 0)
		}},

		{"under a lease, at a follower", func(t *testing.T, c *cluster) {
			m := c.member(2)
			r := m.readAt(Lease)
			m.work()
			expect(t, "messages to the leader", len(c.network), 1)
			c.settle()
			expect(t, "in the end", result(r), "as of 1")
		}},

		{"under a lease that has run out", func(t *testing.T, c *cluster) {
			m := c.member(1)
			m.now += 161 * time.Millisecond // without a tick: the process was paused
			r := m.readAt(Lease)
			m.work()
			expect(t, "at once", result(r), "waits")
			c.settle()
			expect(t, "in the end", result(r), "as of 1")
		}},

		{"under a lease, while the process is paused between clock and inbox", func(t *testing.T, c *cluster) {
			m := c.member(1)
			var r *Read
			m.host.shardState().Step(func() time.Duration {
				r = m.readAt(Lease)
				return m.now
			})
			expect(t, "in a step that read its clock before the read arrived", result(r), "waits")
			m.now += 161 * time.Millisecond
			m.work()
			expect(t, "in the next", result(r), "waits")
		}},

		{"under a lease, while the process is paused and another read is in the inbox", func(t *testing.T, c *cluster) {
			m := c.member(1)
			before := m.readAt(Lease)
			var r *Read
			m.host.shardState().Step(func() time.Duration {
				r = m.readAt(Lease)
				return m.now
			})
			expect(t, "the read from before the step", result(before), "as of 1")
			expect(t, "the one that came after the clock was read", result(r), "waits")
		}},

		{"together with one of another level", func(t *testing.T, c *cluster) {
			m := c.member(1)
			first, strict, last := m.readAt(Lease), m.read(), m.readAt(Lease)
			m.work()
			expect(t, "at once", result(first)+", "+result(strict)+", "+result(last), "as of 1, waits, as of 1")
			c.settle()
			expect(t, "reads that wait", m.group.readsWaiting.Load(), 0)
		}},

		{"together with some whose callers leave", func(t *testing.T, c *cluster) {
			m := c.member(1)
			left, stays, leftToo := m.read(), m.read(), m.read()
			left.Abandon()
			leftToo.Abandon()
			m.tick()
			expect(t, "reads that wait", m.group.readsWaiting.Load(), 1)
			c.settle()
			expect(t, "in the end", result(stays), "as of 1")
			expect(t, "reads that wait in the end", m.group.readsWaiting.Load(), 0)
		}},

		{"under a lease, after a suspend", func(t *testing.T, c *cluster) {
			m := c.member(1)
			m.host.Slept()
			r := m.readAt(Lease)
			m.work()
			expect(t, "at once", result(r), "waits")
		}},

		{"not old", func(t *testing.T, c *cluster) {
			m := c.member(3)
			r := m.readAt(AtMostOld(time.Second))
			m.work()
			expect(t, "the first, which asks the leader", result(r), "waits")
			c.settle()
			expect(t, "in the end", result(r), "as of 1")
			m.now += time.Second
			r = m.readAt(AtMostOld(time.Second))
			m.work()
			expect(t, "the next, a second later", result(r), "as of 1")
			m.now++
			r = m.readAt(AtMostOld(time.Second))
			m.work()
			expect(t, "and a little later", result(r), "waits")
		}},

		{"bounded staleness, measured from the request, not the response", func(t *testing.T, c *cluster) {
			m := c.member(3)
			r := m.read()
			late := c.responseTo(m, 1)
			c.member(1).propose("a")
			c.settle()
			m.now += 20 * time.Millisecond
			c.network = late
			c.settle()
			expect(t, "the one that took long", result(r), "as of 2")
			r = m.readAt(AtMostOld(19 * time.Millisecond))
			m.work()
			expect(t, "one with a tighter bound", result(r), "waits")
			c.network = nil
			r = m.readAt(AtMostOld(20 * time.Millisecond))
			m.work()
			expect(t, "one with a sufficient bound", result(r), "as of 2")
		}},

		{"bounded staleness, after a suspend", func(t *testing.T, c *cluster) {
			m := c.member(3)
			r := m.read()
			c.settle()
			expect(t, "before", result(r), "as of 1")
			before := m.read()
			late := c.responseTo(m, 1)
			m.host.Slept()
			r = m.readAt(AtMostOld(time.Hour))
			m.now++
			m.work()
			expect(t, "afterwards", result(r), "waits")
			c.network = late
			m.stalled[PartShard] = false
			for _, l := range late {
				c.deliver(l)
			}
			c.network = nil
			m.work()
			expect(t, "one that was asked before", result(before), "as of 1")
			r = m.readAt(AtMostOld(time.Hour))
			m.work()
			expect(t, "which does not prove freshness", result(r), "waits")
		}},

		{"bounded staleness, after one under a lease", func(t *testing.T, c *cluster) {
			m := c.member(1)
			m.readAt(Lease)
			m.work()
			r := m.readAt(AtMostOld(time.Hour))
			m.work()
			expect(t, "which does not depend on clocks of others", result(r), "waits")
		}},

		{"bounded staleness, of a leader that was deposed", func(t *testing.T, c *cluster) {
			leader, m := c.member(1), c.member(3)
			r := m.read()
			c.settle()
			expect(t, "before", result(r), "as of 1")
			for range 15 { // n3 gets the heartbeats of n1, and n2 does not
				leader.tick()
				m.tick()
				for _, l := range append(take[raft.AppendEntries](c, 3), take[raft.AppendEntriesReply](c, 1)...) {
					c.deliver(l)
				}
				c.network = nil
				m.work()
			}
			r = m.readAt(AtMostOld(150 * time.Millisecond))
			m.work()
			expect(t, "within the bound", result(r), "as of 1")
			m.tick()
			r = m.readAt(AtMostOld(150 * time.Millisecond))
			m.work()
			expect(t, "afterwards", result(r), "waits")
		}},

		{"abandoned while the leader does not respond", func(t *testing.T, c *cluster) {
			m := c.member(3)
			for range 3 * readRequestsMax {
				for _, level := range []Level{Linearizable, Lease, AtMostOld(0), AtLeast(99)} {
					m.readAt(level).Abandon()
				}
				m.work()
				c.network = nil
				if n := len(m.group.onShard().readers.requests); n > readRequestsMax {
					t.Fatalf("%d requests to the core", n)
				}
			}
			m.tick()
			c.network = nil
			expect(t, "reads that wait", m.group.readsWaiting.Load(), 0)
			c.pass(10)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newLeasing(t)
			test.do(t, c)
			c.settle()
			c.pass(60)
			for _, m := range c.members {
				s := &m.group.onShard().readers
				n := m.group.readsWaiting.Load()
				if n != 0 || len(s.held)+len(s.leased)+len(s.requests)+len(s.ready) != 0 {
					t.Errorf("n%d: %d reads wait: %d held, %d leased, %d requested, %d ready",
						m.id, n, len(s.held), len(s.leased), len(s.requests), len(s.ready))
				}
			}
		})
	}
}

// TestPromiseOutlivesConfiguration: a member has made a lease promise, and restarts without leases, or with shorter
// ones. It still keeps that promise.
func TestPromiseOutlivesConfiguration(t *testing.T) {
	for _, promise := range []time.Duration{0, 10 * time.Millisecond, 200 * time.Millisecond} {
		c := newLeasing(t)
		c.promise, c.lease = promise, promise/2
		m := c.member(3)
		m.cutPower()
		m.start()
		ask := func() {
			m.receive(2, raft.RequestVote{Term: 9, CandidateID: 2, LastLogIndex: 9, LastLogTerm: 8})
			m.work()
		}
		m.tick()
		m.now = 209 * time.Millisecond // the promise counts from the first tick, at 10 ms
		ask()
		expect(t, "votes before its promise ends", len(take[raft.RequestVoteReply](c, 2)), 0)
		m.now += 2 * time.Millisecond
		m.step(PartShard)
		ask()
		expect(t, "votes afterwards", len(take[raft.RequestVoteReply](c, 2)), 1)
	}
}

// TestSuspendDetector: if the wall clock jumps ahead of the monotonic clock, the host was suspended. If the wall clock
// is set back, or slewed, it was not.
func TestSuspendDetector(t *testing.T) {
	const ms = time.Millisecond
	w := suspendDetector{}
	for _, look := range []struct {
		monotonic, wall time.Duration
		want            bool
	}{
		{0, 0, false}, {5 * ms, 5 * ms, false}, {1000 * ms, 1000*ms + ms/2, false}, {2000 * ms, 2001 * ms, false},
		{2001 * ms, 5002 * ms, true}, {2002 * ms, 5003 * ms, false},
		{2003 * ms, 4 * ms, false}, {2004 * ms, 7 * ms, true},
	} {
		if got := w.suspended(look.monotonic, look.wall); got != look.want {
			t.Errorf("at %v, %v by the wall clock: suspended %v, want %v", look.monotonic, look.wall, got, look.want)
		}
	}
}

// TestOneSuspendEndsOneLease: after its host was suspended, a leader holds a lease again as soon as the other members
// have promised one.
func TestOneSuspendEndsOneLease(t *testing.T) {
	c := newCluster(t, 3)
	c.promise, c.lease = 20*testTick, 15*testTick
	m := c.startAll().elect(1)
	c.pass(5)
	for _, suspended := range []bool{false, true} {
		if suspended {
			m.host.Slept()
			c.pass(5)
		}
		r := m.readAt(Lease)
		m.work()
		expect(t, fmt.Sprintf("a read under a lease, without a round; suspended: %v", suspended), result(r), "as of 1")
		c.settle()
	}
}
