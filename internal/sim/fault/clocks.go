package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// injectClockDrift changes a member's clock rate, within the configured drift bound.
func injectClockDrift(w *cluster.World, m *cluster.Member) {
	if m.Up && !m.IsSuspended {
		w.Strikes(plan.FaultClock, m)
		m.SetRate(w.DrawRate())
		m.Logf("has a clock that goes at %d of 1000", m.Rate)
	}
}

// Clock jumps are always forward: the clock that a host is given is monotonic. Balsa assumes that the clock rates of
// two members differ by no more than balsa.Config.ClockDrift. If they differ by more, lease reads may be stale, but
// nothing else may break.
//
// A jump is within that bound if a clock at the maximum rate could have gained as much over one promise duration. So
// the clock runs at the minimum rate for that long both before and after the jump. All reads must then stay fresh.
//
// Any other jump makes its member's promises expire early. A lease that relies on them lasts at most one promise
// duration. So a lease read that starts within that time need only reflect what was committed before the jump (see
// Checker.LeaseFloor); all other checks still apply. A jump of the leader's own clock ends no promise: it gives none
// while it leads, and its earlier ones were to leaders whose leases have expired. The jump only shortens its leases,
// and staleness is measured by the member's own clock.

// injectClockJump jumps one clock within or beyond the drift bound, or all clocks except the leader's beyond it.
func injectClockJump(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultJump, m)
	switch w.Rand.IntN(4) {
	case 0:
		jumpWithin(m)
	case 1:
		timeout := w.Knobs.ElectionTimeout()
		jump(m, loop.Between(w.Rand, time.Millisecond, loop.Pick(w.Rand, timeout, 2*timeout, 10*time.Minute)))
	default:
		jumpFollowers(w, m)
	}
}

// jumpWithin schedules the largest clock jump that leases tolerate.
func jumpWithin(m *cluster.Member) {
	if span := slowClock(m, 0); span > 0 {
		later(m, span, func() {
			if !m.IsSuspended {
				jumpToBound(m)
			}
		})
	}
}

// slowClock sets the clock to the minimum rate, and returns the delay after which it may jump once. The rate is pinned
// for long enough that the jump may come up to slack later. It returns zero if the rate cannot be changed.
func slowClock(m *cluster.Member, slack time.Duration) (span time.Duration) {
	w := m.W
	span, _ = w.Knobs.PromiseLasts()
	if !m.Up || m.IsSuspended || span == 0 || w.Now < m.RateHeld {
		return 0
	}
	m.SetRate(1000 - w.Knobs.Drift)
	m.RateHeld = w.Now + 2*span + slack + 1
	leaseAttacks.Of(m).mayJump = w.Now + span
	m.Logf("has a clock that goes at %d of 1000, and may jump", m.Rate)
	return span
}

// slowClocksExcept calls slowClock for all members but one, and returns the delay after which their clocks may jump.
func slowClocksExcept(w *cluster.World, except *cluster.Member) (span time.Duration) {
	for _, o := range w.Members {
		if o != except {
			span = max(span, slowClock(o, 8*w.Knobs.Heartbeat()))
		}
	}
	return span
}

// jumpToBound makes the largest clock jump that leases tolerate, if the clock has run slowly for long enough and will
// do so for as long again.
//
// A promise given just before the jump must not expire sooner than on a clock at the maximum rate. Let d be the drift
// bound, and P the promise duration. A fast clock reaches P after P/(1+d). After a jump by J, the slow clock has P-J to
// go, which takes (P-J)/(1-d). That is long enough if J is at most P*2d/(1+d). The code uses a smaller P: how far a
// slow clock advances in the shortest time in which the shortest promise can expire.
func jumpToBound(m *cluster.Member) {
	w, attack := m.W, leaseAttacks.Of(m)
	longest, shortest := w.Knobs.PromiseLasts()
	if attack.mayJump == 0 || w.Now < attack.mayJump || w.Now+longest > m.RateHeld || m.IsSuspended {
		return
	}
	attack.mayJump = 0
	drift := time.Duration(w.Knobs.Drift)
	promise := shortest * (1000 - drift) / 1000
	w.Reach(record.JumpsWithin)
	JumpBy(m, promise*2*drift/(1000+drift))
}

// jump makes the clock jump further than leases tolerate.
func jump(m *cluster.Member, by time.Duration) {
	if !m.Up || m.IsSuspended {
		return
	}
	if checker := check.CheckerOf(m.W); m.Group.Status().Role != raft.Leader {
		checker.Jumps = append(checker.Jumps, m.W.Now)
	}
	JumpBy(m, by)
	if m.W.Chance(300) {
		m.Host.Slept() // a host whose other clock did not jump concludes that it was suspended
	}
	m.Wake()
}

// JumpBy makes the clock jump.
func JumpBy(m *cluster.Member, by time.Duration) {
	m.Logf("has a clock that jumps by %v", by)
	m.Jump(by)
}

// jumpFollowers isolates the leader and jumps the other members' clocks, so that they can elect a new leader while the
// old one holds a lease. Some of them have just restarted: without the jump, they would wait for their earlier promises
// to expire.
func jumpFollowers(w *cluster.World, m *cluster.Member) {
	if leader := w.Leader(); leader != nil {
		m = leader
	}
	w.Network.LeaveAlone(m)
	long, restarts := w.Knobs.ElectionTimeout()/2, loop.Pick(w.Rand, 300, 1000)
	mendAfter(w, 2*long)
	for _, o := range w.Members {
		if o == m || !o.Up {
			continue
		}
		if w.Chance(restarts) {
			o.Die(cluster.Death{})
			w.After(loop.Between(w.Rand, 0, 50*time.Millisecond), o.Restart)
		}
		w.After(loop.Between(w.Rand, 50*time.Millisecond, 250*time.Millisecond), func() {
			if w.Chaos {
				jump(o, 8*long)
			}
		})
	}
	probeStaleLeader(w, m, long)
}
