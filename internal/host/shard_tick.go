package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// maybeTick ticks the cores if a tick is due. Step delivers messages first, so that after a process pause the cores see
// what arrived meanwhile before their timeouts fire. For the same reason a long pause counts as one tick, besides those
// that deliverSkippedTicks has delivered.
func (s *Shard) maybeTick(now time.Duration) {
	if now < s.ticked+s.tick {
		return
	}
	if s.host.config.Meter != nil {
		s.measureStall(now)
	}
	s.ticked += s.tick
	if now >= s.ticked+s.tick {
		s.ticked = now
	}
	s.tickGroups()
}

func (s *Shard) tickGroups() {
	s.ticks++
	s.onlyApplied = false
	s.busy.tick()
	s.dropPeers()
	s.followReplacedHosts()
	s.tickDetector()
	s.checkDigests()
	for _, g := range s.awakeGroups() {
		if g.shared.Err() == nil {
			s.tickGroup(g)
		}
	}
	s.scheduleSnapshots()
}

func (s *Shard) tickGroup(g *shardGroup) {
	pending := g.hasPendingWork()
	if pending {
		s.idle.busy = s.ticks
		s.activate(g)
	} else {
		g.raft.Clock(raft.Nanos(s.now))
	}
	g.tickHealth()
	g.reviewHold()
	if !g.isHeld {
		g.raft.Tick()
	}
	g.advanceFirstElection()
	g.pausedTerm = 0
	g.dropAbandonedReads()
	g.dropFinished()
	g.tickWaiters()
	g.followCommitted()
	g.markForksStale()
	g.reverts.RecordCommit()
	g.checkRemoval()
	g.tickRejoin()
	g.requestState()
	g.tickFetch()
	g.tickLookups()
	s.mayQuiesce(g)
	if !pending && !g.raft.IsIdle() {
		s.noteEffects(g)
		s.markActive(g) // not activate, which would wake a group that has just quiesced
	}
}

// hasPendingWork reports whether the group has work that the next step may advance even without input.
func (g *shardGroup) hasPendingWork() bool {
	r := &g.readers
	calls := len(g.held) + len(g.batcher.forwards) + len(g.waiters)
	reads := len(r.held) + len(r.leased) + len(r.requests) + len(r.ready)
	isBehind := g.lag.awaited > 0 || g.shared.lagging.Load() || g.shared.recovery.stateLost.Load()
	return calls+reads > 0 || isBehind || g.raft.Asleep() || len(g.first.withheld) > 0
}

func (s *Shard) elapsed(tick uint64) time.Duration { return time.Duration(s.ticks-tick) * s.tick }

func (s *Shard) noteSuspend() { s.suspended = true }

// handleSuspend handles a possible stop of the clock: the time since the last step is unknown.
func (s *Shard) handleSuspend() {
	s.suspended = false
	for _, g := range s.groups {
		switch {
		case g.shared.Err() != nil:
		case g.quiescence.parked: // its core has no lease
			g.noteSuspend(s.now)
		default:
			s.activate(g)
			g.raft.Slept()
			g.noteSuspend(s.now)
		}
	}
}

// suspendDetector detects that the host was suspended, which invalidates leases. The monotonic clock stops during a
// suspend and the wall clock does not, so their difference grows.
type suspendDetector struct {
	ahead time.Duration // wall clock minus monotonic clock
}

// suspendMin exceeds the error from reading the two clocks one after the other. A wall clock that is set forward looks
// like a suspend, which is harmless.
const suspendMin = time.Millisecond

// suspended reports whether the monotonic clock has stopped since the last call. Both times count from the same moment.
func (w *suspendDetector) suspended(monotonic, wall time.Duration) bool {
	was := w.ahead
	w.ahead = wall - monotonic
	return w.ahead > was+suspendMin
}
