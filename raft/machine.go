package raft

import "fmt"

// State machines: not in the thesis, where a server that has the log is as good as any. But a server with the whole
// log may still be restoring a snapshot, may be about to fail on it, or may have lost its state. So each
// acknowledgement reports on the sender's state machine, and promotions and transfers go by that. See "State machines"
// in the package documentation.

// MachineReport is what a host knows about a state machine, and the core cannot see.
type MachineReport struct {
	// ID is this server, or a peer that was named in Effects.AskVersion. Of a peer only CommandVersion is read.
	ID NodeID
	// CommandVersion is the newest version of commands that the state machine knows. For a peer, zero says that it
	// did not respond. Until the first report this server knows version 1.
	CommandVersion uint32
	// VersionInUse is the newest version of commands in the entries that this server has applied.
	VersionInUse uint32
	// LacksState: the state machine has lost its state, and applies nothing until its host has restored it.
	LacksState bool
}

// machine is what a server knows about its own state machine.
type machine struct {
	version, versionInUse uint32
	lost                  bool
	restoring             Index // of the last snapshot in Effects.Restore

	// While this server leads without state: its last attempt to transfer leadership.
	triedPeer NodeID
	retryAt   uint64 // Raft.ticks
}

// peerMachine is what a leader knows about a peer's state machine.
type peerMachine struct {
	reports    bool // false until the first acknowledgement, and for 0.1.0 and 0.2.0
	lacksState bool
	applied    Index
	version    uint32 // zero while unknown
	askAt      uint64 // Raft.ticks: see askVersions

	// Rounds as in §4.2.1, but of applying what the leader had applied when the round started.
	lastRoundSlow bool
	roundEnd      Index
	roundStarted  uint64
}

// ReportMachine reports what has changed about a state machine. The host calls it before Applied.
func (r *Raft) ReportMachine(m MachineReport) {
	if m.ID == r.config.ID {
		r.machine.version, r.machine.versionInUse, r.machine.lost = m.CommandVersion, m.VersionInUse, m.LacksState
	} else if p := r.peer(m.ID); p != nil && !p.machine.reports {
		p.machine.version = m.CommandVersion
	}
}

// lacksState reports whether this server's state machine has lost its state, or is restoring a snapshot.
func (r *Raft) lacksState() bool { return r.machine.lost || r.lastApplied < r.machine.restoring }

// onMachineReport records what an acknowledgement says about the sender's state machine.
func (r *Raft) onMachineReport(p *peer, m AppendEntriesReply) {
	s := &p.machine
	if m.CommandVersion == 0 {
		if s.reports {
			*s = peerMachine{} // it was restarted with 0.1.0 or 0.2.0
		}
		return
	}
	s.reports, s.lacksState, s.applied, s.version = true, m.LacksState, m.Applied, m.CommandVersion
	if s.applied >= s.roundEnd {
		s.lastRoundSlow = s.roundEnd > 0 && r.ticks-s.roundStarted >= uint64(r.config.ElectionTicks)
		s.roundEnd, s.roundStarted = r.lastApplied, r.ticks
	}
}

// appliesLate reports whether p is known to lack state, or to apply entries an election timeout after this server.
func (r *Raft) appliesLate(p *peer) bool {
	s := &p.machine
	overdue := s.applied < s.roundEnd && r.ticks-s.roundStarted >= uint64(r.config.ElectionTicks)
	return s.lacksState || s.lastRoundSlow || overdue
}

// promotionMark is how far a learner has to apply the log: to the last entry before the configuration in force that is
// not a configuration itself. A slow state machine under load would never reach the end of the log.
func (r *Raft) promotionMark() Index {
	h := r.members.history
	mark := h[len(h)-1].Index
	for i := len(h) - 1; i > 0 && h[i].Index == mark; i-- {
		mark--
	}
	return mark
}

// announceApplied spares a promotion the wait for the next heartbeat. before is the previous lastApplied.
func (r *Raft) announceApplied(before Index) {
	if mark := max(r.promotionMark(), r.machine.restoring); before < mark && mark <= r.lastApplied && r.ack.match > 0 {
		if m, _ := r.members.inForce().Member(r.config.ID); m.Suffrage == Learner {
			r.sendAcknowledgement()
		}
	}
}

// tooOld says that a learner does not know the commands in the log, or has stopped without saying whether it does.
// Otherwise it is empty.
func (r *Raft) tooOld(m Member, p *peer) string {
	switch known, inUse := p.machine.version, r.machine.versionInUse; {
	case known != 0 && known < inUse:
		return fmt.Sprintf("supports command version %d, but the cluster uses %d (upgrade it, or remove it)",
			known, inUse)
	case known == 0 && inUse > 1 && m.Incarnation != 0 && !r.hears(p):
		return fmt.Sprintf("is not responding (if it does not support command version %d, upgrade it or remove it)",
			inUse)
	case !p.machine.reports && m.Incarnation != 0 && r.members.inForce().labeled():
		return "has not caught up (if it runs Balsa 0.2.0 or older, upgrade it: the members have names or data)"
	}
	return ""
}

// machineLacks says why p's state machine is not ready for a promotion, or is empty.
func (r *Raft) machineLacks(p *peer) string {
	s, mark := &p.machine, r.promotionMark()
	switch {
	case s.lacksState:
		return "has not restored its state yet"
	case s.reports && s.applied < mark:
		return fmt.Sprintf("has applied entry %d and needs entry %d", s.applied, mark)
	}
	return ""
}

// onProbation says why a learner that does not report on its state machine is not promoted yet, or is empty. Such a
// server stops responding when its state machine fails, so it has to keep up for a while. It may take longer than that
// to reach a command that it does not know, so the host asks for its version.
func (r *Raft) onProbation(p *peer) string {
	switch {
	case p.machine.reports:
		return ""
	case p.machine.version == 0 && r.machine.versionInUse > 1:
		return "has not confirmed its command version"
	case p.heardAt < p.steadySince+uint64(preferTimeouts*r.config.ElectionTicks),
		r.lastApplied < r.promotionMark() && !r.lacksState(): // until then versionInUse may be too low
		return "runs Balsa 0.2.0 or older, and has to keep up for three election timeouts"
	}
	return ""
}

// askVersions has the host ask learners on probation for their command version, once per election timeout: they may
// have been restarted with another one.
func (r *Raft) askVersions() {
	for _, p := range r.peers {
		s := &p.machine
		if s.reports || r.machine.versionInUse <= 1 || r.ticks < s.askAt || p.matchIndex == 0 || !r.hears(p) {
			continue
		}
		if m, _ := r.members.inForce().Member(p.id); m.isPromoting() {
			s.askAt = r.ticks + uint64(r.config.ElectionTicks)
			r.effects.AskVersion = append(r.effects.AskVersion, p.id)
		}
	}
}

// dropsLastState reports whether c removes or demotes a member that may have state, while none of the new voters is
// known to have state and the log that follows it.
func (r *Raft) dropsLastState(c Configuration) (drops bool) {
	for _, m := range c.Members {
		lacks, confirmed := r.lacksState(), true
		if m.ID != r.config.ID {
			p := r.peer(m.ID)
			lacks, confirmed = p.machine.lacksState, r.hears(p) && p.matchIndex >= r.members.inForce().Index
		}
		if !lacks && m.Target == Voter && (confirmed || c.Forced) {
			return false
		}
		drops = drops || !lacks && m.Target < m.Suffrage
	}
	return drops
}

// campaignDelay is how much longer than its election timeout this server waits. A voter without state lets all others
// go first. It cannot abstain, because its log may be the only one that can win.
func (r *Raft) campaignDelay() int {
	if !r.lacksState() || !r.mayStand() || r.members.quorum.has(func(id NodeID) bool { return id == r.config.ID }) {
		return 0
	}
	return 2 * r.config.ElectionTicks
}

// tickStateless makes a leader without state transfer leadership, once a voter that may have state has the whole log.
func (r *Raft) tickStateless() {
	s := &r.machine
	if !r.lacksState() || r.transfer.to != 0 || r.ticks < s.retryAt {
		return
	}
	ready := func(p *peer) bool { return r.hears(p) && p.matchIndex >= max(r.commitIndex, r.proposals.termFirst) }
	p := r.successor(func(p *peer) bool { return ready(p) && p.machine.reports })
	// Voters that do not report are tried in turn: one without state would transfer leadership back, every time.
	for i := 0; p == nil && i < 2*len(r.peers); i++ {
		q := r.peers[i%len(r.peers)]
		if (q.id > s.triedPeer || i >= len(r.peers)) && r.mayLead(q) && ready(q) {
			p = q
		}
	}
	if p != nil {
		// A transfer that fails holds up proposals for an election timeout. They get as long before the next.
		s.triedPeer, s.retryAt = p.id, r.ticks+uint64(2*r.config.ElectionTicks)
		r.beginTransfer(p, transfer{anyTarget: true})
	}
}

// StateHolder returns a peer of this leader whose state machine has applied entry least, or zero. A leader without
// state that finds no voter to take over gets a snapshot from there.
func (r *Raft) StateHolder(least Index) NodeID {
	for _, p := range r.peers {
		if r.hears(p) && !p.machine.lacksState && p.machine.applied >= least {
			return p.id
		}
	}
	return 0
}
