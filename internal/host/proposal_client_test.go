package host

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestK1_ALostResponseIsNotRepeated: a command is applied, and the member that proposed it gets no response, and does
// not even learn that the leader has died. It does not propose the command again. It may retry only when the command is
// certainly lost, and this one is not.
func TestK1_ALostResponseIsNotRepeated(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.member(3)
	p := m.propose("a")
	m.work()
	forwards := take[raft.ForwardProposals](c, 1)
	c.without(m, func() {
		c.deliver(forwards[0])
		c.settle()
	})
	for range 30 {
		m.tick() // it keeps retransmitting
		c.network = nil
	}
	expect(t, "without a response", m.outcome(p), "waits")
	c.depose(1, 2)
	c.pass(3)
	c.network = append(c.network, forwards...)
	c.settle()
	expect(t, "in the end", m.outcome(p), "applied at 2")
	c.expectApplied("a")
}

// TestK2_AnotherCommandAtItsIndex: a deposed leader has a command at index 3 of its log, and another leader's command
// is applied at index 3. That is not mistaken for its result.
func TestK2_AnotherCommandAtItsIndex(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	first, second := m.propose("first"), m.propose("second")
	m.work()
	expect(t, "the last entry of n1", m.group.onShard().raft.Status().LastIndex, 3)
	c.network = nil
	c.depose(1, 2)
	other := c.member(2).propose("another")
	c.without(m, c.settle)
	expect(t, "the other", c.member(2).outcome(other), "applied at 3")
	expect(t, "before n1 hears of it", m.outcome(second), "waits")
	c.pass(3)
	expect(t, "the first", m.outcome(first), "applied at 4")
	expect(t, "the second", m.outcome(second), "applied at 5")
	c.expectApplied("another", "first", "second")
}

// TestK3_DeposedIsNotFailed: a leader is deposed with a command in flight, and the caller stops waiting. The
// command may still be applied, and it is. So the caller must not have received a definite failure.
func TestK3_DeposedIsNotFailed(t *testing.T) {
	for _, test := range []struct {
		name string
		end  func(m *member, p *Proposal) string
	}{
		{"abandoned", func(m *member, p *Proposal) string { return describe(m.group.Abandon(p)) }},
		{"closed", func(m *member, p *Proposal) string { m.close(); return m.outcome(p) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 3).startAll()
			m := c.elect(1)
			p := m.propose("a")
			m.work()
			for _, l := range take[raft.AppendEntries](c, 2) {
				c.deliver(l)
			}
			c.member(2).work()
			c.network = nil
			if m.host != nil {
				c.isolate(1) // it steps down
			}
			if got := test.end(m, p); !strings.HasPrefix(got, "unknown") {
				t.Errorf("its caller gets %q", got)
			}
			c.depose(1, 2)
			c.pass(3)
			c.expectApplied("a")
		})
	}
}

// waiting is a context that runs a hook once its caller starts to wait, and may then be canceled.
type waiting struct {
	context.Context
	meanwhile func()
	leaves    bool
}

func (w waiting) Done() <-chan struct{} {
	w.meanwhile()
	if w.leaves {
		return closedChan
	}
	return nil
}

func (w waiting) Err() error { return context.Canceled }

// TestDoAndDoRead: the blocking calls return the same outcomes as the asynchronous ones. The channels on which
// proposals wait are reused, except those of abandoned proposals. Otherwise the next caller would be told that its
// command was applied.
func TestDoAndDoRead(t *testing.T) {
	m := newCluster(t, 1).startAll().elect(1)
	stays := waiting{context.Background(), m.work, false}
	leaves := waiting{context.Background(), func() { m.step(PartShard) }, true}

	i, err := m.group.Do(leaves, newProposal("a"))
	expect(t, "a command whose caller leaves", describe(i, err), "unknown")
	expect(t, "the error wraps the context's", errors.Is(err, context.Canceled), true)
	expect(t, "what waits already where the next one will", len(m.host.pools.signal()), 0)
	i, err = m.group.Do(stays, newProposal("b"))
	expect(t, "a command whose caller stays", describe(i, err), "applied at 3")
	m.c.expectApplied("a", "b")

	_, err = m.group.DoRead(waiting{context.Background(), func() {}, true}, Linearizable)
	expect(t, "the error of an abandoned read wraps the context's", errors.Is(err, context.Canceled), true)
	i, err = m.group.DoRead(stays, Linearizable)
	expect(t, "a read whose caller stays", describe(i, err), "applied at 3")
}
