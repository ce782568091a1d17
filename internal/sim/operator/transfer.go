package operator

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// transferRequest is a request to transfer leadership.
type transferRequest struct {
	*host.Transfer
	to        raft.NodeID
	wasLeader bool   // the member considered itself the leader at the time of the request
	startTick uint64 // Member.Ticks at the time of the request
}

// Transfer asks a member to transfer leadership to another one.
func Transfer(m *cluster.Member, to raft.NodeID) *transferRequest {
	h := &transferRequest{Transfer: m.Group.Transfer(to), to: to, startTick: m.Ticks,
		wasLeader: m.Group.Status().Role == raft.Leader}
	m.W.Report.Transfers++
	m.W.Strikes(plan.FaultTransfer, m)
	m.Logf("is asked to transfer leadership to n%d", to)
	Requests.Of(m).TransferRequests = append(Requests.Of(m).TransferRequests, h)
	m.Wake()
	return h
}

// FollowTransfers polls a member's transfer requests. It checks those that have completed, and fails on overdue ones.
func FollowTransfers(m *cluster.Member) {
	Requests.Of(m).TransferRequests = slices.DeleteFunc(Requests.Of(m).TransferRequests, func(h *transferRequest) bool {
		if !cluster.IsClosed(h.Done()) {
			if limit := uint64(2*m.W.Knobs.Raft.ElectionTicks + 10); m.Ticks-h.startTick > limit {
				m.W.Fail("Liveness", "n%d began a leadership transfer to n%d %d ticks ago, which is still pending: %v",
					m.ID, h.to, m.Ticks-h.startTick, m)
			}
			return false
		}
		m.Logf("ends the transfer to n%d: %v", h.to, h.Err())
		switch err := h.Err(); {
		case err == nil:
			m.W.Report.TransfersDone++
			if h.to == m.ID || int(h.to) > len(m.W.Members) {
				m.W.Fail("Transfer", "n%d reports a leadership transfer to n%d, which is impossible", m.ID, h.to)
			}
			if m.Group.Status().Role == raft.Leader && m.Group.Status().Term == LatestTerm(m.W) {
				m.W.Fail("Transfer", "n%d reports a leadership transfer to n%d, but still leads: %v", m.ID, h.to, m)
			}
		default:
			m.W.Report.TransfersFailed++
		}
		return true
	})
}

// LatestTerm returns the highest term of all running members.
func LatestTerm(w *cluster.World) (term raft.Term) {
	for _, m := range w.Members {
		if m.Up {
			term = max(term, m.Group.Status().Term)
		}
	}
	return term
}
