package scene

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Elections that must succeed although something makes them slow.

// demandOverOutdated checks that the others elect a leader when theirs is gone, although each of them gets
// messages of earlier terms all the time. Such a message is no sign of life, so no timer may restart because of
// it.
func demandOverOutdated(w *cluster.World) {
	old, over, served := fault.OutlastLate(w), false, false
	if old == nil {
		return
	}
	rest := votersBut(w, old)
	every := time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick / 8
	for _, m := range rest {
		var next func()
		next = func() {
			if !over {
				fault.Repeat(w.Network, m)
				w.After(every, next)
			}
		}
		next()
		client.Probe(w, m, false, func() bool { return served || over }, func() { served = true })
	}
	w.Tell("messages of earlier terms arrive again and again")
	old.Die(cluster.Death{})
	served = false
	w.Run(w.Now+fault.OutdatedTimeouts*w.Knobs.ElectionTimeout(), func() bool { return served && w.Leader() != nil })
	over = true
	if w.Failure == nil && !served {
		w.Fail("Liveness", "n%d is down, messages of earlier terms arrive again and again,"+
			" and the others serve no clients: %v; %v", old.ID, rest, w.Network)
	}
	w.ReachIf(record.LeadsOverOutdated, w.Failure == nil)
	old.Restart()
	awaitLeader(w)
}

// votersBut returns all voters but m.
func votersBut(w *cluster.World, m *cluster.Member) (rest []*cluster.Member) {
	for _, o := range check.Voters(w) {
		if o != m {
			rest = append(rest, o)
		}
	}
	return rest
}

// slowTimeouts and slowerTimeouts are within how many election timeouts clients must be served by slow disks. An
// election takes two writes, a command takes two more, and promises last two timeouts. Where a write takes longer
// than the shortest timeout, not each election succeeds: one of the timeouts that are drawn must be long enough
// for the others' votes.
const (
	slowTimeouts   = 12
	slowerTimeouts = 100
)

// demandSlowDisks checks that an election succeeds when a write to a disk takes almost the shortest election
// timeout. A candidate asks for votes only when its own vote is durable, so its timer must restart at that
// moment.
func demandSlowDisks(w *cluster.World) { electWithSlowDisks(w, 18, slowTimeouts) }

// demandSlowerDisks checks the same when a write takes longer than the shortest election timeout. A new leader
// repeats its first entry until the followers have saved it. They must respond to each repetition, or the leader hears
// nobody and resigns, again and again.
func demandSlowerDisks(w *cluster.World) { electWithSlowDisks(w, 24, slowerTimeouts) }

// electWithSlowDisks ends the leader and checks that the others elect another one, and that it serves clients. On
// each of their disks it takes so many twentieths of the shortest election timeout to write and sync.
func electWithSlowDisks(w *cluster.World, twentieths, timeouts time.Duration) {
	old := fault.OutlastLate(w)
	if old == nil {
		return
	}
	rest := votersBut(w, old)
	both := time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick * twentieths / 20
	for _, m := range rest {
		m.SetRate(1000)
		m.Disk.Takes = both / 2 // to write takes so long, and to sync does again
	}
	w.Tell("n%d is down, and each write to a disk takes %v", old.ID, rest[0].Disk.Takes)
	old.Die(cluster.Death{})
	if served := serveClients(w, rest, timeouts*w.Knobs.ElectionTimeout()); w.Failure == nil && !served {
		w.Fail("Liveness", "n%d is down, each write to a disk takes %v, and the others serve no clients: %v",
			old.ID, rest[0].Disk.Takes, rest)
	}
	w.ReachIf(record.LeadsSlowDisks, w.Failure == nil)
	for _, m := range rest {
		m.Disk.Takes = 0
	}
	old.Restart()
	awaitLeader(w)
}

const (
	// longestDrift is how far clocks must differ for demandLongest, in thousandths.
	longestDrift = 400
	// longestTimeouts is within how many election timeouts the one member leads: its own timeout is up to 5/3 of
	// one by its clock, it needs two round trips, and promises last two.
	longestTimeouts = 20
)

// demandLongest checks that a member comes to lead that alone has the log to be elected, although the others are
// more impatient.
//
// The others' messages reach the member late, its clock is slow and theirs are fast. So each of its candidacies
// takes longer than the others wait. If a server that cannot win raised the term meanwhile, no candidacy would
// ever succeed. Pre-votes that are as strict as votes keep it from that. The links stay slow for good, so waiting
// does not help.
//
// Nothing less shows this. A server that cannot win does not get beyond pre-votes, so a vote is seldom rejected
// because of a short log. And another server's pre-votes hinder the one that can win only if its candidacy
// outlasts their patience.
func demandLongest(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	if w.Knobs.Drift < longestDrift || len(voters)%2 == 0 {
		return
	}
	w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a pre-vote that was granted long ago may still elect another leader
	know, lag := []*cluster.Member{leader}, []*cluster.Member(nil)
	for _, i := range w.Rand.Perm(len(voters)) {
		switch m := voters[i]; {
		case m == leader:
		case len(know) <= len(voters)/2:
			know = append(know, m)
		default:
			lag = append(lag, m)
		}
	}
	if !leaveBehind(w, leader, know, lag) {
		return
	}
	longest := know[w.Rand.IntN(len(know))]
	for _, m := range know {
		if m != longest {
			m.Die(cluster.Death{})
		}
	}
	// In shortest election timeouts: the others wait for at most 2/1.4 = 1.43 by their fast clocks, and longest
	// waits for at least 1/0.6 = 1.67 by its slow one. A delay of 1.45 is too long for them, and short enough for
	// it.
	late := time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick * 29 / 20
	longest.SetRate(1000 - w.Knobs.Drift)
	w.Network.Mend()
	for _, m := range lag {
		m.SetRate(1000 + w.Knobs.Drift)
		fault.Slow(w.Network.Link(m.ID, longest.ID), late, fault.Never64)
	}
	w.Tell("n%d alone can be elected, and is heard by n%v at once, and hears them after %v", longest.ID, lag, late)
	served := serveClients(w, []*cluster.Member{longest}, longestTimeouts*w.Knobs.ElectionTimeout())
	if w.Failure == nil && !served {
		w.Fail("Liveness", "n%d alone has the log to be elected, hears the others late, and serves no clients: %v; %v",
			longest.ID, longest, lag)
	}
	w.ReachIf(record.LeadsLongest, w.Failure == nil)
	w.Network.Mend()
	for _, m := range know {
		m.Restart()
	}
	awaitLeader(w)
}

// leaveBehind has the members of know commit an entry that those of lag do not hear of. It reports false if the
// lead changed.
func leaveBehind(w *cluster.World, leader *cluster.Member, know, lag []*cluster.Member) bool {
	cut := make(map[raft.NodeID]bool)
	for _, m := range lag {
		cut[m.ID] = true
	}
	fault.Take(w.Network, fault.Shape{Name: "without those who are to be behind", Whole: func(a, b raft.NodeID) bool {
		return !cut[a] && !cut[b]
	}})
	if w.Failure != nil || w.Leader() != leader {
		return false
	}
	served, over := false, false
	client.Probe(w, leader, false, func() bool { return served || over }, func() { served = true })
	have := func() bool {
		last := leader.Disk.Durable.Last()
		for _, m := range know {
			if m.Disk.Durable.Last() != last {
				return false
			}
		}
		return served
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), have)
	over = true
	return w.Failure == nil && have() && w.Leader() == leader
}
