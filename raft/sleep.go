package raft

import "slices"

// Quiescence (sleep): not in the thesis. A group that has nothing to do sends no message and needs no ticks. "Sleep" in
// the package documentation says how that comes about, and why it is safe.

// Silence says for how many ticks the host of another server has not been heard; NeverHeard if it never was.
type Silence func(NodeID) uint64

// NeverHeard is the silence of a host that was never heard, or that does not watch this one.
const NeverHeard = 1 << 40

// sleep is a server's part in the quiescence of its group.
type sleep struct {
	asleep  bool // the server needs no ticks
	allowed bool // since the last Tick: no call waits on this server's host

	// On followers. woken: the leader may not know that this server has woken up. It is notified again and again.
	woken  bool
	tellAt uint64 // Raft.ticks

	// On leaders.
	quietSince uint64 // Raft.ticks: the group has had nothing to do since then
	round      uint64 // heartbeats from this round on let followers quiesce; zero: none does
}

const (
	// goneTimeouts is for how many election timeouts a leader waits for a server whose host is silent. Then the
	// others may quiesce without it.
	goneTimeouts = 3
)

// Asleep reports whether the server is quiesced: it needs no ticks until Wake.
func (r *Raft) Asleep() bool { return r.sleep.asleep }

// MaySleep reports that no call waits on this server's host, so that the group may quiesce. It is called after a
// Tick; without it a server stays awake. silence is that of hosts which watch this one: it counts from the last
// thing that the other host is known to have heard of this one. A group has to have nothing to do for so many ticks
// first.
func (r *Raft) MaySleep(after uint64, silence Silence) {
	s := &r.sleep
	s.allowed = true
	switch {
	case r.role != Leader || s.asleep:
	case !r.isQuiet():
		s.quietSince, s.round = r.ticks, 0
	case r.ticks-s.quietSince < after:
	case !r.watchPeers(silence):
		s.round = 0
	case s.round == 0:
		r.reads.round++ // the next Effects sends it to all
		s.round = r.reads.round
	case !slices.ContainsFunc(r.peers, func(p *peer) bool { return !p.gone && !p.asleep }):
		r.fallAsleep()
	}
}

// isQuiet reports whether nothing is left to do for a leader, as far as it can see itself.
func (r *Raft) isQuiet() bool {
	c, s := r.members.inForce(), &r.reads
	switch {
	case !r.isSettled() || !c.AtRest() || !c.IsVoter(r.config.ID) || r.transfer.to != 0:
		return false
	case len(s.early)+len(s.next)+len(s.current) > 0:
		return false
	}
	// A server that is to lead instead of this one can receive leadership only while the group is awake.
	own := r.priority(r.config.ID)
	return !slices.ContainsFunc(r.peers, func(p *peer) bool {
		return p.removedBy != 0 || r.hears(p) && r.isNewVoter(p.id) && r.priority(p.id) > own
	})
}

// isSettled reports whether all entries of the log are committed, durable and applied here, and the term is
// durable, too.
func (r *Raft) isSettled() bool {
	last := r.log.last
	return r.commitIndex == last && r.disk.index == last && r.lastApplied == last && len(r.disk.saves) == 0 &&
		r.termIsDurable()
}

// watchPeers reports whether the hosts of all other servers watch this one, and whether these servers have all of
// the log. A server that is down does not count once it has been silent for long, or it would keep all its groups
// awake.
func (r *Raft) watchPeers(silence Silence) bool {
	ready := true
	for _, p := range r.peers {
		p.watched = silence(p.id) < uint64(r.config.ElectionTicks)
		p.gone = !p.watched && !p.heardWithin(r.ticks, goneTimeouts*r.config.ElectionTicks) && !r.waitsForLeader(p.id)
		ready = ready && (p.gone || p.watched && r.hears(p) && p.matchIndex == r.log.last)
	}
	return ready
}

// waitsForLeader reports whether a learner has not shown its data directory yet. When it starts, it waits for the
// leader's first message, and wakes nobody.
func (r *Raft) waitsForLeader(id NodeID) bool {
	m, _ := r.members.inForce().Member(id)
	return m.Suffrage == Learner && m.Incarnation == 0
}

// letsSleep reports whether a heartbeat to p lets it quiesce. Only a server whose host watches this one gets
// such a heartbeat: others might not know what it means.
func (r *Raft) letsSleep(p *peer) bool {
	return r.sleep.round != 0 && r.sleep.allowed && p.watched && p.matchIndex == r.log.last && r.isQuiet()
}

// fallAsleep ends this server's need for ticks. From here on only what comes in, or what hosts know of each other,
// wakes it.
func (r *Raft) fallAsleep() {
	r.sleep.asleep = true
	r.voidLease() // the clock may stand still meanwhile, and nobody would say so
	r.event(EventAsleep, r.leader, r.log.last)
}

// followToSleep is called when a heartbeat lets this server quiesce. The leader's log ends with entry last. It
// does so if it has applied all of that, and if nothing waits here for the leader.
func (r *Raft) followToSleep(last Index) {
	// What was forwarded in an earlier term is not sent again, and may never get a response.
	forwards := len(r.forwards.unanswered) > 0 && r.forwards.term == r.currentTerm
	waits := len(r.reads.waiting)+len(r.reads.asked) > 0 || forwards
	if r.sleep.allowed && !waits && last == r.log.last && r.isSettled() {
		r.fallAsleep()
	}
}

// SleepsThrough reports whether a message does not end quiescence: a late copy of a follower's report that it has
// quiesced. The host drops it.
func (r *Raft) SleepsThrough(m Message) bool {
	reply, ok := m.(AppendEntriesReply)
	return ok && reply.Asleep && reply.Term <= r.currentTerm && r.sleep.asleep && r.role == Leader
}

// SleepsWell reports whether the server may stay quiesced. A follower may while its leader's host is heard. A
// leader may while it hears the hosts of a majority, and as long as no server comes back that was down when it fell
// quiesced.
func (r *Raft) SleepsWell(silence Silence) bool {
	heard := func(id NodeID) bool { return id == r.config.ID || silence(id) < uint64(r.config.ElectionTicks) }
	if r.role != Leader {
		return heard(r.leader)
	}
	isBack := func(p *peer) bool { return p.gone && heard(p.id) }
	return r.members.quorum.has(heard) && !slices.ContainsFunc(r.peers, isBack)
}

// Wake ends quiescence. The host calls it before any other input of a server that is quiesced, and when SleepsWell is
// false. From then on the group is as if heartbeats had gone on as long as the hosts heard each other.
func (r *Raft) Wake(silence Silence) {
	if !r.sleep.asleep {
		return
	}
	r.sleep = sleep{quietSince: r.ticks, allowed: true} // a copy of the same heartbeat quiesces it again
	r.event(EventAwake, r.leader, 0)
	if r.role == Leader {
		r.reads.round++ // followers know by it that the leader is awake
		for _, p := range r.peers {
			// This may be before the first tick: only the difference counts.
			p.heardAt = r.ticks - min(silence(p.id), NeverHeard)
			p.heartbeat()
		}
		r.heartbeatElapsed = 0
		r.beginLeaseRound()
		return
	}
	r.resetElectionTimer()
	if silent := silence(r.leader); silent < uint64(r.config.ElectionTicks) {
		r.electionElapsed = int(silent)
		r.sleep.woken, r.sleep.tellAt = true, r.ticks
		return
	}
	r.Unreachable(r.leader)
}

// rouse wakes the server for an input. The host has called Wake before, unless it knows nothing of other hosts.
func (r *Raft) rouse() {
	if r.sleep.asleep {
		r.Wake(func(NodeID) uint64 { return 0 })
	}
}

// tellAwake notifies the leader that this server is awake, unless the leader has woken it. Otherwise the leader might
// stay quiesced, and this server would miss its heartbeats and stand for election.
func (r *Raft) tellAwake() {
	if s := &r.sleep; s.woken && r.role == Follower && r.leader != 0 && r.ticks >= s.tellAt {
		s.tellAt = r.ticks + uint64(r.config.HeartbeatTicks)
		r.send(r.leader, Awake{Term: r.currentTerm})
	}
}

// onAwake responds with a new round. What the sender has said before of its quiescence belongs to an earlier one.
func (r *Raft) onAwake(from NodeID, m Awake) {
	r.updateTerm(m.Term)
	if p := r.peer(from); p != nil && m.Term == r.currentTerm {
		r.reads.round++
		r.sleep.quietSince, r.sleep.round, p.asleep = r.ticks, 0, false
	}
}
