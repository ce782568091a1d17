package host

import (
	"strings"
	"testing"
)

// inOrder submits the next proposal of a sequence.
func (m *member) inOrder(o *Order, command string) *Proposal {
	m.c.t.Helper()
	p := newProposal(command)
	if err := m.group.ProposeInOrder(o, p, func() bool { return false }); err != nil {
		m.c.t.Fatalf("n%d: propose %q: %v", m.id, command, err)
	}
	return p
}

// TestOrderOutlivesLeader: a proposal that was lost with a leader is applied before later ones, although the new leader
// could accept the later command immediately.
func TestOrderOutlivesLeader(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	o := &Order{}
	m.inOrder(o, "a")
	c.settle()
	b := m.inOrder(o, "b")
	m.work()
	c.network = nil // b is lost
	c.depose(1, 2)
	m.stalled[PartApplier] = true // it learns the new leader, but not yet the outcome of b
	for range 100 {
		if m.group.Status().Leader != 2 {
			c.pass(1)
		}
	}
	last := m.inOrder(o, "c")
	c.pass(20)
	expect(t, "the last command", m.outcome(last), "waits")
	m.stalled[PartApplier] = false
	c.pass(20)
	for _, p := range []*Proposal{b, last} {
		if got := m.outcome(p); !strings.HasPrefix(got, "applied") {
			t.Errorf("%q has the outcome %s", p.Data[HeaderBytes:], got)
		}
	}
	c.expectApplied("a", "b", "c")
}

// TestBrokenOrder: an abandoned proposal fails the later ones that are in no log, and no others.
func TestBrokenOrder(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.isolate(1)
	o, all := &Order{}, []*Proposal{}
	for _, command := range []string{"a", "b", "c"} {
		all = append(all, m.inOrder(o, command))
	}
	m.group.Abandon(all[1])
	expect(t, "the one before it", m.outcome(all[0]), "waits")
	expect(t, "the one after it", m.outcome(all[2]), "not committed, no leader")
	if err := m.group.ProposeInOrder(o, newProposal("d"), func() bool { return false }); err == nil {
		t.Error("the sequence continues")
	}
	c.elect(2)
	c.pass(10)
	c.expectApplied("a")
}
