package hashicorp

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

func (r *Raft) status() balsa.Status {
	n := r.node.Load()
	if n == nil {
		return r.suspended.status
	}
	s := n.Status()
	if s.Stopped != "" { // a stopped node keeps its last role
		s.Leader, s.Role = 0, "follower"
	}
	return s
}

// State returns the server's role. An elected leader is a Candidate until it has applied all earlier terms. For its
// first HeartbeatTimeout a server is no Candidate, although Balsa's first election starts sooner.
func (r *Raft) State() raft.RaftState {
	switch {
	case r.ctx.Err() != nil:
		return raft.Shutdown
	case r.current() != nil:
		return raft.Leader
	case r.status().Role == "follower" || time.Since(*r.opened.Load()) < r.conf.HeartbeatTimeout:
		return raft.Follower
	}
	return raft.Candidate
}

// Leader returns the leader's address, or "" if none is known.
func (r *Raft) Leader() raft.ServerAddress {
	address, _ := r.LeaderWithID()
	return address
}

// LeaderWithID returns the leader's address and ID, or empty strings if none is known.
func (r *Raft) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	leader := r.leaderIn(r.status())
	return leader.Address, leader.ID
}

func (r *Raft) leaderIn(s balsa.Status) raft.Server {
	m, ok := find(s, s.Leader)
	if !ok || r.ctx.Err() != nil || s.Leader == s.ID && r.current() == nil {
		return raft.Server{}
	}
	return r.serverOf(m)
}

// LocalAddr returns Options.Advertise, or its default with the actual port. It replaces Transport.LocalAddr.
func (r *Raft) LocalAddr() raft.ServerAddress {
	return raft.ServerAddress(cmp.Or(r.options.Advertise, r.network.address))
}

// CurrentTerm returns the server's term.
func (r *Raft) CurrentTerm() uint64 { return uint64(r.status().Term) }

// LastIndex returns the index of the last entry in the log.
func (r *Raft) LastIndex() uint64 { return r.machine.index(r.status().LastIndex) }

// CommitIndex returns the last index that this server knows to be committed.
func (r *Raft) CommitIndex() uint64 { return r.machine.index(r.status().CommitIndex) }

// AppliedIndex returns the last index that the FSM has applied.
func (r *Raft) AppliedIndex() uint64 {
	n := r.node.Load()
	if n == nil {
		return r.machine.index(r.suspended.status.AppliedIndex)
	}
	index, _ := n.Read(r.ctx, balsa.Local) // Status may lag behind a completed Apply
	return max(r.machine.index(max(index, n.Status().AppliedIndex)), r.resumedIndex.Load())
}

func connection(n *node, peer balsa.NodeID) balsa.Connection {
	for _, c := range n.Connections() {
		if c.ID == peer {
			return c
		}
	}
	return balsa.Connection{}
}

// String returns the server's address and state.
func (r *Raft) String() string { return fmt.Sprintf("Node at %s [%v]", r.LocalAddr(), r.State()) }

// Stats returns diagnostics under hashicorp/raft's keys, and balsa.Status.MembersPending as "members_pending".
func (r *Raft) Stats() map[string]string {
	s, state := r.status(), r.State()
	servers := r.configurationOf(s.Members).Servers
	peers, voter := 0, false
	for _, server := range servers {
		if server.ID == r.conf.LocalID {
			voter = server.Suffrage == raft.Voter
		} else if server.Suffrage == raft.Voter {
			peers++
		}
	}
	if !voter {
		peers = 0
	}
	contact := "never"
	if state == raft.Leader {
		contact = "0"
	} else if at := r.LastContact(); !at.IsZero() {
		contact = time.Since(at).String()
	}
	stats, index := map[string]string{}, r.machine.index
	for key, value := range map[string]any{
		"state": state, "term": s.Term, "num_peers": peers, "last_contact": contact,
		"last_log_index": index(s.LastIndex), "commit_index": index(s.CommitIndex), "applied_index": r.AppliedIndex(),
		"fsm_pending": s.CommitIndex - min(s.AppliedIndex, s.CommitIndex), "members_pending": s.MembersPending,
		"last_snapshot_index": index(balsa.Index(r.snapshotIndex.Load())), "protocol_version": r.conf.ProtocolVersion,
		"latest_configuration": servers, "latest_configuration_index": r.configurationIndex(),
	} {
		stats[key] = fmt.Sprintf("%+v", value)
	}
	return stats
}
