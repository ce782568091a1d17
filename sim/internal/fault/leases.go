package fault

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Attacks on leases. If a rule of leases is broken, that shows only while a leader of before counts on its lease,
// and others lead and have committed something. This lasts for a part of a promise's time, with clocks that are as
// bad as they may be, so chance alone seldom finds it. While an attack goes on, the network is quick and loses
// nothing by itself, and the deposed leader is asked for reads at the very moment at which the others commit.
//
// This file has the attacks that only cut links and change the speed of clocks. Two kinds have files of their own:
// attacks with clocks that jump (leasejump.go), and attacks in a joint configuration (leasejoint.go).

// leaseAttack is a process's part in these attacks.
type leaseAttack struct {
	mayJump    time.Duration   // from then on its clock may jump once, as far as leases bear; zero: it may not
	askedIn    raft.Term       // the last term of the others in which it was asked for reads under its lease
	follower   *cluster.Member // that is cut off with it; may be nil
	oversleeps bool            // its machine is to wake up when others have committed something
	unheardBy  *cluster.Member // that hears of its election only when others have committed something; may be nil
	jointAt    raft.Index      // of its last joint configuration
	replaces   bool            // it is to be attacked in the next joint configuration
}

var leaseAttacks = cluster.NewProcessNote[leaseAttack]()

// LeaseAttacks has leaders attacked for their leases now and then.
func LeaseAttacks(w *cluster.World) {
	if w.Knobs.Leases.Promise == 0 || !w.Knobs.Drawn.Has(plan.FaultUsurp) {
		return
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfLeaseAttacks, uint64(d.Number), 0), func() {
		w.After(loop.Between(w.Rand, 0, 3*attackLasts(w)/2), func() {
			if w.Chaos {
				if w.Knobs.Faults.Has(plan.FaultUsurp) && !w.LeavesOut(d) {
					attackLease(w, d)
				}
				LeaseAttacks(w)
			}
		})
	})
}

// attackLasts is long enough for promises to end, and for an election.
func attackLasts(w *cluster.World) time.Duration {
	longest, _ := w.Knobs.PromiseLasts()
	return longest + w.Knobs.ElectionTimeout()
}

// attackLease attacks the leader, if it may have a lease, in one of several ways.
func attackLease(w *cluster.World, d plan.Decision) {
	m := w.Leader()
	if m == nil || m.Paused() || m.Asleep || m.Promise == 0 || w.Now < w.Network.QuickUntil {
		return
	}
	if len(m.Group.Status().Configuration.Voters()) < 3 {
		return
	}
	if w.Chance(700) {
		Nemeses.Of(w).undisturbedUntil = w.Now + 2*attackLasts(w)
	}
	w.Reach(record.LeaseAttacked)
	beginAttack(w, d, m)
	w.Tell("n%d is besieged for its lease", m.ID)
	w.Network.Mend()
	if w.Chance(500) && replaceVoter(w, m) {
		return
	}
	how := w.Rand.IntN(5)
	if somePromiseLess(w, m) && w.Chance(500) {
		how = 2
	}
	if w.Knobs.Drawn.Has(plan.FaultJump) && w.Chance(500) {
		how = 5
	}
	switch how {
	case 0:
		oversleep(w, m)
	case 1:
		attackHandover(w, m)
	case 2:
		outlastSome(w, m)
	case 5:
		if !w.Chance(600) || !attackUnheard(w, m) {
			outjump(w, m)
		}
	default:
		isolate(w, m)
	}
}

func beginAttack(w *cluster.World, d plan.Decision, m *cluster.Member) {
	tellStrike(w, d, plan.FaultUsurp, m)
	w.Report.Usurpations++
	w.Strikes(plan.FaultUsurp, m)
}

// somePromiseLess reports whether some voters promise less than the leader m counts on.
func somePromiseLess(w *cluster.World, m *cluster.Member) (less bool) {
	cfg := m.Group.Status().Configuration
	for _, o := range w.Members {
		less = less || o.Up && cfg.IsVoter(o.ID) && o.Promise < m.Promise
	}
	return less
}

// setClocks makes a leader's clock as slow as it may be, and the others' as fast. Or, unless they are to be fast,
// the others are slow, too, and jump as far as they may once the leader is cut off.
func setClocks(w *cluster.World, m *cluster.Member, fast bool) (jump bool) {
	jump = w.Chance(300) && !fast
	if !jump {
		slowAmongFast(w, m)
		return false
	}
	for _, o := range w.Members {
		if o.Up && !o.Asleep {
			o.SetRate(1000 - w.Knobs.Drift)
		}
	}
	return true
}

// whileLeading does f after a delay, if m still leads then.
func whileLeading(m *cluster.Member, delay time.Duration, f func()) {
	later(m, delay, func() {
		if m.Group.Status().Role == raft.Leader {
			f()
		}
	})
}

// cutOff keeps a leader and the others apart, and tells the others that its process has ended: they vote as soon
// as they may.
func cutOff(w *cluster.World, m *cluster.Member) {
	w.Network.LeaveAlone(m)
	notifyEnded(w, m)
	w.Network.QuickUntil = w.Now + attackLasts(w)
	mendAfter(w, attackLasts(w))
}

func notifyEnded(w *cluster.World, m *cluster.Member) {
	for _, o := range w.Members {
		if o != m {
			w.After(loop.Between(w.Rand, 0, 20*time.Millisecond), func() { w.Network.Rumour(o, m.ID) })
		}
	}
}

// isolate cuts a leader off after its clock and those of the others have gone wrong for a while. What it was told
// before may come late. Sometimes the others start again first, and have forgotten all that is not on their disks.
func isolate(w *cluster.World, m *cluster.Member) {
	jumps, late := setClocks(w, m, false), time.Duration(0)
	lead := loop.Between(w.Rand, 0, 3*w.Knobs.Heartbeat())
	if jumps {
		lead += goSlowlyBut(w, m)
	}
	if w.Chance(400) { // responses of an earlier round come when the next round has started
		round := w.Knobs.Heartbeat() * 1000 / time.Duration(1000-w.Knobs.Drift) // by the leader's clock, which is slow
		late = loop.Pick(w.Rand, loop.Between(w.Rand, 0, 3*w.Knobs.Heartbeat()), round,
			round+loop.Between(w.Rand, 0, round))
		for _, o := range w.Members {
			Slow(w.Network.Link(o.ID, m.ID), late, w.Now+lead+attackLasts(w))
		}
		lead += late
	}
	restarts := loop.Pick(w.Rand, 0, 0, 700)
	w.Network.QuickUntil = w.Now + lead
	whileLeading(m, lead, func() {
		mute(w.Network, m)
		whileLeading(m, late, func() { cutOff(w, m) })
		notifyEnded(w, m)
		for _, o := range w.Members {
			switch {
			case o == m || !o.Up:
			case jumps:
				jumpAsFarAsMay(o)
			case w.Chance(restarts):
				o.Die(cluster.Death{})
				w.After(loop.Between(w.Rand, 0, 50*time.Millisecond), o.Restart)
			}
		}
	})
}

// oversleep suspends a leader's machine until the others have committed something without it. In half of the cases
// what was in flight to the leader reaches it first.
func oversleep(w *cluster.World, m *cluster.Member) {
	setClocks(w, m, false)
	delay := loop.Between(w.Rand, 0, 2*w.Knobs.Heartbeat())
	w.Network.QuickUntil = w.Now + delay
	whileLeading(m, delay, func() {
		pause(w, m, 2*attackLasts(w), 1000)
		leaseAttacks.Of(m).oversleeps = true
		if w.Chance(500) {
			cutOff(w, m)
			return
		}
		mute(w.Network, m)
		w.After(20*time.Millisecond, func() {
			if w.Chaos {
				cutOff(w, m)
			}
		})
	})
}

// attackHandover asks a leader to transfer leadership while nothing is written. The other member hears of it when the
// leader has given up.
func attackHandover(w *cluster.World, m *cluster.Member) {
	setClocks(w, m, false)
	calm, wait := 10*cluster.LatencyAttack, patience(m)
	client.ClientsOf(w).KeepQuiet(w.Now + calm + wait + wait/4)
	w.Network.QuickUntil = w.Now + calm + wait
	whileLeading(m, calm, func() { handOverLate(w, m, true) })
}

// outlastSome keeps some voters from hearing a leader until their promises have ended: voters that have promised
// as much as the leader counts on. Then nobody hears the leader any more, and the rest may vote as soon as they
// may. Voters that have promised less are among the rest.
func outlastSome(w *cluster.World, m *cluster.Member) {
	jumps := setClocks(w, m, somePromiseLess(w, m))
	cfg := m.Group.Status().Configuration
	away := (len(cfg.Voters()) - 1) / 2
	var others []*cluster.Member // those that have promised less come last
	for _, i := range w.Rand.Perm(len(w.Members)) {
		o := w.Members[i]
		if o == m || !o.Up || !cfg.IsVoter(o.ID) {
			continue
		}
		if o.Promise < m.Promise {
			others = append(others, o)
		} else {
			others = append([]*cluster.Member{o}, others...)
		}
	}
	for _, o := range others[:min(away, len(others))] {
		cutBoth(w.Network, m.ID, o.ID, true)
	}
	over := w.Knobs.Leases.Promise*1000/time.Duration(1000-w.Knobs.Drift) + loop.Between(w.Rand, 0, w.Knobs.Heartbeat())
	if jumps {
		over = max(over, goSlowlyBut(w, m))
	}
	w.Network.QuickUntil = w.Now + over
	if w.Chance(700) { // then the voters that were kept away lack little when they are to commit something
		client.ClientsOf(w).KeepQuiet(w.Now + over)
	}
	mendAfter(w, over+attackLasts(w))
	w.ReachIf(record.PromisesLess, somePromiseLess(w, m))
	cuts := w.Network.Cuts
	whileLeading(m, over, func() {
		if w.Network.Cuts == cuts {
			cutOff(w, m)
		}
	})
}

// CommittedWithout records that a leader has committed something in a term. A member that led before, and does
// not know of that term, responds wrongly if it is asked now. So it is.
func CommittedWithout(by *cluster.Member, term raft.Term) {
	w := by.W
	for _, m := range w.Members {
		attack := leaseAttacks.Of(m)
		if m == by || !m.Up || check.Progresses.Of(m).LedFrom == 0 || attack.askedIn >= term {
			continue
		}
		if !w.Chaos || m.Group == nil || m.Group.Status().Term >= term {
			continue
		}
		attack.askedIn = term
		askDeposed(m)
	}
}

// askDeposed asks a leader of before for reads under its lease, now and until its lease has ended. If its machine
// is to wake up when others have committed something, it wakes up now.
func askDeposed(m *cluster.Member) {
	w, c, attack := m.W, client.ClientsOf(m.W), leaseAttacks.Of(m)
	run := Nemeses.Of(w)
	run.undisturbedUntil = min(run.undisturbedUntil, w.Now+cluster.LatencyAttack)
	w.Apart(func() {
		if attack.oversleeps && m.Asleep {
			attack.oversleeps = false
			w.Reach(record.Oversleeps)
			m.Tell("is to wake up: others have committed")
			m.Resume()
		}
	})
	c.Extra(func() {
		w.ReachIf(record.LeaseOutlived, w.Knobs.Leases.Promise > 0)
		if attack.unheardBy != nil {
			askUnheard(c, m)
		}
		if len(check.CheckerOf(w).Jumps) > 0 {
			askAfterJump(c, m)
		}
		incarnation := m.Incarnation
		for i := range 4 {
			w.After(time.Duration(i*i)*loop.Between(w.Rand, 0, 5*time.Millisecond), func() {
				if m.Up && m.Incarnation == incarnation && !c.Stopped && w.Knobs.Leases.Promise > 0 {
					c.Ask(m, check.Ask{Level: plan.Lease})
				}
			})
		}
	})
}
