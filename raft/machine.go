package raft

import "fmt"

// State machine readiness: not in the thesis, where every server with the log is equally usable. But such a server may
// still be restoring a snapshot, may be about to fail to restore it, or may have lost its state. So each
// acknowledgement reports on the sender's state machine, and promotions and transfers depend on that. See "State
// machines" in the package documentation.

// MachineReport is the status of a state machine, which only the host can see.
type MachineReport struct {
	// CommandVersion is the highest command version that the state machine supports. Until the first report, this
	// server assumes version 1.
	CommandVersion uint32
	// VersionInUse is the highest command version in the entries that this server has applied.
	VersionInUse uint32
	// LacksState: the state machine has lost its state, and applies nothing until its host has restored it.
	LacksState bool
}

// machine is what a server knows about its own state machine.
type machine struct {
	version, versionInUse uint32
	lost                  bool
	restoring             Index  // the index of the last snapshot in Effects.Restore
	retryAt               uint64 // Raft.ticks at which a leader without state may transfer leadership again
}

// peerMachine is what a leader knows about a peer's state machine.
type peerMachine struct {
	lacksState bool
	applied    Index
	version    uint32 // zero until its first report

	// Catch-up rounds as in §4.2.1, but for applying: a round's target is the leader's applied index at its start.
	lastRoundSlow bool
	roundEnd      Index
	roundStarted  uint64
}

func (s *peerMachine) hasReported() bool { return s.version != 0 }

// ReportMachine reports a change in the state machine's status. The host calls it before Applied.
func (r *Raft) ReportMachine(m MachineReport) {
	r.machine.version, r.machine.versionInUse, r.machine.lost = m.CommandVersion, m.VersionInUse, m.LacksState
}

// lacksState reports whether this server's state machine has lost its state, or is restoring a snapshot.
func (r *Raft) lacksState() bool { return r.machine.lost || r.lastApplied < r.machine.restoring }

// onMachineReport records the state machine status in an acknowledgement.
func (r *Raft) onMachineReport(p *peer, m AppendEntriesReply) {
	s := &p.machine
	s.lacksState, s.applied, s.version = m.LacksState, m.Applied, m.CommandVersion
	if s.applied >= s.roundEnd {
		s.lastRoundSlow = s.roundEnd > 0 && r.ticks-s.roundStarted >= uint64(r.config.ElectionTicks)
		s.roundEnd, s.roundStarted = r.lastApplied, r.ticks
	}
}

// hasApplyLag reports whether p is known to have no state, or applies an election timeout behind this server.
func (r *Raft) hasApplyLag(p *peer) bool {
	s := &p.machine
	overdue := s.applied < s.roundEnd && r.ticks-s.roundStarted >= uint64(r.config.ElectionTicks)
	return s.lacksState || s.lastRoundSlow || overdue
}

// promotionIndex returns the index that a learner must apply to be promoted: the last entry before the configuration in
// force that is not a configuration itself. Under load, a slow state machine would never reach the end of the log.
func (r *Raft) promotionIndex() Index {
	h := r.members.configurations
	mark := h[len(h)-1].Index
	for i := len(h) - 1; i > 0 && h[i].Index == mark; i-- {
		mark--
	}
	return mark
}

// announceApplied makes a learner acknowledge as soon as it has applied enough for its promotion, instead of at the
// next heartbeat. before is the previous lastApplied.
func (r *Raft) announceApplied(before Index) {
	mark := max(r.promotionIndex(), r.machine.restoring)
	justReached := before < mark && mark <= r.lastApplied
	if justReached && r.ack.match > 0 {
		if m, _ := r.members.inForce().Member(r.config.ID); m.Suffrage == Learner {
			r.sendAcknowledgement()
		}
	}
}

// versionProblem returns a reason if a learner is too old for the entries in the log, or does not respond and has not
// confirmed its version. Otherwise it returns "".
func (r *Raft) versionProblem(m Member, p *peer) string {
	known, inUse := p.machine.version, r.machine.versionInUse
	unconfirmed := known == 0 && inUse > 1
	isUnreached := m.Incarnation != 0 && !p.heard && p.matchIndex == 0
	switch {
	//mutant:false promotion-of-an-old-version
	case known != 0 && known < inUse:
		return fmt.Sprintf("supports command version %d, but the cluster uses %d (upgrade it, or remove it)",
			known, inUse)
	case isUnreached && unconfirmed: // an old version acknowledges an entry before it fails to apply it
		return "is not responding (check that it runs, and that the leader can connect to its peer address)"
	case unconfirmed && m.Incarnation != 0 && !r.isActive(p):
		return fmt.Sprintf("is not responding (if it does not support command version %d, upgrade it or remove it)",
			inUse)
	}
	return ""
}

// machineBlocker returns the reason why p's state machine is not ready for a promotion, or "".
func (r *Raft) machineBlocker(p *peer) string {
	s, mark := &p.machine, r.promotionIndex()
	switch {
	case !s.hasReported(): // it may lack state, or stop at the first command of a newer version
		return "has not reported on its state machine (upgrade it, or remove it)"
	//mutant:false promotion-without-state
	case s.lacksState:
		return "has not restored its state yet"
	//mutant:false promotion-before-apply
	case s.applied < mark:
		return fmt.Sprintf("has applied entry %d and needs entry %d", s.applied, mark)
	}
	return ""
}

// dropsLastState reports whether c removes or demotes a member that may have state, while none of the new voters is
// known to have state and the log that follows it.
func (r *Raft) dropsLastState(c Configuration) (drops bool) {
	for _, m := range c.Members {
		stateless, confirmed := r.lacksState(), true
		if m.ID != r.config.ID {
			p := r.peer(m.ID)
			//mutant:true 1 state-assumed-on-a-silent-voter
			//mutant:true 2 state-assumed-on-a-lagging-voter
			stateless, confirmed = p.machine.lacksState, r.isActive(p) && p.matchIndex >= r.members.inForce().Index
		}
		if stateless {
			continue
		}
		if m.Target == Voter && (confirmed || c.Forced) {
			return false
		}
		drops = drops || m.Target < m.Suffrage
	}
	return drops
}

// campaignDelay returns the ticks that this server adds to its election timeout. A voter without state lets all others
// campaign first. It must campaign eventually, because its log may be the only one that can win.
func (r *Raft) campaignDelay() int {
	if !r.lacksState() || !r.mayStand() || r.members.quorum.has(func(id NodeID) bool { return id == r.config.ID }) {
		return 0
	}
	return 2 * r.config.ElectionTicks
}

// tickStateless makes a leader without state transfer leadership, once a voter with state has the whole log.
func (r *Raft) tickStateless() {
	s := &r.machine
	if !r.lacksState() || r.transfer.to != 0 || r.ticks < s.retryAt {
		return
	}
	ready := func(p *peer) bool {
		return r.isActive(p) && p.machine.hasReported() && p.matchIndex >= max(r.commitIndex, r.proposals.termFirst)
	}
	if p := r.successor(ready); p != nil {
		// A failed transfer blocks proposals for an election timeout. Let them run equally long before the next one.
		s.retryAt = r.ticks + uint64(2*r.config.ElectionTicks)
		r.startTransfer(p, transfer{anyTarget: true})
	}
}

// StateHolder returns a peer of this leader whose applied index is at or above least, or zero. A leader without state
// fetches a snapshot from it if no voter can take over.
func (r *Raft) StateHolder(least Index) NodeID {
	for _, p := range r.peers {
		if r.isActive(p) && !p.machine.lacksState && p.machine.applied >= least {
			return p.id
		}
	}
	return 0
}
