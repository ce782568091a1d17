package raft

import (
	"fmt"
	"strings"
)

// Status is a point-in-time copy of a server's state. The caller may keep it.
type Status struct {
	ID           NodeID
	Role         Role
	Term         Term
	VotedFor     NodeID
	Leader       NodeID // zero while unknown
	Asleep       bool   // see quiesce.go
	FirstIndex   Index
	LastIndex    Index
	LastTerm     Term
	CommitIndex  Index
	DurableIndex Index
	AppliedIndex Index
	// Configuration is the one in force, and ChangeWaits what the change in progress waits for.
	Configuration ConfigurationAt
	ChangeWaits   string
	Peers         []PeerStatus // on a leader, in the order of the configuration
}

// PeerStatus is a peer's replication progress, as the leader knows it.
type PeerStatus struct {
	ID         NodeID
	MatchIndex Index
	NextIndex  Index
	Probing    bool
	Active     bool // has responded within an election timeout
	Snapshot   bool // a snapshot is being sent to it
}

// Leader is the leader of Term, zero while none is known.
func (r *Raft) Leader() NodeID { return r.leader }

// HearsLeader reports whether this server leads, or has heard from a leader within the minimum election timeout.
func (r *Raft) HearsLeader() bool { return r.hearsLeader() }

// TakesPart reports whether this server is a member, with its current incarnation, of the configuration in force or of
// an earlier one that may still be in force. Only then may it vote, and count the others' responses as leader or
// candidate.
func (r *Raft) TakesPart() bool { return r.isMember() }

// ElectionTicks is the election timeout, Config.ElectionTicks.
func (r *Raft) ElectionTicks() int { return r.config.ElectionTicks }

// HeartbeatTicks is Config.HeartbeatTicks.
func (r *Raft) HeartbeatTicks() int { return r.config.HeartbeatTicks }

// NextEpoch returns a Config.Epoch for a restart of this server: it exceeds every request number used so far.
func (r *Raft) NextEpoch() uint64 { return max(r.reads.lastSeq, r.forwards.lastStream) + 1 }

// Term is currentTerm.
func (r *Raft) Term() Term { return r.currentTerm }

// Refuses reports whether the next Effects will contain rejected proposals.
func (r *Raft) Refuses() bool { return len(r.effects.Refused) > 0 }

// UnderWay returns the number of entries in flight: those that a leader has appended in its term and not yet applied.
// It is zero on other servers.
func (r *Raft) UnderWay() int {
	if r.role != Leader {
		return 0
	}
	return int(r.log.last - max(r.lastApplied, r.proposals.termFirst))
}

// Status returns the server's state.
func (r *Raft) Status() Status {
	var s Status
	r.Renew(&s)
	return s
}

// Renew overwrites s with the server's current status. It reuses s.Peers to avoid an allocation.
func (r *Raft) Renew(s *Status) {
	*s = Status{
		ID: r.config.ID, Role: r.role, Term: r.currentTerm, VotedFor: r.votedFor, Leader: r.leader,
		Asleep:     r.quiescence.quiesced,
		FirstIndex: r.log.first, LastIndex: r.log.last, LastTerm: r.log.lastTerm(),
		CommitIndex: r.commitIndex, DurableIndex: r.disk.index, AppliedIndex: r.lastApplied,
		Configuration: r.members.inForce(), ChangeWaits: r.ChangeWaits(), Peers: s.Peers[:0],
	}
	for _, p := range r.peers {
		s.Peers = append(s.Peers, PeerStatus{
			ID: p.id, MatchIndex: p.matchIndex, NextIndex: p.nextIndex, Probing: p.probing,
			Active: p.heardWithin(r.ticks, r.config.ElectionTicks), Snapshot: p.snapshot,
		})
	}
}

// String is the one-line form that transcripts and the simulator print:
//
//	n2 L t5 log 1..17(t5) commit 16 durable 17 applied 15 | n1 m16 n18 n3 m9 n10 probe
func (s Status) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "n%d %c t%d log %d..%d(t%d) commit %d durable %d applied %d",
		s.ID, "FPCL"[s.Role], s.Term, s.FirstIndex, s.LastIndex, s.LastTerm,
		s.CommitIndex, s.DurableIndex, s.AppliedIndex)
	if s.Asleep {
		b.WriteString(" asleep")
	}
	for i, p := range s.Peers {
		if i == 0 {
			b.WriteString(" |")
		}
		fmt.Fprintf(&b, " n%d m%d n%d", p.ID, p.MatchIndex, p.NextIndex)
		if p.Probing {
			b.WriteString(" probe")
		}
		if !p.Active {
			b.WriteString(" silent")
		}
	}
	return b.String()
}
