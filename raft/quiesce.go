package raft

import "slices"

// Quiescence, which exported names call sleep: not in the thesis. An idle group sends no messages and needs no ticks.
// "Quiescence" in the package documentation describes the protocol, and why it is safe.

// Silence returns the ticks since another server's host was last heard from, or NeverHeard.
type Silence func(NodeID) uint64

// NeverHeard is the Silence of a host that was never heard from, or that does not monitor this one.
const NeverHeard = 1 << 40

// quiescence is a server's quiescence state.
type quiescence struct {
	quiesced bool // the server needs no ticks
	allowed  bool // MaySleep was called since the last Tick: the host has no pending calls

	// On followers. woken: the leader may not know that this server has woken up, so it is notified repeatedly.
	woken    bool
	notifyAt uint64 // Raft.ticks

	// On leaders.
	quietSince uint64 // Raft.ticks since when the group has been idle
	round      uint64 // heartbeats from this round on let followers quiesce; zero if none do
}

const (
	// downTimeouts is how many election timeouts a leader waits for a server whose host is silent. After that the
	// others may quiesce without it.
	downTimeouts = 3
)

// Asleep reports whether the server is quiesced: it needs no ticks until Wake.
func (r *Raft) Asleep() bool { return r.quiescence.quiesced }

// MaySleep allows the group to quiesce: it reports that this server's host has no pending calls. Call it after a Tick;
// without it a server stays awake. The group must first be idle for after ticks. silence covers the hosts that monitor
// this one, and counts from the last message that the other host is known to have received from this one.
func (r *Raft) MaySleep(after uint64, silence Silence) {
	s := &r.quiescence
	s.allowed = true
	switch {
	case r.role != Leader || s.quiesced:
	case !r.isQuiet():
		s.quietSince, s.round = r.ticks, 0
	case r.ticks-s.quietSince < after:
	default:
		r.advanceQuiescence(silence)
	}
}

// advanceQuiescence takes an idle leader's next step: it lets its peers quiesce, and quiesces once they have.
func (r *Raft) advanceQuiescence(silence Silence) {
	s := &r.quiescence
	ready := r.updatePeerReadiness(silence)
	switch {
	case !ready:
		s.round = 0
	case s.round == 0:
		r.startRoundForAll()
		s.round = r.reads.round
	case !slices.ContainsFunc(r.peers, func(p *peer) bool { return !p.gone && !p.quiesced }):
		r.quiesce()
	}
}

// isQuiet reports whether the leader is idle, as far as its local state shows.
func (r *Raft) isQuiet() bool {
	c, s := r.members.inForce(), &r.reads
	switch {
	case !r.isSettled() || r.transfer.to != 0:
		return false
	case !c.AtRest() || !c.IsVoter(r.config.ID):
		return false
	case len(s.early)+len(s.next)+len(s.current) > 0:
		return false
	}
	// A voter with a higher priority can receive leadership only while the group is awake.
	own := r.priority(r.config.ID)
	return !slices.ContainsFunc(r.peers, func(p *peer) bool {
		preferred := r.isActive(p) && r.isNewVoter(p.id) && r.priority(p.id) > own
		return preferred || p.removedBy != 0
	})
}

// isSettled reports whether all entries of the log are committed, durable and applied here, and the term is
// durable, too.
func (r *Raft) isSettled() bool {
	last := r.log.last
	durable := r.disk.index == last && len(r.disk.saves) == 0 && r.termIsDurable()
	return durable && r.commitIndex == last && r.lastApplied == last
}

// updatePeerReadiness sets peer.watched and peer.gone, and reports whether every peer has the whole log and a host that
// monitors this one. A peer that has been down for long is ignored, or it would keep all its groups awake.
func (r *Raft) updatePeerReadiness(silence Silence) bool {
	ready := true
	for _, p := range r.peers {
		p.watched = silence(p.id) < uint64(r.config.ElectionTicks)
		p.gone = !p.watched && !p.heardWithin(r.ticks, downTimeouts*r.config.ElectionTicks) && !r.waitsForLeader(p.id)
		mayQuiesce := p.watched && r.isActive(p) && p.matchIndex == r.log.last
		ready = ready && (p.gone || mayQuiesce)
	}
	return ready
}

// waitsForLeader reports whether id is a learner that has not reported its incarnation yet. When such a server starts,
// it waits for the leader's first message, and would not wake the group.
func (r *Raft) waitsForLeader(id NodeID) bool {
	m, _ := r.members.inForce().Member(id)
	return m.Suffrage == Learner && m.Incarnation == 0
}

// mayQuiescePeer reports whether a heartbeat to p may let it quiesce. Only a server whose host monitors this one gets
// such a heartbeat: others might not support it.
func (r *Raft) mayQuiescePeer(p *peer) bool {
	if r.quiescence.round == 0 || !r.quiescence.allowed {
		return false
	}
	return p.watched && p.matchIndex == r.log.last && r.isQuiet()
}

// quiesce stops this server's ticks. From now on only an input, or failure detection between hosts, wakes it.
func (r *Raft) quiesce() {
	r.quiescence.quiesced = true
	//mutant:skip lease-survives-quiescence
	r.revokeLease() // a pause of the clock would go unreported while quiesced
	r.event(EventAsleep, r.leader, r.log.last)
}

// maybeQuiesceFollower handles a heartbeat with Sleep, from a leader whose last index is last. The follower quiesces if
// it has applied all those entries and has no request pending with the leader.
func (r *Raft) maybeQuiesceFollower(last Index) {
	// Proposals forwarded in an earlier term are not retransmitted, and may never get a response.
	forwards := len(r.forwards.unacknowledged) > 0 && r.forwards.term == r.currentTerm
	pending := len(r.reads.waiting)+len(r.reads.asked) > 0 || forwards
	if pending || !r.quiescence.allowed {
		return
	}
	if last == r.log.last && r.isSettled() {
		r.quiesce()
	}
}

// SleepsThrough reports whether m leaves the server quiesced: it is a late duplicate of a follower's report that it has
// quiesced. The host drops it.
func (r *Raft) SleepsThrough(m Message) bool {
	if !r.quiescence.quiesced || r.role != Leader {
		return false
	}
	reply, ok := m.(AppendEntriesReply)
	return ok && reply.Asleep && reply.Term <= r.currentTerm
}

// SleepsWell reports whether the server may stay quiesced. A follower may while its leader's host is reachable. A
// leader may while the hosts of a quorum are reachable, and no server that was down when it quiesced has come back.
func (r *Raft) SleepsWell(silence Silence) bool {
	heard := func(id NodeID) bool { return id == r.config.ID || silence(id) < uint64(r.config.ElectionTicks) }
	if r.role != Leader {
		return heard(r.leader)
	}
	isBack := func(p *peer) bool { return p.gone && heard(p.id) }
	return r.members.quorum.has(heard) && !slices.ContainsFunc(r.peers, isBack)
}

// Wake ends quiescence. The host calls it before any other input to a quiesced server, and when SleepsWell is false.
// The server then behaves as if heartbeats had continued for as long as the hosts heard from each other.
func (r *Raft) Wake(silence Silence) {
	if !r.quiescence.quiesced {
		return
	}
	r.quiescence = quiescence{quietSince: r.ticks, allowed: true} // a duplicate of the last heartbeat quiesces it again
	r.event(EventAwake, r.leader, 0)
	if r.role == Leader {
		r.startRoundForAll() // the new round shows followers that the leader is awake
		for _, p := range r.peers {
			p.placement.took = 0 // no ticks have passed, so a slow save from long ago would seem recent
			// The subtraction may wrap around, which is harmless: only differences of ticks are used.
			p.heardAt = r.ticks - min(silence(p.id), NeverHeard)
			p.heartbeat()
		}
		r.heartbeatElapsed = 0
		r.startLeaseRound()
		return
	}
	r.resetElectionTimer()
	if silent := silence(r.leader); silent < uint64(r.config.ElectionTicks) {
		r.electionElapsed = int(silent)
		r.quiescence.woken, r.quiescence.notifyAt = true, r.ticks
		return
	}
	r.Unreachable(r.leader)
}

// ensureAwake wakes the server for an input. A host that monitors other hosts has already called Wake.
func (r *Raft) ensureAwake() {
	if r.quiescence.quiesced {
		r.Wake(func(NodeID) uint64 { return 0 })
	}
}

// notifyAwake notifies the leader that this server is awake, unless the leader has woken it. Otherwise the leader might
// stay quiesced, and this server would miss its heartbeats and campaign.
func (r *Raft) notifyAwake() {
	s := &r.quiescence
	hasLeader := r.role == Follower && r.leader != 0
	if s.woken && hasLeader && r.ticks >= s.notifyAt {
		s.notifyAt = r.ticks + uint64(r.config.HeartbeatTicks)
		r.send(r.leader, Awake{Term: r.currentTerm})
	}
}

// onAwake starts a new round, which invalidates the sender's earlier reports that it has quiesced.
func (r *Raft) onAwake(from NodeID, m Awake) {
	r.updateTerm(m.Term)
	if p := r.peer(from); p != nil && m.Term == r.currentTerm {
		r.startRoundForAll()
		r.quiescence.quietSince, r.quiescence.round, p.quiesced = r.ticks, 0, false
	}
}
