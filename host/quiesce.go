package host

import "github.com/balsa-raft/balsa/raft"

// Sleep: a group that has nothing to do is not ticked, and its members send each other nothing. The cores decide when
// a group may fall asleep, and what wakes it (raft/sleep.go). Because nobody hears the leader of such a group, hosts
// watch each other instead: see failureDetector. All of this file is called by the shard.

// nap is what the shard knows of a group's sleep.
type nap struct {
	ticked bool   // the group is in Shard.awake
	rests  bool   // it is not to be ticked, and counts in neighbour.sleepers
	since  uint64 // Shard.ticks when it began to rest
	due    bool   // it is in Shard.detector.due

	// quiesced is the term in which this member, as leader, has told followers that they may quiesce. It is zero once a
	// later term has a leader: a quorum has then woken up to vote.
	quiesced raft.Term
}

// awakeGroups returns the groups that are to be ticked.
func (s *Shard) awakeGroups() []*Group {
	if !s.detector.began {
		s.detector.began = true
		for _, g := range s.groups { // those that were joined before the start, and that nothing has come in for yet
			s.getUp(g)
		}
	}
	n := 0
	for _, g := range s.awake {
		if g.nap.ticked = g.Err() == nil && !g.nap.rests; g.nap.ticked {
			s.awake[n] = g
			n++
		}
	}
	clear(s.awake[n:])
	s.awake = s.awake[:n]
	return s.awake
}

// noteQuiescence updates nap.quiesced from the effects of the group's core.
func (g *Group) noteQuiescence(messages []raft.Envelope) {
	if g.host.config.Sleep == 0 {
		return
	}
	if g.raft.Leader() != 0 && g.raft.Term() > g.nap.quiesced {
		g.nap.quiesced = 0
	}
	for i := range messages {
		if m, ok := messages[i].Message.(raft.AppendEntries); ok && m.Sleep {
			g.nap.quiesced = m.Term
		}
	}
}

// stopped is called when a group stops on this host. Followers that this member has quiesced hear nothing of that, and
// would never elect another leader. So the next beats make their hosts check on this one.
func (s *Shard) stopped(g *Group) {
	if g.nap.quiesced != 0 {
		g.nap.quiesced = 0
		s.detector.stops++
	}
	s.endRest(g)
}

// endRest takes a group out of the count of quiescent groups.
func (s *Shard) endRest(g *Group) {
	if g.nap.rests {
		g.nap.rests = false
		s.detector.countSleeper(g, -1)
	}
}

// getUp has a group ticked from now on. It is called before the group's core gets any input.
func (s *Shard) getUp(g *Group) {
	if g.raft.Asleep() {
		g.raft.Wake(s.silenceFor(g))
	}
	s.endRest(g)
	if !g.nap.ticked {
		g.nap.ticked = true
		s.awake = append(s.awake, g)
	}
}

// maySleep lets a group fall asleep if no call waits here. It is called after each tick of the group.
func (s *Shard) maySleep(g *Group) {
	if after := s.host.config.Sleep; after > 0 && g.isIdle() {
		g.raft.MaySleep(uint64(after/s.tick), s.watched)
	}
}

// isIdle reports whether no call waits here, and nothing else that needs ticks.
func (g *Group) isIdle() bool {
	g.mu.Lock()
	calls := len(g.waiting) + len(g.waiters) + len(g.gather.forwards)
	g.mu.Unlock()
	return calls == 0 && g.readsWaiting.Load() == 0 && !g.refill.lacks.Load()
}

// lieDown lets a group rest if its core has fallen asleep. It is called when the core's effects are carried out.
func (s *Shard) lieDown(g *Group) {
	if g.raft.Asleep() && !g.nap.rests && g.isIdle() {
		g.nap.rests, g.nap.since = true, s.ticks
		s.detector.countSleeper(g, 1)
		s.lookAfter(g) // a host may have fallen silent before this, and nobody would look again
	}
}

// sleepsThrough reports whether an input does not concern a group that sleeps.
func (g *Group) sleepsThrough(in *input) bool {
	return in.kind == inputMessage && g.raft.SleepsThrough(in.message)
}

// watched returns how long ago the host of another member has certainly heard this one. From now on the two watch
// each other, if the other one can.
func (s *Shard) watched(id raft.NodeID) uint64 {
	n := s.detector.neighbour(id)
	n.asked = s.ticks
	return s.since(n.echo)
}

// mustWake reports whether a quiescent group has to wake up. If some group has stopped on the leader's host, a follower
// wakes up as it does for a call: a leader that still runs responds long before the election timeout.
func (s *Shard) mustWake(g *Group) bool {
	if leader := g.raft.Leader(); leader != s.host.config.ID && s.detector.neighbour(leader).stopped >= g.nap.since {
		return true
	}
	return !g.raft.SleepsWell(s.silenceFor(g))
}

// silenceFor returns the silence of other hosts, as it concerns a group that sleeps. A leader needs hosts that hear
// it. A follower needs to hear the leader's host, and nothing has come of what that host has told it before it began
// anew.
func (s *Shard) silenceFor(g *Group) raft.Silence {
	return func(id raft.NodeID) uint64 {
		n := s.detector.neighbour(id)
		switch {
		case g.raft.Leader() == s.host.config.ID:
			return s.since(n.echo)
		case n.began >= g.nap.since:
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
