package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestOutcomes: the outcome that a proposal's caller sees, and how often it is applied. Each case starts with three
// members and nothing in flight, and n1 leads.
func TestOutcomes(t *testing.T) {
	for _, test := range []struct {
		name string
		do   func(t *testing.T, c *cluster)
		want string // exactly the commands that all members have applied in the end
	}{
		{"at the leader", func(t *testing.T, c *cluster) {
			p := c.member(1).propose("a")
			expect(t, "at once", c.member(1).outcome(p), "waits")
			c.settle()
			expect(t, "in the end", c.member(1).outcome(p), "applied at 2")
			i, err := c.member(1).group.Abandon(p)
			expect(t, "abandoned afterwards", describe(i, err), "applied at 2")
		}, "a"},

		{"at a follower", func(t *testing.T, c *cluster) {
			p := c.member(2).propose("a")
			c.settle()
			expect(t, "in the end", c.member(2).outcome(p), "applied at 2")
		}, "a"},

		{"too large", func(t *testing.T, c *cluster) {
			err := c.member(1).group.Propose(newProposal(strings.Repeat("x", 8<<20+1)))
			expect(t, "at once", describe(0, err), "not committed, too large")
		}, ""},

		{"abandoned before it was submitted", func(t *testing.T, c *cluster) {
			p := c.member(1).propose("a")
			i, err := c.member(1).group.Abandon(p)
			expect(t, "abandoned", describe(i, err), "not committed")
		}, ""},

		{"abandoned while no leader is known", func(t *testing.T, c *cluster) {
			m := c.isolate(3)
			p := m.propose("a")
			m.work()
			i, err := m.group.Abandon(p)
			expect(t, "abandoned", describe(i, err), "not committed, no leader")
			c.join(m)
		}, ""},

		{"abandoned without a response, and committed later", func(t *testing.T, c *cluster) {
			m := c.member(1)
			p := m.propose("a")
			m.work()
			letters := append(take[raft.AppendEntries](c, 2), take[raft.AppendEntries](c, 3)...)
			i, err := m.group.Abandon(p)
			expect(t, "abandoned", describe(i, err), "unknown")
			c.network = letters
			c.settle()
			expect(t, "in the end", m.outcome(p), "unknown")
		}, "a"},

		{"abandoned while the state machine applies it", func(t *testing.T, c *cluster) {
			m := c.member(1)
			p := m.propose("a")
			m.machine.during = func() {
				i, err := m.group.Abandon(p)
				expect(t, "abandoned", describe(i, err), "unknown")
			}
			c.settle()
			expect(t, "in the end", m.outcome(p), "unknown")
			expect(t, "bytes that wait", m.group.pendingBytes, 0)
		}, "a"},

		{"lost with its leadership, and retried", func(t *testing.T, c *cluster) {
			m := c.member(1)
			p := m.propose("a")
			m.work()
			c.network = nil
			c.depose(1, 2)
			expect(t, "while the term is not passed", m.outcome(p), "waits")
			c.pass(3)
			expect(t, "in the end", m.outcome(p), "applied at 3")
		}, "a"},

		{"lost with its leadership, and abandoned after that is known", func(t *testing.T, c *cluster) {
			m := c.member(1)
			p := m.propose("a")
			m.work()
			c.network = nil
			c.depose(1, 2)
			m.stalled[PartApplier] = true
			c.pass(3)
			m.step(PartApplier) // it sees the new leader's entry; the shard does not know yet
			i, err := m.group.Abandon(p)
			expect(t, "abandoned", describe(i, err), "not committed")
			m.stalled[PartApplier] = false
		}, ""},

		{"outlives its leader", func(t *testing.T, c *cluster) {
			m := c.member(1)
			p := m.propose("a")
			m.work()
			take[raft.AppendEntries](c, 3)
			for _, l := range take[raft.AppendEntries](c, 2) { // n2 has it, and n1 gets no response
				c.deliver(l)
			}
			c.member(2).work()
			c.network = nil
			c.depose(1, 2)
			c.pass(3)
			expect(t, "in the end", m.outcome(p), "applied at 2")
		}, "a"},

		{"rejected late, when it is known to be lost and is being retried", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			forwarded := take[raft.ForwardProposals](c, 1)
			m.stalled[PartApplier] = true
			c.depose(1, 3)
			c.pass(3)
			c.deliver(forwarded[0])
			c.member(1).work()
			rejection := take[raft.ForwardReply](c, 2)
			m.step(PartApplier) // it sees the new leader's entry; the shard gets the rejection first
			c.deliver(rejection[0])
			m.stalled[PartApplier] = false
			c.pass(3)
			expect(t, "in the end", m.outcome(p), "applied at 3")
		}, "a"},

		{"forwarded and lost", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			take[raft.ForwardProposals](c, 1)
			c.pass(1)
			expect(t, "before it is sent again", m.outcome(p), "waits")
			c.pass(40)
			expect(t, "in the end", m.outcome(p), "applied at 2")
		}, "a"},

		{"forwarded and lost, and abandoned", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			take[raft.ForwardProposals](c, 1)
			i, err := m.group.Abandon(p)
			expect(t, "abandoned", describe(i, err), "unknown")
			c.pass(40)
		}, "a"},

		{"forwarded, and its response lost", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			c.deliver(take[raft.ForwardProposals](c, 1)[0])
			c.member(1).work()
			expect(t, "responses", len(take[raft.ForwardReply](c, 2)), 1)
			c.settle()
			expect(t, "in the end", m.outcome(p), "applied at 2")
			c.pass(40) // it is still forwarded again
		}, "a"},

		{"rejected, and the rejection lost", func(t *testing.T, c *cluster) {
			l, m := c.member(1), c.member(2)
			l.propose(strings.Repeat("x", 1000))
			l.work()
			take[raft.AppendEntries](c, 3)
			entries := take[raft.AppendEntries](c, 2)
			p := m.propose("a")
			m.work()
			c.deliver(take[raft.ForwardProposals](c, 1)[0])
			l.work()
			expect(t, "rejections", len(take[raft.ForwardReply](c, 2)), 1)
			c.network = entries
			c.pass(40) // the leader has capacity by now, but must repeat its rejection
			expect(t, "in the end", m.outcome(p), "not committed, overloaded")
		}, strings.Repeat("x", 1000)},

		{"more than fit in the window", func(t *testing.T, c *cluster) {
			m := c.member(2)
			var ps []*Proposal
			for range 9 {
				ps = append(ps, m.propose("a"))
				m.work()
			}
			m.tick() // batching delays nothing longer than a tick
			expect(t, "forwards", len(take[raft.ForwardProposals](c, 1)), 4)
			expect(t, "commands that wait for the window", len(m.group.onShard().held), 1)
			c.pass(40)
			for i, p := range ps {
				expect(t, "in the end", m.outcome(p), fmt.Sprintf("applied at %d", 2+i))
			}
		}, "a a a a a a a a a"},

		{"forwarded and lost, and retried in the next term", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			take[raft.ForwardProposals](c, 1)
			c.depose(1, 3)
			c.pass(3)
			expect(t, "in the end", m.outcome(p), "applied at 3")
		}, "a"},

		{"forwarded twice by the network", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			c.network = append(c.network, c.network...)
			c.settle()
			expect(t, "in the end", m.outcome(p), "applied at 2")
		}, "a"},

		{"forwarded, and copied to the next term of the same leader", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			copies := append([]message(nil), c.network...)
			c.settle()
			c.depose(1, 3)
			c.pass(3)
			c.depose(3, 1)
			c.pass(3)
			c.network = copies
			c.settle()
			expect(t, "in the end", m.outcome(p), "applied at 2")
		}, "a"},

		{"forwarded, and copied to its leader's next life", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			copies := append([]message(nil), c.network...)
			c.settle()
			c.member(1).kill()
			c.member(1).start()
			c.network = copies
			c.settle()
			expect(t, "in the end", m.outcome(p), "applied at 2")
		}, "a"},

		{"rejected by a deposed leader, and retried", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			late := take[raft.ForwardProposals](c, 1)
			c.depose(1, 3)
			c.pass(3) // n2 knows by now that it is lost, and has retried it
			expect(t, "in the next term", m.outcome(p), "applied at 3")
			c.network = append(late, late...)
			c.settle()
		}, "a"},

		{"rejected twice, the second time after it was retried", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.propose("a")
			m.work()
			late := take[raft.ForwardProposals](c, 1)
			m.stalled[PartApplier] = true // so that only the rejection shows that it is lost
			c.depose(1, 3)
			c.pass(3)
			c.deliver(late[0])
			c.member(1).work()
			rejections := take[raft.ForwardReply](c, 2)
			expect(t, "rejections", len(rejections), 1)
			c.deliver(rejections[0])
			m.work()
			m.tick()
			forwards := take[raft.ForwardProposals](c, 3)
			expect(t, "forwards in the next term", len(forwards), 1)
			m.stalled[PartApplier] = false
			c.network = append(rejections, forwards...)
			c.network = append(c.network, rejections...)
			c.settle()
			expect(t, "in the end", m.outcome(p), "applied at 3")
		}, "a"},

		{"rejected, and held until there is a later term", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.rejectedLate("a")
			expect(t, "rejections", len(c.network), 1)
			for range 5 {
				c.settle()
				m.tick()
				expect(t, "n2's leader", m.group.Status().Leader, 1)
				expect(t, "forwards in the same term", len(take[raft.ForwardProposals](c, 1)), 0)
			}
			c.pass(50)
			expect(t, "in the end", m.outcome(p), "applied at 3")
		}, "a"},

		{"rejected, and abandoned while it is held", func(t *testing.T, c *cluster) {
			m := c.member(2)
			p := m.rejectedLate("a")
			c.settle()
			i, err := m.group.Abandon(p)
			expect(t, "abandoned", describe(i, err), "not committed")
		}, ""},

		{"abandoned, and rejected afterwards", func(t *testing.T, c *cluster) {
			m := c.member(2)
			i, err := m.group.Abandon(m.rejectedLate("a"))
			expect(t, "abandoned", describe(i, err), "unknown")
			expect(t, "rejections", len(c.network), 1)
		}, ""},

		{"abandoned while it is applied together with an entry of the next term", func(t *testing.T, c *cluster) {
			m := c.member(1)
			m.stalled[PartWriter] = true // so that both become durable and are applied together
			p := m.propose("a")
			m.work()
			take[raft.AppendEntries](c, 3)
			c.deliver(take[raft.AppendEntries](c, 2)[0])
			c.member(2).work()
			c.network = nil
			c.depose(1, 2)
			c.pass(3)
			m.stalled[PartWriter] = false
			m.machine.during = func() {
				expect(t, "terms seen", m.group.onApplier().appliedTerm, 2)
				i, err := m.group.Abandon(p)
				expect(t, "abandoned", describe(i, err), "unknown")
			}
			c.pass(3)
			expect(t, "in the end", m.outcome(p), "unknown")
		}, "a"},

		{"with the number that another member's has", func(t *testing.T, c *cluster) {
			for _, m := range c.members {
				m.group.lastID = 5
			}
			p, q, r := c.member(1).propose("a"), c.member(2).propose("b"), c.member(3).propose("c")
			c.settle()
			expect(t, "n1", c.member(1).outcome(p), "applied at 2")
			expect(t, "n2", c.member(2).outcome(q), "applied at 3")
			expect(t, "n3", c.member(3).outcome(r), "applied at 4")
		}, "a b c"},

		{"rejected by an overloaded leader", func(t *testing.T, c *cluster) {
			l, m := c.member(1), c.member(2)
			big := l.propose(strings.Repeat("x", 1000))
			l.work()
			entries := take[raft.AppendEntries](c, 2)
			p := m.propose("a")
			m.work()
			forward := take[raft.ForwardProposals](c, 1)
			take[raft.AppendEntries](c, 3)
			c.deliver(forward[0])
			l.work()
			rejections := take[raft.ForwardReply](c, 2)
			expect(t, "rejections", len(rejections), 1)
			c.network = append(rejections, rejections...)
			c.network = append(c.network, entries...)
			c.settle()
			expect(t, "in the end", m.outcome(p), "not committed, overloaded")
			expect(t, "the leader's own", l.outcome(big), "applied at 2")
		}, strings.Repeat("x", 1000)},

		{"an overloaded leader's own", func(t *testing.T, c *cluster) {
			l := c.member(1)
			l.propose(strings.Repeat("x", 1000))
			l.work()
			p := l.propose("a")
			l.work()
			expect(t, "at once", l.outcome(p), "not committed, overloaded")
			c.settle()
		}, strings.Repeat("x", 1000)},

		{"of a member that has restarted since", func(t *testing.T, c *cluster) {
			m := c.member(2)
			m.propose("a")
			m.work()
			forward := take[raft.ForwardProposals](c, 1)
			m.kill()
			m.start()
			c.pass(3)
			p := m.propose("b")
			m.work()
			c.network = append(forward, c.network...)
			c.settle()
			expect(t, "of its next life", m.outcome(p), "applied at 3")
		}, "a b"},

		{"while a rejection for an earlier start of its member is in flight", func(t *testing.T, c *cluster) {
			l, m := c.member(1), c.member(2)
			l.propose(strings.Repeat("x", 1000))
			l.work()
			take[raft.AppendEntries](c, 3)
			entries := take[raft.AppendEntries](c, 2)
			m.propose("a")
			m.work()
			c.deliver(take[raft.ForwardProposals](c, 1)[0])
			l.work()
			rejections := take[raft.ForwardReply](c, 2)
			expect(t, "rejections", len(rejections), 1)
			m.kill()
			m.start()
			c.network = append(c.network, entries...)
			c.settle()
			c.pass(3)
			p := m.propose("b")
			m.work() // it is forwarded in the same term
			c.network = append(c.network, rejections...)
			c.settle()
			expect(t, "in the end", m.outcome(p), "applied at 3")
		}, strings.Repeat("x", 1000) + " b"},

		{"of a member whose clock was set back when it started again", func(t *testing.T, c *cluster) {
			m := c.member(2)
			for range 3 {
				m.propose("a")
				c.settle()
			}
			m.kill()
			m.clock = -1 << 40
			m.start()
			c.pass(3)
			p := m.propose("b")
			c.settle()
			expect(t, "in the end", m.outcome(p), "applied at 5")
		}, "a a a b"},

		{"over the limit of what may wait", func(t *testing.T, c *cluster) {
			m := c.isolate(3)
			m.host.config.PendingBytesMax = 100
			p := m.propose(strings.Repeat("x", 500)) // a single one is always accepted
			err := m.group.Propose(newProposal("a"))
			expect(t, "the next one", describe(0, err), "not committed, overloaded")
			m.group.Abandon(p)
			q := m.propose("b")
			c.join(m)
			expect(t, "when there is capacity again", m.outcome(q), "applied at 2")
		}, "b"},

		{"of a member that closes", func(t *testing.T, c *cluster) {
			m := c.member(1)
			given := m.propose("a")
			m.work()
			c.network = nil
			held := m.propose("b")
			m.close()
			expect(t, "given", m.outcome(given), "unknown, closed")
			expect(t, "not submitted", m.outcome(held), "not committed, closed")
			expect(t, "afterwards", describe(0, m.group.Propose(newProposal("c"))), "not committed, closed")
		}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.raft.UncommittedBytesMax, c.raft.InflightBytesMax = 500, 300
			c.startAll().elect(1)
			test.do(t, c)
			c.settle()
			c.pass(50)
			c.expectApplied(strings.Fields(test.want)...)
			for _, m := range c.members {
				if m.host != nil {
					expect(t, "proposals that wait", len(m.group.waiting), 0)
					expect(t, "bytes that wait", m.group.pendingBytes, 0)
				}
			}
		})
	}
}

// rejectedLate proposes a command on a follower of n1. The command is forwarded, and rejected because n1 has stepped
// down, which the follower does not know. The rejection is left in flight.
func (m *member) rejectedLate(command string) *Proposal {
	c := m.c
	p := m.propose(command)
	m.work()
	late := take[raft.ForwardProposals](c, 1)
	c.isolate(1)
	c.deliver(late[0])
	c.member(1).work()
	return p
}

// TestWhatASnapshotSaysNothingOf: a snapshot replaces entries, perhaps including the caller's command. But it cannot
// include a command that was not submitted yet, or was submitted in a later term than its last entry's. Those commands
// continue, and their outcome does not become unknown.
func TestWhatASnapshotSaysNothingOf(t *testing.T) {
	m := newCluster(t, 3).startAll().member(1)
	var ps []*Proposal
	for term := range raft.Term(4) {
		ps = append(ps, m.propose("a"))
		ps[term].term = term
	}
	m.group.onApplier().resolveSkipped(2)
	for term, want := range []string{"waits", "unknown", "unknown", "waits"} {
		expect(t, fmt.Sprintf("submitted in term %d", term), m.outcome(ps[term]), want)
	}
}

// TestDoneAfterAbandon: the applier decides outcomes first, and signals them afterwards. A caller that gets its outcome
// from Abandon in between must find the proposal Done.
func TestDoneAfterAbandon(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	p := m.propose("a")
	m.group.mu.Lock()
	m.group.setOutcome(p, 2, nil)
	m.group.mu.Unlock()
	go p.signal()
	i, err := m.group.Abandon(p)
	expect(t, "Done", m.outcome(p), describe(i, err))
}
