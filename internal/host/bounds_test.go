package host

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// TestAbandonedProposalsAreForgotten: callers that retry for an hour while there is no leader leak no memory.
func TestAbandonedProposalsAreForgotten(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.isolate(3)
	stays := m.propose("stays")
	for k := range 1000 {
		m.group.Abandon(m.propose(strings.Repeat("x", 100)))
		if k%10 == 9 {
			m.tick()
			c.network = nil
			if n := len(m.group.onShard().held); n > 2 {
				t.Fatalf("after %d proposals of callers that left, %d are held", k+1, n)
			}
		}
	}
	c.join(m)
	c.settle()
	expect(t, "the one that stayed", m.outcome(stays), "applied at 2")
	expect(t, "proposals held", len(m.group.onShard().held), 0)
	expect(t, "bytes held", m.group.onShard().heldBytes, 0)
	c.expectApplied("stays")
}

// TestHeldProposalsAreGivenInBatches: proposals that waited for a leader are forwarded in messages of bounded size.
func TestHeldProposalsAreGivenInBatches(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.isolate(3)
	var ps []*Proposal
	for range 2 {
		ps = append(ps, m.propose(strings.Repeat("x", proposeBytesMax/2)))
	}
	ps = append(ps, m.propose(strings.Repeat("y", 3*proposeBytesMax/2)), m.propose("z"), m.propose("z"))
	for m.group.Status().Leader == 0 {
		for _, l := range take[raft.AppendEntries](c, 3) {
			c.deliver(l)
		}
		m.work()
		c.member(1).tick()
	}
	m.tick()
	var sizes []string
	for _, l := range take[raft.ForwardProposals](c, 1) {
		sizes = append(sizes, fmt.Sprint(len(l.message(t).(raft.ForwardProposals).Commands)))
		c.network = append(c.network, l)
	}
	expect(t, "proposals in each message", strings.Join(sizes, " "), "1 1 1 2")
	c.settle()
	for i, p := range ps {
		expect(t, fmt.Sprintf("proposal %d", i), m.outcome(p), fmt.Sprintf("applied at %d", i+2))
	}
}

// TestMessagesThatWaitAreBounded: peers cannot exhaust the memory of a busy member.
func TestMessagesThatWaitAreBounded(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	for _, test := range []struct {
		name    string
		message raft.Message
		bytes   int // its minimum size
	}{
		{"entries", raft.AppendEntries{
			Term: 1, LeaderID: 2, Entries: []raft.Entry{{Term: 1, Index: 1, Data: make([]byte, 1<<20)}},
		}, 1 << 20},
		{"empty entries", raft.AppendEntries{Term: 1, LeaderID: 2, Entries: make([]raft.Entry, 1<<14)}, 32 << 14},
		{"commands", raft.ForwardProposals{Term: 1, Commands: [][]byte{make([]byte, 1<<20)}}, 1 << 20},
		{"empty commands", raft.ForwardProposals{Term: 1, Commands: make([][]byte, 1<<14)}, 32 << 14},
		{"changes", raft.ForwardChange{
			Term: 1, Change: raft.Change{Members: make([]raft.Member, raft.MembersMax)},
		}, 64 * raft.MembersMax},
		{"rejected changes", raft.ForwardChangeReply{Term: 1, Detail: strings.Repeat("x", 4<<10)}, 4 << 10},
	} {
		for range 2 * inboxBytesMax / test.bytes {
			m.receive(2, test.message)
		}
		if n := len(queued(m.host.shard.inbox)); n == 0 || n*test.bytes > inboxBytesMax+test.bytes {
			t.Errorf("%s: %d of %d bytes wait", test.name, n, test.bytes)
		}
		// Local inputs are still accepted.
		p := m.propose("a")
		n := len(queued(m.host.shard.inbox))
		expect(t, test.name+": the proposal", queued(m.host.shard.inbox)[n-1].kind, inputProposed)
		m.group.Abandon(p)
		m.host.shard.inbox.Take(nil)
		m.group.onShard().holdProposed()
	}
	m.host.Receive(2, []wire.Packet{{Group: testGroup + 1, Message: raft.ReadIndex{Term: 1}}})
	expect(t, "messages for a group that is not here", len(queued(m.host.shard.inbox)), 0)
}

// TestProposalsThatWaitAreBounded: a proposal over the limit is rejected immediately. Both its size and its overhead
// count. The error states the limit.
func TestProposalsThatWaitAreBounded(t *testing.T) {
	for _, size := range []int{0, 1000, 20_000} {
		c := newCluster(t, 3)
		c.startAll()
		m := c.isolate(3) // it knows no leader, so they wait
		m.host.config.PendingBytesMax = 10_000
		var waiting []*Proposal
		var err error
		for err == nil && len(waiting) < 1000 {
			p := &Proposal{Data: make([]byte, HeaderBytes+size)}
			if err = m.group.Propose(p); err == nil {
				waiting = append(waiting, p)
			}
		}
		if !errors.Is(err, ErrOverloaded) || !errors.Is(err, ErrNotCommitted) ||
			!strings.Contains(err.Error(), "the limit is 10000") {
			t.Errorf("%d bytes: after %d proposals the next one ends with %v", size, len(waiting), err)
		}
		// A single proposal is always accepted, however large.
		if n := len(waiting); n < 1 || n > 1 && n*(size+proposalOverhead) > 10_000 {
			t.Errorf("%d proposals of %d bytes wait", n, size)
		}
		m.group.Abandon(waiting[0])
		if err := m.group.Propose(&Proposal{Data: make([]byte, HeaderBytes+size)}); err != nil {
			t.Errorf("%d bytes: when one has left: %v", size, err)
		}
	}
}

// TestChangesThatWaitAreBounded: the membership changes that no leader accepts are bounded.
func TestChangesThatWaitAreBounded(t *testing.T) {
	c := newCluster(t, 3)
	c.startAll()
	m := c.isolate(3)
	wish := func() *MembersChange {
		ch := m.group.ChangeMembers(raft.Change{Members: []raft.Member{{ID: 3, Suffrage: raft.Voter}}})
		m.step(PartShard)
		return ch
	}
	var waiting []*MembersChange
	for range changesMax {
		waiting = append(waiting, wish())
	}
	over := wish()
	expect(t, "one more has completed", isClosed(over.Done()), true)
	expect(t, "for the limit", errors.Is(over.Err(), ErrOverloaded), true)
	expect(t, "the first has", isClosed(waiting[0].Done()), false)
	m.group.AbandonChange(waiting[0])
	m.step(PartShard)
	expect(t, "the first has when it is abandoned", isClosed(waiting[0].Done()), true)
	expect(t, "then another one has", isClosed(wish().Done()), false)
}

// TestAStuckMachineHoldsABoundedNumberOfEntries: the log keeps growing, and the later entries stay on disk.
func TestAStuckMachineHoldsABoundedNumberOfEntries(t *testing.T) {
	c := newCluster(t, 3)
	c.raft.ApplyBytesMax, c.raft.CacheBytesMax = 10_000, 10_000
	c.startAll()
	l := c.elect(1)
	for _, stuck := range []*member{l, c.member(2)} {
		stuck.stalled[PartApplier] = true
		for range 200 {
			c.member(3).propose(strings.Repeat("x", 1000))
			c.settle()
		}
		bytes := uint64(0)
		for _, work := range stuck.group.toApply.Queued() {
			for _, e := range work.entries {
				bytes += e.Size()
			}
		}
		if bytes == 0 || bytes > 12_000 {
			t.Errorf("n%d: %d bytes wait for the state machine", stuck.id, bytes)
		}
		stuck.stalled[PartApplier] = false
		c.settle()
	}
	c.pass(3)
	for _, m := range c.members {
		expect(t, fmt.Sprintf("commands that n%d has applied", m.id), len(m.machine.commands), 400)
	}
}

// TestGroupsShareABatch: the saves of several groups become durable in one batch, and each group is notified.
func TestGroupsShareABatch(t *testing.T) {
	c := newCluster(t, 1)
	m := c.member(1)
	m.starts = 1
	h, err := Open(m.config())
	if err != nil {
		t.Fatal(err)
	}
	m.host = h
	var groups []*Group
	for id := range raft.GroupID(3) {
		g, err := h.Join(testGroup+id, c.raft, &recorder{})
		if err != nil {
			t.Fatal(err)
		}
		groups = append(groups, g)
	}
	h.Connect(testTransport{m})
	watcher := &batchWatcher{}
	h.config.Observer = watcher
	m.tick()
	m.tick()
	watcher.batches = nil
	var ps []*Proposal
	for range 2 {
		for _, g := range groups {
			p := newProposal("a")
			if err := g.Propose(p); err != nil {
				t.Fatal(err)
			}
			ps = append(ps, p)
		}
	}
	m.work()
	expect(t, "entries in each batch", fmt.Sprint(watcher.batches), "[6]")
	for i, p := range ps {
		expect(t, fmt.Sprintf("proposal %d", i), m.outcome(p), fmt.Sprintf("applied at %d", 2+i/3))
	}
}

// TestOldEntriesForAMember: a member lags beyond the entries that the others keep in memory. It gets them from their
// WAL.
func TestOldEntriesForAMember(t *testing.T) {
	c := newCluster(t, 3)
	c.raft.CacheBytesMax = 500
	c.startAll()
	leader := c.elect(1)
	c.without(c.member(3), func() { c.fill(leader, 0, 100) })
	c.pass(40)
	expect(t, "the first entry of n1", leader.first(), 1) // there is no snapshot
	c.sameState()
}
