package host

import "github.com/balsa-raft/balsa/raft"

// Quiescence: an idle group is not ticked, and its members exchange no messages. The cores decide when a group may
// quiesce, and what wakes it (raft/quiesce.go). A quiescent leader sends no heartbeats, so hosts monitor each other
// instead: see failureDetector.

// quiescence is the shard's state of a group that may quiesce.
type quiescence struct {
	ticked bool   // the group is in Shard.awake
	parked bool   // it is not ticked, and counts in peerHost.quiescent
	since  uint64 // Shard.ticks when it was parked
	due    bool   // it is in Shard.detector.due

	// quiesced is the term in which this member, as leader, has let followers quiesce. It is zero once a later term has
	// a leader: a quorum has then woken up to vote.
	quiesced raft.Term
}

// awakeGroups returns the groups that are to be ticked.
func (s *Shard) awakeGroups() []*shardGroup {
	if !s.detector.started {
		s.detector.started = true
		for _, g := range s.groups { // groups that were joined before the start and have had no input yet
			s.unpark(g)
		}
	}
	n := 0
	for _, g := range s.awake {
		g.quiescence.ticked = g.shared.Err() == nil && !g.quiescence.parked
		if g.quiescence.ticked {
			s.awake[n] = g
			n++
		}
	}
	clear(s.awake[n:])
	s.awake = s.awake[:n]
	return s.awake
}

// noteQuiescence updates quiescence.quiesced from the effects of the group's core.
func (g *shardGroup) noteQuiescence(messages []raft.Envelope) {
	if g.host.config.QuiesceAfter == 0 {
		return
	}
	if g.raft.Leader() != 0 && g.raft.Term() > g.quiescence.quiesced {
		g.quiescence.quiesced = 0
	}
	for i := range messages {
		if m, ok := messages[i].Message.(raft.AppendEntries); ok && m.Sleep {
			g.quiescence.quiesced = m.Term
		}
	}
}

// stopped is called when a group stops on this host. Followers that this member has quiesced would not notice, and
// would never elect another leader. So the next beats make their hosts check on this one.
func (s *Shard) stopped(g *shardGroup) {
	if g.quiescence.quiesced != 0 {
		g.quiescence.quiesced = 0
		s.detector.stops++
	}
	s.clearParked(g)
}

// clearParked takes a group out of the count of quiescent groups.
func (s *Shard) clearParked(g *shardGroup) {
	if g.quiescence.parked {
		g.quiescence.parked = false
		s.detector.countQuiescent(g, -1)
	}
}

// unpark resumes ticking a group. It is called before the group's core gets any input.
func (s *Shard) unpark(g *shardGroup) {
	if g.raft.Asleep() {
		g.raft.Wake(s.silenceFor(g))
	}
	s.clearParked(g)
	if !g.quiescence.ticked {
		g.quiescence.ticked = true
		s.awake = append(s.awake, g)
	}
}

// mayQuiesce lets a group quiesce if it has no pending call. It is called after each tick of the group.
func (s *Shard) mayQuiesce(g *shardGroup) {
	if after := s.host.config.QuiesceAfter; after > 0 && g.isIdle() {
		g.raft.MaySleep(uint64(after/s.tick), s.monitor)
	}
}

// isIdle reports whether the group has no pending calls, and nothing else that needs ticks.
func (g *shardGroup) isIdle() bool {
	g.shared.mu.Lock()
	calls := len(g.shared.waiting) + len(g.waiters) + len(g.batcher.forwards)
	g.shared.mu.Unlock()
	hasCalls := calls > 0 || g.shared.readsWaiting.Load() != 0
	isRecovering := g.shared.recovery.stateLost.Load() || g.fetch.active || g.shared.lookups.isActive.Load()
	return !hasCalls && !isRecovering
}

// park stops ticking a group whose core has quiesced. It is called after the core's effects are dispatched.
func (s *Shard) park(g *shardGroup) {
	if g.raft.Asleep() && !g.quiescence.parked && g.isIdle() {
		g.quiescence.parked, g.quiescence.since = true, s.ticks
		s.detector.countQuiescent(g, 1)
		s.scheduleWake(g) // a host may have timed out already, and would not be checked again
	}
}

// staysQuiescent reports whether a quiescent group can ignore an input.
func (g *shardGroup) staysQuiescent(in *input) bool {
	return in.kind == inputMessage && g.raft.SleepsThrough(in.message)
}

// monitor returns the ticks since another member's host last acknowledged a beat of this one. From now on the two hosts
// monitor each other, if the other one supports it.
func (s *Shard) monitor(id raft.NodeID) uint64 {
	n := s.detector.peerHost(id)
	n.neededAt = s.ticks
	if n.acked < n.skipped {
		// This host has skipped beats since. A follower that quiesced now could consider it down, and start an
		// election.
		return raft.NeverHeard
	}
	return s.since(n.acked)
}

// mustWake reports whether a quiescent group must wake up. If any group has stopped on the leader's host, a follower
// wakes up as it does for a call: a live leader responds long before the election timeout.
func (s *Shard) mustWake(g *shardGroup) bool {
	if leader := g.raft.Leader(); leader != s.host.config.ID &&
		s.detector.peerHost(leader).stopped >= g.quiescence.since {
		return true
	}
	return !g.raft.SleepsWell(s.silenceFor(g))
}

// silenceFor returns how long the hosts that a quiescent group depends on have been silent. A leader needs hosts that
// acknowledge its beats. A follower needs beats from the leader's host, and those from before a restart do not count.
func (s *Shard) silenceFor(g *shardGroup) raft.Silence {
	return func(id raft.NodeID) uint64 {
		n := s.detector.peerHost(id)
		switch {
		case g.raft.Leader() == s.host.config.ID:
			return s.since(n.acked)
		case n.restarted >= g.quiescence.since:
			return raft.NeverHeard
		}
		return s.since(n.heard)
	}
}

// since returns the ticks elapsed since tick, or raft.NeverHeard if tick is zero.
func (s *Shard) since(tick uint64) uint64 {
	if tick == 0 {
		return raft.NeverHeard
	}
	return s.ticks - tick
}
