package host

import (
	"strings"
	"testing"
)

// inOrder hands in the next proposal of a row.
func (m *member) inOrder(o *Order, command string) *Proposal {
	m.c.t.Helper()
	p := newProposal(command)
	if err := m.group.ProposeInOrder(o, p, func() bool { return false }); err != nil {
		m.c.t.Fatalf("n%d: propose %q: %v", m.id, command, err)
	}
	return p
}

// TestOrderOutlivesLeader: what was lost with a leader comes before what was proposed after that, although the new
// leader could have the later command at once.
func TestOrderOutlivesLeader(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	o := &Order{}
	m.inOrder(o, "a")
	c.settle()
	b := m.inOrder(o, "b")
	m.work()
	c.network = nil // nobody hears of b
	c.depose(1, 2)
	m.stalled[PartApplier] = true // it learns who leads, and not yet what became of b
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
	c.expectExecuted("a", "b", "c")
}

// TestBrokenOrder: a proposal that is given up ends those after it that are in no log, and no others.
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
		t.Error("the row goes on")
	}
	c.elect(2)
	c.pass(10)
	c.expectExecuted("a")
}
