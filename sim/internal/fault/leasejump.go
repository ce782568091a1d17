package fault

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// outjump cuts a leader off, perhaps with a member that follows it, and has the clocks of the others jump so far
// that they may vote at once. Reads under the leader's lease may then be stale, and no others: no linearizable
// read, and none that rests on how fresh such a read was.
func outjump(w *cluster.World, m *cluster.Member) {
	side, attack := map[raft.NodeID]bool{m.ID: true}, leaseAttacks.Of(m)
	if attack.follower = companion(w, m); attack.follower != nil {
		side[attack.follower.ID] = true
	}
	delay := loop.Between(w.Rand, 0, 2*w.Knobs.Heartbeat())
	w.Network.QuickUntil = w.Now + delay
	whileLeading(m, delay, func() {
		w.Network.CutBetween(side)
		w.Network.QuickUntil = w.Now + attackLasts(w)
		mendAfter(w, attackLasts(w))
		jumpBeyond(w, m, side)
	})
}

// companion is a follower of m, voter or learner, without which the others are still a majority; nil if there is
// none.
func companion(w *cluster.World, m *cluster.Member) *cluster.Member {
	cfg := m.Group.Status().Configuration.Configuration
	for _, i := range w.Rand.Perm(len(w.Members)) {
		o := w.Members[i]
		others := func(id raft.NodeID) bool { return id != m.ID && id != o.ID && w.Member(id).Up }
		if follows(o, m) && cluster.Enough(cfg, others) {
			return o
		}
	}
	return nil
}

func follows(o, m *cluster.Member) bool {
	return o != m && o.Up && !o.Paused() && o.Group.Status().Leader == m.ID
}

// jumpBeyond has the clocks of all members that are not on m's side jump farther than leases bear, and tells these
// members that m's process has ended. Then all of them stand for election: at once, or one after the other. In the
// second case the last of them has the votes of those before it, and wins at once.
func jumpBeyond(w *cluster.World, m *cluster.Member, side map[raft.NodeID]bool) {
	apart, next := loop.Pick(w.Rand, 0, 4*cluster.LatencyAttack, 4*cluster.LatencyAttack), time.Duration(0)
	for _, i := range w.Rand.Perm(len(w.Members)) {
		o := w.Members[i]
		if side[o.ID] || !o.Up {
			continue
		}
		next += apart
		w.After(next+loop.Between(w.Rand, 0, 20*time.Millisecond), func() {
			if w.Chaos && w.Knobs.Faults.Has(plan.FaultJump) {
				jump(o, 2*attackLasts(w))
				w.Network.Rumour(o, m.ID)
			}
		})
	}
}

// askAfterJump asks a deposed leader, and the follower that was cut off with it, for reads at levels that must be
// fresh although clocks have jumped, among reads under the lease.
func askAfterJump(c *client.Clients, m *cluster.Member) {
	follower := leaseAttacks.Of(m).follower
	for i := range 3 {
		delay := time.Duration(i) * 10 * time.Millisecond
		c.AskLater(m, delay, check.Ask{Level: plan.Linearizable})
		c.AskLater(m, delay+5*time.Millisecond, check.Ask{Level: plan.Lease})
		c.AskLater(m, delay+12*time.Millisecond, check.Ask{Level: plan.AtMostOld, Age: 10 * time.Millisecond})
		if follower != nil {
			// The follower asks its leader once for both reads: at the level that no lease may serve.
			c.AskLater(follower, delay, check.Ask{Level: plan.Linearizable})
			c.AskLater(follower, delay, check.Ask{Level: plan.Lease})
		}
	}
}

// attackUnheard lets a member hear of an election only when the next one is over. It reports false if no members
// are there for that.
//
// Leader m transfers leadership to next, and member o hears nothing of it: it still waits for m's response to a read.
// Then the clocks of the others jump, and they depose next, which counts on its lease. Now o hears of next's election,
// and asks next to read. Neither next nor o knows what was committed since.
func attackUnheard(w *cluster.World, m *cluster.Member) bool {
	next, o := twoFollowers(w, m)
	if o == nil {
		return false
	}
	next.SetRate(1000 - w.Knobs.Drift)
	o.SetRate(1000 - w.Knobs.Drift)
	cutAll(w.Network, o)
	mendAfter(w, 2*attackLasts(w))
	until := w.Now + attackLasts(w)
	w.Network.QuickUntil, handovers.Of(w).promptUntil = until, until
	operator.Transfer(m, next.ID)
	cuts := w.Network.Cuts
	var look func()
	look = func() {
		if !w.Chaos || w.Network.Cuts != cuts || !next.Up || !o.Up || w.Now >= until {
			return
		}
		ledFrom := check.Progresses.Of(next).LedFrom
		if next.Group.Status().Role == raft.Leader && ledFrom > 0 && next.Commit >= ledFrom {
			w.After(loop.Between(w.Rand, 0, w.Knobs.Heartbeat()), func() { outjumpUnheard(w, next, o, cuts) })
		} else {
			w.After(cluster.LatencyAttack, look)
		}
	}
	w.After(cluster.LatencyAttack, look)
	return true
}

// twoFollowers returns two followers of m without which the others are still a majority, or nil and nil. The first
// can lead.
func twoFollowers(w *cluster.World, m *cluster.Member) (next, o *cluster.Member) {
	cfg := m.Group.Status().Configuration.Configuration
	for _, i := range w.Rand.Perm(len(w.Members)) {
		for _, j := range w.Rand.Perm(len(w.Members)) {
			next, o = w.Members[i], w.Members[j]
			others := func(id raft.NodeID) bool { return id != next.ID && id != o.ID && w.Member(id).Up }
			if i != j && follows(next, m) && follows(o, m) && cfg.IsVoter(next.ID) && cluster.Enough(cfg, others) {
				return next, o
			}
		}
	}
	return nil, nil
}

// cutAll cuts all links from and to a member.
func cutAll(n *cluster.Network, m *cluster.Member) {
	mute(n, m)
	deafen(n, m)
}

// outjumpUnheard has the clocks of all others jump, so that they elect a third leader. The second leader, next,
// and o, which has not heard of it, hear nobody until the third has committed something.
func outjumpUnheard(w *cluster.World, next, o *cluster.Member, cuts int) {
	if !w.Chaos || w.Network.Cuts != cuts || !next.Up || !o.Up || next.Group.Status().Role != raft.Leader {
		return
	}
	side := map[raft.NodeID]bool{next.ID: true, o.ID: true}
	w.Network.CutBetween(side)
	cutAll(w.Network, o) // from next, too, for now
	w.Network.QuickUntil = w.Now + attackLasts(w)
	mendAfter(w, attackLasts(w))
	leaseAttacks.Of(next).unheardBy = o
	jumpBeyond(w, next, side)
}

// askUnheard asks the member that has not heard of m's election for linearizable reads, which no lease may serve,
// and then lets it hear of the election.
func askUnheard(c *client.Clients, m *cluster.Member) {
	w, attack := c.W, leaseAttacks.Of(m)
	o := attack.unheardBy
	attack.unheardBy = nil
	if !o.Up || o.Group.Status().Leader == 0 || o.Group.Status().Term >= m.Group.Status().Term {
		return
	}
	w.Reach(record.HearsOfTheFirst)
	for range 3 {
		c.Ask(o, check.Ask{Level: plan.Linearizable})
	}
	cuts := w.Network.Cuts
	w.After(loop.Between(w.Rand, 3*time.Millisecond, cluster.LatencyAttack), func() {
		if w.Chaos && w.Network.Cuts == cuts {
			cutBoth(w.Network, m.ID, o.ID, false)
		}
	})
}
