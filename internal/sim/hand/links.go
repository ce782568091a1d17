package hand

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
)

func cut(a, b *cluster.Member) error {
	if !setCut(true, a, b) {
		return fmt.Errorf("the link between n%d and n%d is already cut", a.ID, b.ID)
	}
	return nil
}

func mend(a, b *cluster.Member) error {
	if !setCut(false, a, b) {
		return fmt.Errorf("the link between n%d and n%d is not cut", a.ID, b.ID)
	}
	return nil
}

func isolate(m *cluster.Member) error {
	if !setCut(true, m, m.W.Members...) {
		return fmt.Errorf("n%d is already isolated", m.ID)
	}
	return nil
}

func join(m *cluster.Member) error {
	if !setCut(false, m, m.W.Members...) {
		return fmt.Errorf("n%d is not isolated", m.ID)
	}
	return nil
}

// setCut cuts or heals the links between a member and others, in both directions, and reports whether any changed.
// Messages in flight on a cut link are lost.
func setCut(yes bool, m *cluster.Member, others ...*cluster.Member) (changes bool) {
	n := m.W.Network
	for _, o := range others {
		if o == m {
			continue
		}
		to, from := n.Link(m.ID, o.ID), n.Link(o.ID, m.ID)
		changes = changes || to.Cut != yes || from.Cut != yes
		to.Cut, from.Cut = yes, yes
	}
	if changes {
		n.Cuts++ // keeps an earlier fault's scheduled heal from undoing this
		n.SeveredAt = m.W.Now
		m.W.Logf("%v", n)
		m.W.RecordLinks()
	}
	return changes
}
