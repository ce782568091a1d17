package host

import (
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/raft"
)

// A host with one group that only exchanges heartbeats does not wake for each tick. It sleeps until its next heartbeat,
// and then delivers the skipped ticks at once. The core gets the same ticks, some of them up to a heartbeat late.

// idleState is owned by the shard. busy and heartbeat are in ticks.
type idleState struct {
	busy      uint64        // the last work other than a heartbeat
	heartbeat uint64        // the last one that was sent or received
	until     time.Duration // ticks are skipped on purpose until this time; zero if none are
	// wallAhead is the wall clock minus the shard's. It aligns a follower's wake-ups with the process's other timers.
	wallAhead time.Duration
}

// idleHeartbeats is how many heartbeat intervals without work make a host idle.
const idleHeartbeats = 2

// nextStep returns when the shard must be stepped if there is no input.
func (s *Shard) nextStep() time.Duration {
	if s.idle.until == 0 && s.isIdle() {
		r := &s.groups[0].raft
		interval := time.Duration(r.HeartbeatTicks()) * s.tick
		if r.Leader() == s.host.config.ID {
			s.idle.until = s.ticked + interval - s.elapsed(s.idle.heartbeat)
		} else {
			s.idle.until = s.now + wakeup.After(s.idle.wallAhead+s.now, interval)
		}
	}
	return max(s.idle.until, s.ticked+s.tick)
}

// isIdle is false for a follower that has missed a heartbeat: late ticks would take the jitter out of its election
// timeout, and split the vote.
func (s *Shard) isIdle() bool {
	if len(s.groups) != 1 || s.host.config.QuiesceAfter > 0 || s.groups[0].shared.Err() != nil {
		return false
	}
	r := &s.groups[0].raft
	toleratesLateTicks := r.ElectionTicks() > 4*r.HeartbeatTicks()
	if r.Leader() == 0 || !toleratesLateTicks {
		return false
	}
	heartbeat := uint64(r.HeartbeatTicks())
	workedRecently := s.ticks-s.idle.busy <= idleHeartbeats*heartbeat
	missedHeartbeat := s.ticks-s.idle.heartbeat >= 2*heartbeat
	return !workedRecently && !missedHeartbeat
}

// deliverSkippedTicks delivers the skipped ticks, except for the last, which maybeTick delivers. It must precede the
// inputs, which would otherwise seem older than they are.
func (s *Shard) deliverSkippedTicks() {
	for s.ticked+2*s.tick <= min(s.now, s.idle.until) {
		s.ticked += s.tick
		s.tickGroups()
	}
	if s.now >= s.idle.until {
		s.idle.until = 0
	}
}

// noteInput distinguishes heartbeats from work.
func (s *Shard) noteInput(in *input) {
	switch m := in.message.(type) {
	case raft.AppendEntriesReply, raft.Digests:
		return
	case raft.AppendEntries:
		if len(m.Entries) == 0 {
			s.idle.heartbeat = s.ticks
			return
		}
	}
	s.idle.busy = s.ticks
}

// noteEffects is called for a tick after which the group has something to do.
func (s *Shard) noteEffects(g *shardGroup) {
	if g.active { // the effects may be those of an input
		return
	}
	if s.ticks-s.idle.heartbeat != uint64(g.raft.HeartbeatTicks()) {
		s.idle.busy = s.ticks
	}
	s.idle.heartbeat = s.ticks
}

// leavesIdle reports whether this step has found work while ticks are being skipped. It may have run in another
// goroutine, so the shard's own has to be woken.
func (s *Shard) leavesIdle() bool {
	if s.idle.until == 0 || s.ticks-s.idle.busy > 1 {
		return false
	}
	s.idle.until = 0
	return true
}
