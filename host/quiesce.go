package host

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Quiescence: an idle group is not ticked, and its members exchange no messages. The cores decide when a group may
// quiesce, and what wakes it (raft/quiesce.go). A quiescent leader sends no heartbeats, so hosts monitor each other
// instead: see failureDetector. Only the shard calls the functions in this file.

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
	if after := s.host.config.Sleep; after > 0 && g.isIdle() {
		g.raft.MaySleep(uint64(after/s.tick), s.monitor)
	}
}

// isIdle reports whether the group has no pending calls, and nothing else that needs ticks.
func (g *shardGroup) isIdle() bool {
	g.shared.mu.Lock()
	calls := len(g.shared.waiting) + len(g.waiters) + len(g.batcher.forwards)
	g.shared.mu.Unlock()
	hasCalls := calls > 0 || g.shared.readsWaiting.Load() != 0
	isRecovering := g.shared.recovery.stateLost.Load() || g.fetch.active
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

// failureDetector monitors the hosts of other members on behalf of quiescent groups. Two hosts exchange a raft.Beat per
// heartbeat interval while they share a group that is quiescent, or about to be, on one of them. The shard owns it.
//
// A group wakes if a host on which it depends falls silent, or if its leader's host has restarted or stopped a group.
// Thousands of groups can depend on one host. Their wake-ups are spread over an election timeout, as their elections
// would have been. A group that gets a call meanwhile wakes at once.
type failureDetector struct {
	started   bool // the first tick has passed
	peerHosts []*peerHost
	stops     uint64 // how many groups have stopped here whose followers may be quiescent

	due          []*shardGroup // groups that are to wake
	wakesPerTick int           // how many of them wake per tick
	checkedAt    uint64        // Shard.ticks when the quiescent groups were last checked
}

// peerHost is the state of another host. Times are Shard.ticks, and zero means never.
type peerHost struct {
	id          raft.NodeID
	quiescent   int    // quiescent groups on this host that have it as a member
	neededAt    uint64 // when a group that is about to quiesce last needed it
	requestedAt uint64 // when it last requested beats

	boot      uint64 // raft.Beat.Boot
	restarted uint64 // when its last restart was detected
	stopped   uint64 // when it last reported a stopped group
	at        uint64 // raft.Beat.At of its last beat
	heard     uint64 // when that beat arrived
	acked     uint64 // when this host sent the last beat that it has acknowledged
	skipped   uint64 // when a beat to it was last skipped

	silent, unacked bool // whether heard and acked had timed out at the last check
}

// peerHost returns the state of a host, and creates it if needed.
func (l *failureDetector) peerHost(id raft.NodeID) *peerHost {
	for _, n := range l.peerHosts {
		if n.id == id {
			return n
		}
	}
	n := &peerHost{id: id}
	l.peerHosts = append(l.peerHosts, n)
	return n
}

// countQuiescent counts a group that is parked or unparked, for all its members.
func (l *failureDetector) countQuiescent(g *shardGroup, by int) {
	for _, m := range g.raft.Configuration().Members {
		if m.ID != g.host.config.ID {
			l.peerHost(m.ID).quiescent += by
		}
	}
}

// tickDetector runs the failure detector at each tick, with the heartbeat and election timeout of the first group.
func (s *Shard) tickDetector() {
	if s.host.config.Sleep == 0 || len(s.groups) == 0 || s.host.Err() != nil { // a failed host sends no beats
		return
	}
	l, first := &s.detector, &s.groups[0].raft
	timeout := uint64(first.ElectionTicks())
	changed, silent := s.updatePeerHosts(timeout)
	recheck := silent && s.ticks-l.checkedAt >= timeout
	if changed || recheck {
		l.checkedAt = s.ticks
		for _, first := range []bool{true, false} {
			for _, g := range s.groups {
				if g.quiescence.parked && s.wakesFirst(g) == first {
					s.scheduleWake(g)
				}
			}
		}
		l.wakesPerTick = 1 + len(l.due)/int(timeout)
	}
	s.wakeDue()
	if s.ticks%uint64(first.HeartbeatTicks()) == 0 {
		s.beat(timeout)
	}
}

// updatePeerHosts checks the timeouts of all hosts. Of those that quiescent groups depend on, it reports whether one
// has changed its state, and whether one has timed out.
func (s *Shard) updatePeerHosts(timeout uint64) (changed, silent bool) {
	for _, n := range s.detector.peerHosts {
		was := *n
		n.silent, n.unacked = s.since(n.heard) >= timeout, s.since(n.acked) >= timeout
		if n.quiescent <= 0 {
			continue
		}
		justLostGroups := max(n.restarted, n.stopped) == s.ticks-1
		changed = changed || *n != was || justLostGroups
		silent = silent || n.silent || n.unacked
	}
	return changed, silent
}

// wakesFirst reports whether this host is the first to wake a group when the leader's host is down. The others wake it
// later. So two hosts rarely campaign at once, and each leads about the same number of groups.
func (s *Shard) wakesFirst(g *shardGroup) bool {
	rank, others := 0, 0
	for _, id := range g.raft.Configuration().Voters() {
		if id < s.host.config.ID && id != g.raft.Leader() {
			rank++
		}
		if id != g.raft.Leader() {
			others++
		}
	}
	return others == 0 || uint64(g.id)%uint64(others) == uint64(rank)
}

// scheduleWake queues a quiescent group for a wake-up, if it needs one.
func (s *Shard) scheduleWake(g *shardGroup) {
	if g.quiescence.parked && !g.quiescence.due && s.mustWake(g) {
		g.quiescence.due = true
		s.detector.due = append(s.detector.due, g)
	}
}

// wakeDue wakes the next few queued groups, if they still need it.
func (s *Shard) wakeDue() {
	l := &s.detector
	n := min(max(1, l.wakesPerTick), len(l.due))
	for _, g := range l.due[:n] {
		g.quiescence.due = false
		if g.quiescence.parked && g.shared.Err() == nil && s.mustWake(g) {
			s.activate(g)
		}
	}
	l.due = slices.Delete(l.due, 0, n)
}

// beat sends a beat to each host that has requested beats, or that this host monitors.
func (s *Shard) beat(timeout uint64) {
	epoch := s.host.config.Epoch
	for _, n := range s.detector.peerHosts {
		needed := n.quiescent > 0 || s.since(n.neededAt) < timeout
		if needed || s.since(n.requestedAt) < timeout {
			b := raft.Beat{Boot: epoch + s.detector.stops, At: epoch + s.ticks, Heard: n.at, Wants: needed}
			s.host.transport.Send(n.id, wire.Packet{Message: b})
		} else {
			n.skipped = s.ticks
		}
	}
}

// bootGapMin is the minimum difference between the Beat.Boot of two starts. It is far below datadir.EpochStep, because
// a host that has lost its data directory takes its epoch from the clock alone, and that may be near an earlier one.
const bootGapMin = 1 << 20

// handleBeat handles a beat. It drops beats from hosts that share no group with this one, which could exhaust memory.
func (s *Shard) handleBeat(from raft.NodeID, b raft.Beat) {
	hasPeer := func(g *shardGroup) bool { _, ok := g.raft.Configuration().Member(from); return ok }
	if !slices.ContainsFunc(s.groups, hasPeer) {
		return
	}
	n := s.detector.peerHost(from)
	switch {
	case n.boot == 0 || max(b.Boot, n.boot)-min(b.Boot, n.boot) >= bootGapMin:
		n.boot, n.restarted, n.at = b.Boot, s.ticks, 0
	case b.Boot > n.boot:
		n.boot, n.stopped = b.Boot, s.ticks
	}
	if b.At <= n.at {
		return // a stale or duplicate beat proves nothing
	}
	n.at, n.heard = b.At, s.ticks
	if b.Wants {
		n.requestedAt = s.ticks
	}
	// An acknowledgement of a beat from an earlier start of this host is below the epoch, and is ignored.
	if sent := b.Heard - s.host.config.Epoch; b.Heard > s.host.config.Epoch && sent <= s.ticks {
		n.acked = max(n.acked, sent)
	}
}

// markUnreachable records a broken or failed connection to a host. Its next beat proves that it is back.
func (s *Shard) markUnreachable(id raft.NodeID) {
	for _, n := range s.detector.peerHosts {
		if n.id == id {
			n.heard, n.acked = 0, 0
		}
	}
}
