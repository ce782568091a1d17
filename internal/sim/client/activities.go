package client

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Doing returns a running member's current activities, with one bit per record.Activity. When a fault hits the member,
// Coverage counts the fault with each of them.
func Doing(m *cluster.Member) (set uint32) {
	if !m.Up || m.Group == nil {
		return 0
	}
	add := func(a record.Activity, yes bool) {
		if yes {
			set |= 1 << a
		}
	}
	s, progress := m.Group.Status().Status, check.Progresses.Of(m)
	leads := s.Role == raft.Leader
	add(record.DoesElection, s.Role == raft.Candidate || s.Role == raft.PreCandidate)
	add(record.DoesTakeover, leads && progress.LedFrom > s.CommitIndex)
	add(record.DoesRepair, progress.Repairs > s.CommitIndex || leads && slices.ContainsFunc(s.Peers, isProbed))
	add(record.DoesStream, m.Host.Sending() || progress.Receives)
	add(record.DoesRestore, progress.Restores > 0 || m.Disk.Kept.Newest.Index > s.AppliedIndex)
	add(record.DoesCompaction, !m.Host.Idle(host.PartSnapshotter) || m.Part == host.PartSnapshotter)
	add(record.DoesCatchUp, s.Configuration.Pending() && !s.Configuration.Joint())
	add(record.DoesJoint, s.Configuration.Joint())
	add(record.DoesTransfer, leads && (progress.Transfers || len(operator.Requests.Of(m).TransferRequests) > 0))
	add(record.DoesSave, len(m.Disk.Saving) > 0)
	add(record.DoesStart, m.Incarnation > 1 && m.W.Now-m.Started < m.W.Knobs.ElectionTimeout()/2)
	for _, op := range Calls.Of(m).Waits {
		add(record.DoesRetry, op.Command != nil && op.Command.tries > 1)
		add(record.DoesRead, !op.Write && op.Level != plan.Lease)
		add(record.DoesLeaseRead, !op.Write && op.Level == plan.Lease)
		add(record.DoesWrite, op.Write)
		add(record.DoesForward, op.Write && !leads && s.Leader != 0)
	}
	return set
}

// isProbed reports whether the leader is probing for the index at which a follower's log diverges.
func isProbed(p raft.PeerStatus) bool { return p.Probing && p.Active }
