package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// inFlight returns a leader whose state machine has not applied the commands a and b yet.
func inFlight(t *testing.T) (*cluster, *member) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	m.stalled[PartApplier] = true
	m.propose("a")
	m.propose("b")
	c.settle()
	expect(t, "last index", m.group.Status().LastIndex, raft.Index(3))
	return c, m
}

// TestFewCommandsWaitForThoseInFlight: two commands are in flight. A new one waits for them, and is batched with their
// callers' next commands, and with those that other members have forwarded.
func TestFewCommandsWaitForThoseInFlight(t *testing.T) {
	c, m := inFlight(t)
	c.member(2).propose("c")
	c.settle()
	expect(t, "last index", m.group.Status().LastIndex, raft.Index(3))
	m.stalled[PartApplier] = false
	m.step(PartApplier)
	m.propose("d")
	watcher := &batchWatcher{}
	m.host.config.Observer = watcher
	c.settle()
	expect(t, "entries in each batch", len(watcher.batches), 1)
	c.expectApplied("a", "b", "c", "d")
	left := &m.group.onShard().batcher
	expect(t, "messages, commands and bytes that still count",
		fmt.Sprint(len(left.forwards), left.commands, left.bytes), "0 0 0")
}

func TestAsManyCommandsGoAtOnce(t *testing.T) {
	c, m := inFlight(t)
	c.member(2).propose("c")
	c.settle()
	m.propose("d")
	c.settle()
	expect(t, "last index", m.group.Status().LastIndex, raft.Index(5))
}

// TestMessagesThatAreGatheredAreBounded: delayed messages are bounded, even those without commands.
func TestMessagesThatAreGatheredAreBounded(t *testing.T) {
	_, m := inFlight(t)
	for range 2 * batchBytesMax / proposalOverhead {
		m.receive(2, raft.ForwardProposals{Term: m.term(), Stream: 1, Seq: 1 << 40})
		m.step(PartShard)
		if n := len(m.group.onShard().batcher.forwards); n > batchBytesMax/proposalOverhead {
			t.Fatalf("%d messages wait", n)
		}
	}
}

func TestManyBytesGoAtOnce(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c, m := inFlight(t)
		c.member(at).propose(strings.Repeat("c", batchBytesMax))
		c.settle()
		expect(t, "last index", m.group.Status().LastIndex, raft.Index(4))
	}
}

// TestACommandWaitsForATickAtMost: a slow state machine does not delay replication.
func TestACommandWaitsForATickAtMost(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c, m := inFlight(t)
		c.member(at).propose("c")
		c.settle()
		expect(t, "last index", m.group.Status().LastIndex, raft.Index(3))
		m.tick()
		expect(t, "after a tick", m.group.Status().LastIndex, raft.Index(4))
	}
}

// TestAFollowerGathersWhatItForwards: a follower's commands wait only for its own commands in flight.
func TestAFollowerGathersWhatItForwards(t *testing.T) {
	c, _ := inFlight(t)
	m := c.member(2)
	for _, command := range []struct {
		name     string
		messages int
	}{{"c", 1}, {"d", 1}, {"e", 0}} {
		m.propose(command.name)
		m.work()
		expect(t, "messages with "+command.name, len(take[raft.ForwardProposals](c, 1)), command.messages)
	}
	m.tick()
	expect(t, "messages after a tick", len(take[raft.ForwardProposals](c, 1)), 1)
}

// TestANewLeaderGathersNothingBehindOldCommands: a new leader does not delay commands for those of earlier terms,
// because its callers have already waited for the election.
func TestANewLeaderGathersNothingBehindOldCommands(t *testing.T) {
	c, _ := inFlight(t)
	m := c.member(2)
	m.stalled[PartApplier] = true
	c.depose(1, 2)
	m.propose("c")
	m.work()
	expect(t, "last index", m.group.Status().LastIndex, raft.Index(5))
}

// batchWatcher counts the entries of each batch.
type batchWatcher struct{ batches []int }

func (w *batchWatcher) Event(raft.GroupID, raft.Event) {}
func (w *batchWatcher) Saved([]wal.Save)               {}
func (w *batchWatcher) Saving(batch []wal.Save) {
	n := 0
	for i := range batch {
		n += len(batch[i].Entries)
	}
	w.batches = append(w.batches, n)
}
