package host

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// TestMonotonic: after a restart, a Monotonic read waits until the member has caught up with the cluster once. Each
// case starts with three members. n1 leads, and all have applied entry 3, the second command. Then n3 restarts: it has
// all entries on disk, and does not know that they are committed.
func TestMonotonic(t *testing.T) {
	for _, test := range []struct {
		name string
		do   func(t *testing.T, c *cluster, m *member)
	}{
		{"alone", func(t *testing.T, c *cluster, m *member) {
			r := m.readAt(Monotonic)
			expect(t, "what the state machine has", result(m.readAt(Local)), "as of 0")
			m.tickIsolated(100)
			expect(t, "without the others", result(r), "waits")
			const why = "balsa: no leader: this member has not learned the commit index " +
				"since its start, and could serve stale reads"
			expect(t, "why", fmt.Sprint(m.group.Behind()), why)
			expect(t, "its caller's error", fmt.Sprint(r.Abandon()), why)
			expect(t, "no leader, as a type", errors.Is(m.group.Behind(), ErrNoLeader), true)
			another := m.readAt(Monotonic)
			c.pass(100)
			expect(t, "with the others", result(another), "as of 3")
		}},

		{"many, one after the other, share one request", func(t *testing.T, c *cluster, m *member) {
			c.pass(3)
			var rs []*Read
			for range 100 {
				rs = append(rs, m.readAt(Monotonic))
				m.work()
			}
			expect(t, "requests to the core", len(m.group.onShard().readers.requests), 1)
			expect(t, "requests to the leader", len(take[raft.ReadIndex](c, 1)), 1)
			rs[0].Abandon() // the ReadIndex request belongs to the group, not to this read
			c.pass(10)
			for _, r := range rs[1:] {
				expect(t, "in the end", result(r), "as of 3")
			}
			expect(t, "why one waits", m.group.Behind(), nil)
		}},

		{"while the state machine lags", func(t *testing.T, c *cluster, m *member) {
			m.stalled[PartApplier] = true
			c.pass(3)
			r := m.readAt(Monotonic)
			c.settle()
			expect(t, "before the state machine has it", result(r), "waits")
			expect(t, "why", fmt.Sprint(r.Abandon()), "balsa: this member is catching up after its start: "+
				"it has applied entry 0, and could serve stale reads until entry 3")
			another := m.readAt(Monotonic)
			m.stalled[PartApplier] = false
			c.settle()
			expect(t, "when it has it", result(another), "as of 3")
		}},

		{"once it has caught up, needs no leader", func(t *testing.T, c *cluster, m *member) {
			c.pass(3)
			r := m.readAt(Monotonic)
			c.settle()
			expect(t, "the first", result(r), "as of 3")
			c.isolate(3)
			expect(t, "the next", result(m.readAt(Monotonic)), "as of 3")
		}},

		{"after a linearizable read, need not wait", func(t *testing.T, c *cluster, m *member) {
			c.pass(3)
			m.read()
			c.settle()
			expect(t, "at once", result(m.readAt(Monotonic)), "as of 3")
		}},

		{"after reads that need no majority, waits all the same", func(t *testing.T, c *cluster, m *member) {
			c.pass(3)
			under, index := m.readAt(Lease), m.readAt(AtLeast(1))
			c.settle()
			expect(t, "under a lease", result(under), "as of 3")
			expect(t, "of an index", result(index), "as of 3")
			expect(t, "at once", result(m.readAt(Monotonic)), "waits")
		}},

		{"when the member is closed", func(t *testing.T, c *cluster, m *member) {
			r := m.readAt(Monotonic)
			m.work()
			next := m.readAt(Monotonic) // still in the inbox
			group := m.group
			m.close()
			expect(t, "one that waited", result(r), "closed")
			expect(t, "one that had just come", result(next), "closed")
			expect(t, "reads that wait", group.readsWaiting.Load(), 0)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.promise, c.lease = 200*time.Millisecond, 160*time.Millisecond
			c.startAll().elect(1)
			c.member(1).propose("a")
			c.member(1).propose("b")
			c.pass(3)
			m := c.member(3)
			expect(t, "before", result(m.readAt(Local)), "as of 3")
			m.kill()
			m.start()
			test.do(t, c, m)
			c.pass(60)
			for _, m := range c.members {
				if m.host == nil {
					continue
				}
				if n := m.group.readsWaiting.Load(); n != 0 || len(m.group.onShard().readers.monotonic) != 0 {
					t.Errorf("n%d: %d reads wait, %d of them to catch up",
						m.id, n, len(m.group.onShard().readers.monotonic))
				}
			}
		})
	}
}

// TestMonotonicAlone: a single-member cluster catches up by itself.
func TestMonotonicAlone(t *testing.T) {
	c := newCluster(t, 1).startAll()
	m := c.elect(1)
	m.propose("a")
	c.settle()
	m.cutPower()
	m.start()
	r := m.readAt(Monotonic)
	expect(t, "at once", result(r), "waits")
	c.pass(100)
	expect(t, "when it leads again", result(r), "as of 3")
}

// TestMonotonicReadsAreBounded: Monotonic reads that wait for a leader after a start count like all other reads, and
// are dropped when they are abandoned.
func TestMonotonicReadsAreBounded(t *testing.T) {
	c := newCluster(t, 3)
	m := c.member(1)
	m.start()
	var rs []*Read
	for range readsMax {
		rs = append(rs, m.readAt(Monotonic))
	}
	_, err := m.group.Read(Monotonic)
	expect(t, "one more", errors.Is(err, ErrOverloaded), true)
	m.work()
	for _, r := range rs {
		r.Abandon()
	}
	m.tickIsolated(1)
	// One is the group's own read, on behalf of all of them.
	expect(t, "reads that wait when all have left", m.group.readsWaiting.Load(), 1)
	expect(t, "of them, for it to catch up", len(m.group.onShard().readers.monotonic), 0)
}
