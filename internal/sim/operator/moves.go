package operator

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// In some runs every server gets a new address each time it starts, as containers do. Its packets still arrive, because
// the transport is not simulated. But like a balsa.Node, each member updates its address in the configuration. That
// causes membership changes in the middle of elections, other changes and crashes.

// StartMoves draws whether addresses change in this run. It uses its own random stream, so that other runs are
// unaffected.
func StartMoves(w *cluster.World) { Operators.Of(w).Moves = w.Stream(plan.OfMoves, 0, 0).IntN(5) == 0 }

// Move gives a starting server a new address during the fault phase.
func Move(m *cluster.Member) {
	if Operators.Of(m.W).Moves && m.W.Chaos {
		m.Address = fmt.Sprintf("n%d-%d:1", m.ID, m.Incarnation)
	}
}

// ListSelf makes a started server request the update of its address, and retry until that is committed.
func ListSelf(m *cluster.Member) {
	if !Operators.Of(m.W).Moves {
		return
	}
	m.W.With(m.W.Stream(plan.OfMoves, uint64(m.ID), uint64(m.Incarnation)), func() { updateAddress(m, m.Incarnation) })
}

func updateAddress(m *cluster.Member, incarnation int) {
	w := m.W
	w.After(loop.Between(w.Rand, 10*time.Millisecond, 2*w.Knobs.ElectionTimeout()), func() {
		if !m.Up || m.Incarnation != incarnation || m.Group == nil {
			return
		}
		s := m.Group.Status()
		current := s.Configuration
		self, _ := current.Member(m.ID)
		switch committed := current.Index <= s.CommitIndex; {
		case self.Address == m.Address && committed:
			return
		case self.ID != 0 && self.Address != m.Address && current.AtRest():
			want := Wants(m)
			for i := range want {
				if want[i].ID == m.ID {
					want[i].Address = m.Address
				}
			}
			WishFor(m, want, false, 0)
		}
		updateAddress(m, incarnation)
	})
}
