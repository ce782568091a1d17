package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Attacks on leases. A lease bug shows only while a deposed leader relies on its lease after a new leader has committed
// an entry. That window is a fraction of the promise duration, and needs worst-case clock drift, so random faults
// seldom hit it. During an attack the network is fast and drops nothing at random, and the deposed leader receives
// reads at the very moment when the others commit.
//
// This file has the attacks that only cut links and change clock rates. Attacks with clock jumps are in leasejump.go,
// and those in a joint configuration in leasejoint.go.

// leaseAttack is a process's state in these attacks.
type leaseAttack struct {
	mayJump        time.Duration   // from then on its clock may jump once, within the drift bound; zero if not
	probedTerm     raft.Term       // the last new leader's term in which it was sent lease reads
	follower       *cluster.Member // the follower partitioned with it; may be nil
	resumeOnCommit bool            // its suspended host resumes when a new leader has committed an entry
	unaware        *cluster.Member // learns of its election only after a newer leader commits; may be nil
	jointAt        raft.Index      // the index of its last joint configuration
	replaces       bool            // it will be attacked in its next joint configuration
}

var leaseAttacks = cluster.NewProcessNote[leaseAttack]()

// LeaseAttacks periodically attacks the leader's lease.
func LeaseAttacks(w *cluster.World) {
	if w.Knobs.Leases.Promise == 0 || !w.Knobs.Drawn.Has(plan.FaultUsurp) {
		return
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfLeaseAttacks, uint64(d.Number), 0), func() {
		w.After(loop.Between(w.Rand, 0, 3*attackDuration(w)/2), func() {
			if w.Chaos {
				if w.Knobs.Faults.Has(plan.FaultUsurp) && !w.LeavesOut(d) {
					attackLease(w, d)
				}
				LeaseAttacks(w)
			}
		})
	})
}

// attackDuration is long enough for promises to expire, and for an election.
func attackDuration(w *cluster.World) time.Duration {
	longest, _ := w.Knobs.PromiseLasts()
	return longest + w.Knobs.ElectionTimeout()
}

// attackLease attacks the leader, if it may have a lease, in one of several ways.
func attackLease(w *cluster.World, d plan.Decision) {
	m := w.Leader()
	if m == nil || m.Paused() || m.IsSuspended || m.Promise == 0 || w.Now < w.Network.QuickUntil {
		return
	}
	if len(m.Group.Status().Configuration.Voters()) < 3 {
		return
	}
	if w.Chance(700) {
		Nemeses.Of(w).undisturbedUntil = w.Now + 2*attackDuration(w)
	}
	w.Reach(record.LeaseAttacked)
	startAttack(w, d, m)
	w.Logf("n%d is besieged for its lease", m.ID)
	w.Network.Heal()
	if w.Chance(500) && replaceVoter(w, m) {
		return
	}
	how := w.Rand.IntN(5)
	if hasShorterPromise(w, m) && w.Chance(500) {
		how = 2
	}
	if w.Knobs.Drawn.Has(plan.FaultJump) && w.Chance(500) {
		how = 5
	}
	switch how {
	case 0:
		suspendLeader(w, m)
	case 1:
		attackTransfer(w, m)
	case 2:
		expireSomePromises(w, m)
	case 5:
		if !w.Chance(600) || !attackMissedElection(w, m) {
			attackWithJump(w, m)
		}
	default:
		isolate(w, m)
	}
}

func startAttack(w *cluster.World, d plan.Decision, m *cluster.Member) {
	logFault(w, d, plan.FaultUsurp, m)
	w.Report.Usurpations++
	w.Strikes(plan.FaultUsurp, m)
}

// hasShorterPromise reports whether some voter's promise duration is shorter than the leader m assumes.
func hasShorterPromise(w *cluster.World, m *cluster.Member) (less bool) {
	cfg := m.Group.Status().Configuration
	for _, o := range w.Members {
		less = less || o.Up && cfg.IsVoter(o.ID) && o.Promise < m.Promise
	}
	return less
}

// setClocks sets a leader's clock to the minimum rate, and the others to the maximum. Unless fast is set, it sometimes
// slows the others too and returns true: they are then to jump to the drift bound once the leader is isolated.
func setClocks(w *cluster.World, m *cluster.Member, fast bool) (jump bool) {
	jump = w.Chance(300) && !fast
	if !jump {
		slowAmongFast(w, m)
		return false
	}
	for _, o := range w.Members {
		if o.Up && !o.IsSuspended {
			o.SetRate(1000 - w.Knobs.Drift)
		}
	}
	return true
}

// whileLeading calls f after a delay, if m is still leader then.
func whileLeading(m *cluster.Member, delay time.Duration, f func()) {
	later(m, delay, func() {
		if m.Group.Status().Role == raft.Leader {
			f()
		}
	})
}

// cutOff isolates a leader, and reports it to the others as unreachable, so that they vote as soon as they may.
func cutOff(w *cluster.World, m *cluster.Member) {
	w.Network.LeaveAlone(m)
	reportUnreachable(w, m)
	w.Network.QuickUntil = w.Now + attackDuration(w)
	mendAfter(w, attackDuration(w))
}

func reportUnreachable(w *cluster.World, m *cluster.Member) {
	for _, o := range w.Members {
		if o != m {
			w.After(loop.Between(w.Rand, 0, 20*time.Millisecond), func() { w.Network.Rumour(o, m.ID) })
		}
	}
}

// isolate partitions a leader after the clocks have drifted for a while. Earlier responses to it may arrive late.
// Sometimes the others restart first, and so lose their volatile state.
func isolate(w *cluster.World, m *cluster.Member) {
	jumps, late := setClocks(w, m, false), time.Duration(0)
	delay := loop.Between(w.Rand, 0, 3*w.Knobs.Heartbeat())
	if jumps {
		delay += slowClocksExcept(w, m)
	}
	if w.Chance(400) { // one round's responses arrive after the next round has started
		round := w.Knobs.Heartbeat() * 1000 / time.Duration(1000-w.Knobs.Drift) // by the leader's clock, which is slow
		late = loop.Pick(w.Rand, loop.Between(w.Rand, 0, 3*w.Knobs.Heartbeat()), round,
			round+loop.Between(w.Rand, 0, round))
		for _, o := range w.Members {
			Slow(w.Network.Link(o.ID, m.ID), late, w.Now+delay+attackDuration(w))
		}
		delay += late
	}
	restarts := loop.Pick(w.Rand, 0, 0, 700)
	w.Network.QuickUntil = w.Now + delay
	whileLeading(m, delay, func() {
		cutOutbound(w.Network, m)
		whileLeading(m, late, func() { cutOff(w, m) })
		reportUnreachable(w, m)
		for _, o := range w.Members {
			switch {
			case o == m || !o.Up:
			case jumps:
				jumpToBound(o)
			case w.Chance(restarts):
				o.Die(cluster.Death{})
				w.After(loop.Between(w.Rand, 0, 50*time.Millisecond), o.Restart)
			}
		}
	})
}

// suspendLeader suspends a leader's host until the others have committed an entry without it. Half of the time,
// messages in flight to the leader reach it first.
func suspendLeader(w *cluster.World, m *cluster.Member) {
	setClocks(w, m, false)
	delay := loop.Between(w.Rand, 0, 2*w.Knobs.Heartbeat())
	w.Network.QuickUntil = w.Now + delay
	whileLeading(m, delay, func() {
		pause(w, m, 2*attackDuration(w), 1000)
		leaseAttacks.Of(m).resumeOnCommit = true
		if w.Chance(500) {
			cutOff(w, m)
			return
		}
		cutOutbound(w.Network, m)
		w.After(20*time.Millisecond, func() {
			if w.Chaos {
				cutOff(w, m)
			}
		})
	})
}

// attackTransfer starts a leadership transfer while there are no writes. The target receives the TimeoutNow only when
// the leader has aborted the transfer.
func attackTransfer(w *cluster.World, m *cluster.Member) {
	setClocks(w, m, false)
	calm, wait := 10*cluster.LatencyAttack, transferTimeout(m)
	client.ClientsOf(w).KeepQuiet(w.Now + calm + wait + wait/4)
	w.Network.QuickUntil = w.Now + calm + wait
	whileLeading(m, calm, func() { transferLate(w, m, true) })
}

// expireSomePromises partitions some voters from a leader until their promises have expired, preferring voters with the
// full promise duration. Then it isolates the leader, and the rest vote as soon as they may. Voters with shorter
// promises are among the rest.
func expireSomePromises(w *cluster.World, m *cluster.Member) {
	jumps := setClocks(w, m, hasShorterPromise(w, m))
	cfg := m.Group.Status().Configuration
	away := (len(cfg.Voters()) - 1) / 2
	var others []*cluster.Member // those with shorter promises come last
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
		over = max(over, slowClocksExcept(w, m))
	}
	w.Network.QuickUntil = w.Now + over
	if w.Chance(700) { // so that the partitioned voters have little to catch up before they can commit
		client.ClientsOf(w).KeepQuiet(w.Now + over)
	}
	mendAfter(w, over+attackDuration(w))
	w.ReachIf(record.PromisesLess, hasShorterPromise(w, m))
	cuts := w.Network.Cuts
	whileLeading(m, over, func() {
		if w.Network.Cuts == cuts {
			cutOff(w, m)
		}
	})
}

// CommittedWithout is called when a leader has committed an entry in a term. It sends reads to any former leader that
// does not know of that term, because a response from it now would be stale.
func CommittedWithout(by *cluster.Member, term raft.Term) {
	w := by.W
	for _, m := range w.Members {
		attack := leaseAttacks.Of(m)
		if m == by || !m.Up || check.Progresses.Of(m).LedFrom == 0 || attack.probedTerm >= term {
			continue
		}
		if !w.Chaos || m.Group == nil || m.Group.Status().Term >= term {
			continue
		}
		attack.probedTerm = term
		readFromDeposed(m)
	}
}

// readFromDeposed sends a deposed leader lease reads, now and shortly after. If its host was suspended until a new
// leader commits, it resumes now.
func readFromDeposed(m *cluster.Member) {
	w, c, attack := m.W, client.ClientsOf(m.W), leaseAttacks.Of(m)
	run := Nemeses.Of(w)
	run.undisturbedUntil = min(run.undisturbedUntil, w.Now+cluster.LatencyAttack)
	w.Apart(func() {
		if attack.resumeOnCommit && m.IsSuspended {
			attack.resumeOnCommit = false
			w.Reach(record.Oversleeps)
			m.Logf("is to wake up: others have committed")
			m.Resume()
		}
	})
	c.Extra(func() {
		w.ReachIf(record.LeaseOutlived, w.Knobs.Leases.Promise > 0)
		if attack.unaware != nil {
			readFromUnaware(c, m)
		}
		if len(check.CheckerOf(w).Jumps) > 0 {
			readAfterJump(c, m)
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
