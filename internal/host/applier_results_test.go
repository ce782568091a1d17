package host

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const (
	firstResult = "applied at 3: a was number 1"
	lostResult  = "response lost, applied at 3"
)

var (
	firstCommand = of(2, 1, 1)
	resultsFile  = "data/" + datadir.ResultsDir + "/" + datadir.ResultsFile(testGroup).Name
)

// clusterWithResult returns durable members that have applied firstCommand, and have no snapshot. n1 leads.
func clusterWithResult(t *testing.T, n int) *cluster {
	c := newCluster(t, n)
	c.durable = true
	leader := c.startAll().elect(1)
	leader.register(SessionLimits{})
	leader.run(firstCommand, "a")
	c.pass(5)
	return c
}

// stopCleanly closes the member as Node.Close does.
func (m *member) stopCleanly() {
	m.group.startDrain()
	m.close()
}

// crashAndStart restarts members at the same time, without a clean stop.
func (c *cluster) crashAndStart(ids ...raft.NodeID) {
	for _, id := range ids {
		c.member(id).kill()
	}
	for _, id := range ids {
		c.member(id).start()
	}
}

// TestLiveSessionDoesNotExpire: a member installs a snapshot that is older than the session of a pending command.
func TestLiveSessionDoesNotExpire(t *testing.T) {
	c := compacting(t, 3)
	leader, m := c.elect(1), c.member(3)
	var id raft.Index
	c.without(m, func() {
		c.fill(leader, 0, 100)
		leader.stalled[PartSnapshotter] = true
		id = leader.register(SessionLimits{})
	})
	p := m.try(of(id, 1, 1), "a")
	c.pass(100)
	if newest, _ := m.host.snapshots.End(testGroup); m.first() <= 3 || newest >= id {
		t.Fatalf("n3 has the snapshot at %d, and the session is %d: this proves nothing", newest, id)
	}
	if _, err := m.group.Outcome(p); !errors.Is(err, ErrSkipped) {
		t.Errorf("the command of a live session: %v", err)
	}
	expect(t, "its retry", strings.HasSuffix(m.run(of(id, 1, 1), "a"), "a was number 101"), true)
}

// TestResultsAfterRestarts: each case ends with a retry on n1, after which the command was still applied once.
func TestResultsAfterRestarts(t *testing.T) {
	for _, test := range []struct {
		name    string
		members int
		do      func(c *cluster, m *member)
		want    string
	}{
		{"a clean stop", 1, func(c *cluster, m *member) { m.stopCleanly(); m.start() }, firstResult},
		{"a clean stop, then a crash", 1, func(c *cluster, m *member) {
			m.stopCleanly()
			m.start()
			c.elect(1)
			m.cutPower()
			m.start()
		}, firstResult},
		{"a clean stop during the replay", 1, func(c *cluster, m *member) {
			for range 2 {
				m.stopCleanly()
				m.start()
			}
		}, firstResult},
		{"the group leaves", 1, func(c *cluster, m *member) {
			m.group.startDrain()
			m.group.Leave()
			m.work()
			c.crashAndStart(1)
		}, firstResult},
		{"a corrupt file", 1, func(c *cluster, m *member) {
			m.stopCleanly()
			if err := m.fs.Flip(resultsFile, 40, 1); err != nil {
				c.t.Fatal(err)
			}
			m.start()
		}, lostResult},
		{"the only member crashes", 1, func(c *cluster, m *member) { c.crashAndStart(1) }, lostResult},
		{"all crash at once", 3, func(c *cluster, m *member) { c.crashAndStart(1, 2, 3) }, lostResult},
		{"two of three crash", 3, func(c *cluster, m *member) { c.crashAndStart(1, 2) }, firstResult},
		{"only a peer stops cleanly", 3, func(c *cluster, m *member) {
			c.member(3).stopCleanly()
			c.crashAndStart(1, 2)
			c.member(3).start()
		}, firstResult},
		{"all crash in turn", 3, func(c *cluster, m *member) {
			for _, id := range []raft.NodeID{2, 3} {
				c.crashAndStart(id)
				c.pass(5)
			}
			c.crashAndStart(1)
		}, firstResult},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := clusterWithResult(t, test.members)
			m := c.member(1)
			test.do(c, m)
			c.pass(100)
			expect(t, "the retry", m.run(firstCommand, "a"), test.want)
			m.expectRestores(0)
			c.pass(5)
			c.expectApplied("a")
		})
	}
}

// TestLookupWaitsForAMember: the only member with the result is down, or behind, when the retry arrives.
func TestLookupWaitsForAMember(t *testing.T) {
	c := clusterWithResult(t, 3)
	c.member(3).kill()
	id := c.member(1).register(SessionLimits{})
	c.member(1).run(of(id, 1, 1), "b")
	c.pass(5)
	c.crashAndStart(1, 2)
	m := c.elect(1)
	p := m.try(of(id, 1, 1), "b")
	c.pass(15)
	expect(t, "while n3 is down", m.reply(p), "waits")
	c.member(3).start()
	c.member(3).stalled[PartWriter] = true
	c.pass(15)
	expect(t, "while n3 is behind", m.reply(p), "waits")
	c.member(3).stalled[PartWriter] = false
	c.pass(15)
	expect(t, "once n3 has applied it", m.reply(p), "applied at 5: b was number 2")
}

// TestLookupEnds: a member that never responds delays the outcome for a bounded time. That holds
// too if the client gives up on each attempt sooner.
func TestLookupEnds(t *testing.T) {
	for _, patience := range []int{7, 100} {
		c := clusterWithResult(t, 3)
		c.member(3).kill()
		c.crashAndStart(1, 2)
		m, got := c.elect(1), "unknown"
		for ticks := 0; got == "unknown" && ticks < 100; ticks += patience {
			p := m.try(firstCommand, "a")
			c.pass(patience)
			m.group.Abandon(p)
			got = m.reply(p)
		}
		expect(t, "the outcome", got, lostResult)
		c.pass(30)
		expect(t, "lookups in the end", m.group.lookups.isActive.Load(), false)
	}
}

// TestStopEndsALookup: the caller of a command that was applied must not be told that it was not.
func TestStopEndsALookup(t *testing.T) {
	c := clusterWithResult(t, 3)
	c.member(3).kill()
	c.crashAndStart(1, 2)
	m := c.elect(1)
	p := m.try(firstCommand, "a")
	c.settle()
	m.close()
	if _, err := m.group.Outcome(p); !errors.Is(err, ErrUnknownOutcome) || !errors.Is(err, ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

// TestUnappliedCommandIsNotSaved: the saved table must not say of a command in a failed batch that it had no response.
func TestUnappliedCommandIsNotSaved(t *testing.T) {
	c := clusterWithResult(t, 1)
	m := c.member(1)
	m.machine.fail = errors.New("out of luck")
	m.run(of(2, 2, 1), "b")
	m.stopCleanly()
	m.start()
	c.elect(1) // it applies the command now
	c.crashAndStart(1)
	expect(t, "the retry", c.elect(1).run(of(2, 2, 1), "b"), "response lost, applied at 4")
}

// TestUnreadableResultsStopTheGroup: an I/O error does not mean that there are no saved results.
func TestUnreadableResultsStopTheGroup(t *testing.T) {
	m := clusterWithResult(t, 1).member(1)
	m.stopCleanly()
	m.fs.SetHook(func(_ memfs.Op, name string) error {
		if name == resultsFile {
			return syscall.EIO
		}
		return nil
	})
	m.start()
	m.c.pass(50)
	if err := m.group.Err(); !errors.Is(err, syscall.EIO) {
		t.Errorf("the group has the error %v", err)
	}
}

// TestRemoveDeletesSavedResults: a host that creates and removes groups must not collect their files.
func TestRemoveDeletesSavedResults(t *testing.T) {
	m := clusterWithResult(t, 1).member(1)
	m.group.startDrain()
	m.group.Leave()
	m.work()
	before, _ := m.fs.List(m.host.resultsDir())
	if err := m.host.Remove(testGroup); err != nil {
		t.Fatal(err)
	}
	after, _ := m.fs.List(m.host.resultsDir())
	expect(t, "files before", len(before), 1)
	expect(t, "files after", len(after), 0)
}

// TestFloodOfLookups: queries for a blocked applier are dropped beyond the limit.
func TestFloodOfLookups(t *testing.T) {
	m := clusterWithResult(t, 3).member(1)
	m.stalled[PartApplier] = true
	for range 2 * lookupQueueBytesMax / 256 {
		m.receive(2, raft.Digests{Group: testGroup, Report: []byte{2, 2, 1, 3, 2}})
	}
	m.work()
	queued := m.group.lookups.queuedBytes.Load()
	expect(t, "at the limit", queued >= lookupQueueBytesMax && queued < lookupQueueBytesMax+1024, true)
}

// TestSnapshotKeepsOwnResults: the member with the last copy of a result installs a snapshot that lacks it.
func TestSnapshotKeepsOwnResults(t *testing.T) {
	c := newDurableCluster(t, 3).startAll()
	c.elect(1).register(SessionLimits{})
	c.member(1).run(firstCommand, "a")
	c.pass(5)
	m := c.member(3)
	c.without(m, func() {
		c.crashAndStart(1, 2)
		c.fill(c.elect(1), 0, 100)
		c.pass(100) // their lookups end
	})
	c.pass(100)
	m.expectRestores(1)
	expect(t, "the retry", m.run(firstCommand, "a"), firstResult)
}
