package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// attackWithJump partitions a leader, possibly with one follower, and jumps the other members' clocks so far that they
// may vote immediately. The leader's lease reads may then be stale, but no others: neither linearizable reads, nor
// reads whose freshness derives from a lease read.
func attackWithJump(w *cluster.World, m *cluster.Member) {
	side, attack := map[raft.NodeID]bool{m.ID: true}, leaseAttacks.Of(m)
	if attack.follower = spareFollower(w, m); attack.follower != nil {
		side[attack.follower.ID] = true
	}
	delay := loop.Between(w.Rand, 0, 2*w.Knobs.Heartbeat())
	w.Network.QuickUntil = w.Now + delay
	whileLeading(m, delay, func() {
		w.Network.CutBetween(side)
		w.Network.QuickUntil = w.Now + attackDuration(w)
		mendAfter(w, attackDuration(w))
		jumpBeyond(w, m, side)
	})
}

// spareFollower returns a follower of m, voter or learner, such that the others are a quorum without both; or nil.
func spareFollower(w *cluster.World, m *cluster.Member) *cluster.Member {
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

// jumpBeyond jumps the clocks of all members outside m's side further than leases tolerate, and reports m to them as
// unreachable. They all campaign, at once or one after another. In the second case the last one gets the votes of the
// earlier ones, and wins immediately.
func jumpBeyond(w *cluster.World, m *cluster.Member, side map[raft.NodeID]bool) {
	interval, next := loop.Pick(w.Rand, 0, 4*cluster.LatencyAttack, 4*cluster.LatencyAttack), time.Duration(0)
	for _, i := range w.Rand.Perm(len(w.Members)) {
		o := w.Members[i]
		if side[o.ID] || !o.Up {
			continue
		}
		next += interval
		w.After(next+loop.Between(w.Rand, 0, 20*time.Millisecond), func() {
			if w.Chaos && w.Knobs.Faults.Has(plan.FaultJump) {
				jump(o, 2*attackDuration(w))
				w.Network.Rumour(o, m.ID)
			}
		})
	}
}

// readAfterJump sends a deposed leader, and the follower partitioned with it, a mix of lease reads and reads that must
// be fresh despite clock jumps.
func readAfterJump(c *client.Clients, m *cluster.Member) {
	follower := leaseAttacks.Of(m).follower
	for i := range 3 {
		delay := time.Duration(i) * 10 * time.Millisecond
		c.AskLater(m, delay, check.Ask{Level: plan.Linearizable})
		c.AskLater(m, delay+5*time.Millisecond, check.Ask{Level: plan.Lease})
		c.AskLater(m, delay+12*time.Millisecond, check.Ask{Level: plan.AtMostOld, Age: 10 * time.Millisecond})
		if follower != nil {
			// The follower sends one request for both reads, which must use the level that a lease cannot serve.
			c.AskLater(follower, delay, check.Ask{Level: plan.Linearizable})
			c.AskLater(follower, delay, check.Ask{Level: plan.Lease})
		}
	}
}

// attackMissedElection lets a member learn of an election only after the next one is over. It returns false if there
// are no suitable members.
//
// Leader m transfers leadership to next, while member o is partitioned and still waits for m's response to a read. Then
// the other members' clocks jump, and they depose next, which relies on its lease. Now o learns of next's election, and
// sends its read to next. Neither of them knows what was committed since.
func attackMissedElection(w *cluster.World, m *cluster.Member) bool {
	next, o := twoFollowers(w, m)
	if o == nil {
		return false
	}
	next.SetRate(1000 - w.Knobs.Drift)
	o.SetRate(1000 - w.Knobs.Drift)
	cutAll(w.Network, o)
	mendAfter(w, 2*attackDuration(w))
	until := w.Now + attackDuration(w)
	w.Network.QuickUntil, transferFaults.Of(w).promptUntil = until, until
	operator.Transfer(m, next.ID)
	cuts := w.Network.Cuts
	var poll func()
	poll = func() {
		if !w.Chaos || w.Network.Cuts != cuts || !next.Up || !o.Up || w.Now >= until {
			return
		}
		ledFrom := check.Progresses.Of(next).LedFrom
		if next.Group.Status().Role == raft.Leader && ledFrom > 0 && next.Commit >= ledFrom {
			w.After(loop.Between(w.Rand, 0, w.Knobs.Heartbeat()), func() { deposeSecondLeader(w, next, o, cuts) })
		} else {
			w.After(cluster.LatencyAttack, poll)
		}
	}
	w.After(cluster.LatencyAttack, poll)
	return true
}

// twoFollowers returns two followers of m without which the others are still a quorum, or two nils. The first is a
// voter.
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
	cutOutbound(n, m)
	cutInbound(n, m)
}

// deposeSecondLeader jumps the clocks of all other members, so that they elect a third leader. The second leader, next,
// and o, which does not know of it, are isolated until the third has committed an entry.
func deposeSecondLeader(w *cluster.World, next, o *cluster.Member, cuts int) {
	if !w.Chaos || w.Network.Cuts != cuts || !next.Up || !o.Up || next.Group.Status().Role != raft.Leader {
		return
	}
	side := map[raft.NodeID]bool{next.ID: true, o.ID: true}
	w.Network.CutBetween(side)
	cutAll(w.Network, o) // from next, too, for now
	w.Network.QuickUntil = w.Now + attackDuration(w)
	mendAfter(w, attackDuration(w))
	leaseAttacks.Of(next).unaware = o
	jumpBeyond(w, next, side)
}

// readFromUnaware sends linearizable reads, which a lease must not serve, to the member that missed m's election, and
// then reconnects it to m.
func readFromUnaware(c *client.Clients, m *cluster.Member) {
	w, attack := c.W, leaseAttacks.Of(m)
	o := attack.unaware
	attack.unaware = nil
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
