package host

import "github.com/balsa-raft/balsa/raft"

// Quiescence: an idle group is not ticked, and its members exchange no messages. The cores decide when a group may
// quiesce, and what wakes it (raft/sleep.go). A quiescent leader sends no heartbeats, so hosts monitor each other
// instead: see failureDetector. All of this file is called by the shard.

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
func (s *Shard) awakeGroups() []*Group {
	if !s.detector.began {
		s.detector.began = true
		for _, g := range s.groups { // those that were joined before the start, and that nothing has come in for yet
			s.unpark(g)
		}
	}
	n := 0
	for _, g := range s.awake {
		if g.quiescence.ticked = g.Err() == nil && !g.quiescence.parked; g.quiescence.ticked {
			s.awake[n] = g
			n++
		}
	}
	clear(s.awake[n:])
	s.awake = s.awake[:n]
	return s.awake
}

// noteQuiescence updates quiescence.quiesced from the effects of the group's core.
func (g *Group) noteQuiescence(messages []raft.Envelope) {
	if g.host.config.Sleep == 0 {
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

// stopped is called when a group stops on this host. Followers that this member has quiesced hear nothing of that, and
// would never elect another leader. So the next beats make their hosts check on this one.
func (s *Shard) stopped(g *Group) {
	if g.quiescence.quiesced != 0 {
		g.quiescence.quiesced = 0
		s.detector.stops++
	}
	s.endPark(g)
}

// endPark takes a group out of the count of quiescent groups.
func (s *Shard) endPark(g *Group) {
	if g.quiescence.parked {
		g.quiescence.parked = false
		s.detector.countQuiescent(g, -1)
	}
}

// unpark has a group ticked from now on. It is called before the group's core gets any input.
func (s *Shard) unpark(g *Group) {
	if g.raft.Asleep() {
		g.raft.Wake(s.silenceFor(g))
	}
	s.endPark(g)
	if !g.quiescence.ticked {
		g.quiescence.ticked = true
		s.awake = append(s.awake, g)
	}
}

// mayQuiesce lets a group quiesce if it has no pending call. It is called after each tick of the group.
func (s *Shard) mayQuiesce(g *Group) {
	if after := s.host.config.Sleep; after > 0 && g.isIdle() {
		g.raft.MaySleep(uint64(after/s.tick), s.watched)
	}
}

// isIdle reports whether no call waits here, and nothing else that needs ticks.
func (g *Group) isIdle() bool {
	g.mu.Lock()
	calls := len(g.waiting) + len(g.waiters) + len(g.batcher.forwards)
	g.mu.Unlock()
	return calls == 0 && g.readsWaiting.Load() == 0 && !g.refill.lacks.Load() && !g.fetch.active
}

// park stops ticking a group whose core has quiesced. It is called when the core's effects are carried out.
func (s *Shard) park(g *Group) {
	if g.raft.Asleep() && !g.quiescence.parked && g.isIdle() {
		g.quiescence.parked, g.quiescence.since = true, s.ticks
		s.detector.countQuiescent(g, 1)
		s.lookAfter(g) // a host may have fallen silent before this, and would not be checked again
	}
}

// staysQuiescent reports whether a quiescent group can ignore an input.
func (g *Group) staysQuiescent(in *input) bool {
	return in.kind == inputMessage && g.raft.SleepsThrough(in.message)
}

// watched returns how long ago the host of another member has certainly heard this one. From now on the two watch
// each other, if the other one can.
func (s *Shard) watched(id raft.NodeID) uint64 {
	n := s.detector.peerHost(id)
	n.asked = s.ticks
	if n.echo < n.skipped {
		// This host has been silent since. A follower that quiesced now could find it gone, and start an election.
		return raft.NeverHeard
	}
	return s.since(n.echo)
}

// mustWake reports whether a quiescent group has to wake up. If some group has stopped on the leader's host, a follower
// wakes up as it does for a call: a leader that still runs responds long before the election timeout.
func (s *Shard) mustWake(g *Group) bool {
	if leader := g.raft.Leader(); leader != s.host.config.ID &&
		s.detector.peerHost(leader).stopped >= g.quiescence.since {
		return true
	}
	return !g.raft.SleepsWell(s.silenceFor(g))
}

// silenceFor returns how long the hosts that a quiescent group depends on have been silent. A leader needs hosts that
// hear it. A follower needs to hear the leader's host, and what that host said before a restart does not count.
func (s *Shard) silenceFor(g *Group) raft.Silence {
	return func(id raft.NodeID) uint64 {
		n := s.detector.peerHost(id)
		switch {
		case g.raft.Leader() == s.host.config.ID:
			return s.since(n.echo)
		case n.began >= g.quiescence.since:
			return raft.NeverHeard
		}
		return s.since(n.heard)
	}
}

// since returns how many ticks ago a tick was. Zero is no tick.
func (s *Shard) since(tick uint64) uint64 {
	if tick == 0 {
		return raft.NeverHeard
	}
	return s.ticks - tick
}
