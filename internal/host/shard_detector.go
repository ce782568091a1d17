package host

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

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
	if s.host.config.QuiesceAfter == 0 || len(s.groups) == 0 || s.host.Err() != nil { // a failed host sends no beats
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
			s.sendPacket(n.id, wire.Packet{Message: b})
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
