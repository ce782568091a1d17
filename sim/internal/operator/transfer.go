package operator

import (
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/plan"
)

// handover is a request to transfer leadership.
type handover struct {
	*host.Transfer
	to    raft.NodeID
	leads bool   // the member said that it led when it was asked
	began uint64 // Member.Ticks when it was asked
}

// Transfer asks a member to transfer leadership to another one.
func Transfer(m *cluster.Member, to raft.NodeID) *handover {
	h := &handover{Transfer: m.Group.Transfer(to), to: to, began: m.Ticks, leads: m.Group.Status().Role == raft.Leader}
	m.W.Report.Transfers++
	m.W.Strikes(plan.FaultTransfer, m)
	m.Tell("is asked to hand over to n%d", to)
	Requests.Of(m).Handovers = append(Requests.Of(m).Handovers, h)
	m.Wake()
	return h
}

// FollowTransfers looks for requests that have ended, and for those that should have.
func FollowTransfers(m *cluster.Member) {
	Requests.Of(m).Handovers = slices.DeleteFunc(Requests.Of(m).Handovers, func(h *handover) bool {
		if !cluster.IsClosed(h.Done()) {
			if limit := uint64(2*m.W.Knobs.Raft.ElectionTicks + 10); m.Ticks-h.began > limit {
				m.W.Fail("Liveness", "n%d was asked to hand over to n%d %d ticks ago, and that has not ended: %v",
					m.ID, h.to, m.Ticks-h.began, m)
			}
			return false
		}
		m.Tell("ends the transfer to n%d: %v", h.to, h.Err())
		switch err := h.Err(); {
		case err == nil:
			m.W.Report.TransfersDone++
			if h.to == m.ID || int(h.to) > len(m.W.Members) {
				m.W.Fail("Transfer", "n%d says to have handed over to n%d", m.ID, h.to)
			}
			if m.Group.Status().Role == raft.Leader && m.Group.Status().Term == LatestTerm(m.W) {
				m.W.Fail("Transfer", "n%d says to have handed over to n%d, and leads: %v", m.ID, h.to, m)
			}
		default:
			m.W.Report.TransfersFailed++
		}
		return true
	})
}

// LatestTerm returns the latest term of all members that run.
func LatestTerm(w *cluster.World) (term raft.Term) {
	for _, m := range w.Members {
		if m.Up {
			term = max(term, m.Group.Status().Term)
		}
	}
	return term
}
