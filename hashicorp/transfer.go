package hashicorp

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// LeadershipTransfer transfers leadership to an up-to-date voter. Transfers in quick succession reach each such voter
// in turn.
func (r *Raft) LeadershipTransfer() raft.Future {
	return r.transfer(func(n *node, s balsa.Status) error {
		if next := nextVoter(s); next != 0 && r.hasJustTakenOver(s) {
			err := n.TransferLeadership(r.ctx, next)
			if err == nil || r.electedTerm() != s.Term {
				return err
			}
		}
		return n.TransferLeadership(r.ctx, 0)
	})
}

// LeadershipTransferToServer transfers leadership to the voter id, at its address in the configuration.
func (r *Raft) LeadershipTransferToServer(id raft.ServerID, _ raft.ServerAddress) raft.Future {
	return r.transfer(func(n *node, _ balsa.Status) error {
		if id == r.conf.LocalID {
			return fmt.Errorf("balsa: %q is the leader already: transfer leadership to another voter", id)
		}
		return n.TransferLeadership(r.ctx, ID(id))
	})
}

// transfer does not wait for the replay of a new leader, whose FSM may be the caller.
func (r *Raft) transfer(do func(*node, balsa.Status) error) raft.Future {
	return async(func() (uint64, error) {
		s := r.status()
		if s.Leader != s.ID {
			return 0, r.translate(raft.ErrNotLeader)
		}
		return 0, r.translate(do(r.node.Load(), s))
	})
}

// rotateTimeouts is for how many heartbeat timeouts after a leader change a transfer goes to the next voter in turn.
// Balsa's own choice avoids slow servers, but among equal ones it alternates between the two lowest IDs.
const rotateTimeouts = 30

func (r *Raft) hasJustTakenOver(s balsa.Status) bool {
	l := r.current()
	return s.LeaderChanges > 1 && (l == nil || time.Since(l.since) < rotateTimeouts*r.conf.HeartbeatTimeout)
}

// nextVoter returns the up-to-date voter whose ID follows the leader's in round-robin order, or zero.
func nextVoter(s balsa.Status) (next balsa.NodeID) {
	for _, p := range s.Peers {
		m, listed := find(s, p.ID)
		upToDate := p.Active && !p.Snapshot && p.MatchIndex+queueMax >= s.CommitIndex
		if listed && !m.Learner && upToDate && (next == 0 || p.ID-s.ID < next-s.ID) { // the differences wrap around
			next = p.ID
		}
	}
	return next
}
