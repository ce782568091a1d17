package fault

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// harmClock changes the speed of a member's clock, within what the others are told of it.
func harmClock(w *cluster.World, m *cluster.Member) {
	if m.Up && !m.Asleep {
		w.Strikes(plan.FaultClock, m)
		m.SetRate(w.DrawRate())
		m.Tell("has a clock that goes at %d of 1000", m.Rate)
	}
}

// Clocks that jump. They jump forward: the clock that a host is given never falls. Balsa says two things of
// clocks. Those of two members differ in speed by no more than the leases are told (balsa.Config.ClockDrift). If
// they differ by more, reads at the level Lease, and nothing else, may miss what was applied before.
//
// A jump is within that bound if a clock could have come as far by going as fast as it may, for as long as a
// promise lasts. So the clock goes as slow as it may for as long before the jump, and for as long after it. Then
// all reads are as fresh as ever.
//
// Any other jump lets the promises that its member has given end too early. A lease that rests on them lasts as
// long as promises do, at most. So a lease read that starts within that time must reflect only what was committed
// before the jump (see Checker.LeaseFloor), and everything else is demanded as ever. A leader's own jump ends no
// promise: it gives none while it leads, and those that it gave before were to leaders that hold no lease any
// more. It makes the leader's leases shorter, and how old a response may be is measured by the member's own clock.

// harmJump makes a clock jump: within the bound, or beyond it. Or the clocks of all but the leader jump beyond it.
func harmJump(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultJump, m)
	switch w.Rand.IntN(4) {
	case 0:
		jumpWithin(m)
	case 1:
		timeout := w.Knobs.ElectionTimeout()
		jump(m, loop.Between(w.Rand, time.Millisecond, loop.Pick(w.Rand, timeout, 2*timeout, 10*time.Minute)))
	default:
		jumpAround(w, m)
	}
}

// jumpWithin makes the clock jump in a while, as far as leases bear.
func jumpWithin(m *cluster.Member) {
	if span := goSlowly(m, 0); span > 0 {
		later(m, span, func() {
			if !m.Asleep {
				jumpAsFarAsMay(m)
			}
		})
	}
}

// goSlowly makes the clock go as slow as it may, and returns the time after which it may jump once. The clock
// keeps this speed for long enough that it may jump then, or up to more later. If its speed cannot be changed,
// goSlowly returns zero.
func goSlowly(m *cluster.Member, more time.Duration) (span time.Duration) {
	w := m.W
	span, _ = w.Knobs.PromiseLasts()
	if !m.Up || m.Asleep || span == 0 || w.Now < m.RateHeld {
		return 0
	}
	m.SetRate(1000 - w.Knobs.Drift)
	m.RateHeld = w.Now + 2*span + more + 1
	leaseAttacks.Of(m).mayJump = w.Now + span
	m.Tell("has a clock that goes at %d of 1000, and may jump", m.Rate)
	return span
}

// goSlowlyBut makes all clocks but one go as slow as they may, and returns the time after which they may jump.
func goSlowlyBut(w *cluster.World, but *cluster.Member) (span time.Duration) {
	for _, o := range w.Members {
		if o != but {
			span = max(span, goSlowly(o, 8*w.Knobs.Heartbeat()))
		}
	}
	return span
}

// jumpAsFarAsMay makes the clock jump as far as leases bear, if it has gone slowly for long enough, and will go on
// so for as long.
//
// A promise that was given just before the jump must not end sooner than by a clock that goes as fast as it may.
// Let clocks differ from the true time by a part d, and let P be the promise's time. A fast clock shows P after
// P/(1+d). After a jump by J the slow clock still has to show P-J, and needs (P-J)/(1-d) for that. This is enough
// if J is at most P*2d/(1+d). The code takes for P what a slow clock shows in the shortest time in which the
// shortest promise can end, which is less.
func jumpAsFarAsMay(m *cluster.Member) {
	w, attack := m.W, leaseAttacks.Of(m)
	longest, shortest := w.Knobs.PromiseLasts()
	if attack.mayJump == 0 || w.Now < attack.mayJump || w.Now+longest > m.RateHeld || m.Asleep {
		return
	}
	attack.mayJump = 0
	drift := time.Duration(w.Knobs.Drift)
	promise := shortest * (1000 - drift) / 1000
	w.Reach(record.JumpsWithin)
	JumpBy(m, promise*2*drift/(1000+drift))
}

// jump makes the clock jump farther than leases bear.
func jump(m *cluster.Member, by time.Duration) {
	if !m.Up || m.Asleep {
		return
	}
	if checker := check.CheckerOf(m.W); m.Group.Status().Role != raft.Leader {
		checker.Jumps = append(checker.Jumps, m.W.Now)
	}
	JumpBy(m, by)
	if m.W.Chance(300) {
		m.Host.Slept() // a host whose other clock has not jumped believes that it was suspended
	}
	m.Wake()
}

// JumpBy makes the clock jump.
func JumpBy(m *cluster.Member, by time.Duration) {
	m.Tell("has a clock that jumps by %v", by)
	m.Clocks = append(m.Clocks, cluster.ClockSegment{At: m.W.Now, Shown: m.Clock() + by, Rate: m.Rate})
}

// jumpAround cuts the leader off, and makes the clocks of the others jump, so that they can elect another leader
// while the first one holds a lease. Some of the others have just started: without the jump they would wait until
// the promises that they gave before their start have ended.
func jumpAround(w *cluster.World, m *cluster.Member) {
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
	askBoth(w, m, long)
}
