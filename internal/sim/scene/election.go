package scene

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes with elections that must succeed although something slows them down.

// demandElectionDespiteStale checks that the others elect a leader when theirs is down, although each of them keeps
// receiving messages from earlier terms. Such a message is no sign of a live leader, so it must not reset the election
// timer.
func demandElectionDespiteStale(w *cluster.World) {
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
	w.Logf("messages of earlier terms arrive again and again")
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

// slowTimeouts and slowerTimeouts bound, in election timeouts, the time until clients are served with slow disks. An
// election takes two writes, a command takes two more, and a follower's promise not to vote lasts two timeouts. If a
// write takes longer than the shortest timeout, not every election succeeds: a randomized timeout must be long enough
// for the others' votes to arrive.
const (
	slowTimeouts   = 12
	slowerTimeouts = 100
)

// demandSlowDisks checks that an election succeeds when a disk write takes almost the shortest election timeout. A
// candidate requests votes only once its own vote is durable, so its timer must restart at that moment.
func demandSlowDisks(w *cluster.World) { electWithSlowDisks(w, 18, slowTimeouts) }

// demandSlowerDisks checks the same when a write takes longer than the shortest election timeout. A new leader resends
// its first entry until the followers have saved it. They must respond to each retransmission, or every leader loses
// contact with its quorum and steps down.
func demandSlowerDisks(w *cluster.World) { electWithSlowDisks(w, 24, slowerTimeouts) }

// electWithSlowDisks stops the leader, and checks that the others elect a new one that serves clients. On each of their
// disks, a write and sync take the given twentieths of the shortest election timeout.
func electWithSlowDisks(w *cluster.World, twentieths, timeouts time.Duration) {
	old := fault.OutlastLate(w)
	if old == nil {
		return
	}
	rest := votersBut(w, old)
	writeAndSync := time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick * twentieths / 20
	for _, m := range rest {
		m.SetRate(1000)
		m.Disk.Takes = writeAndSync / 2 // the write and the sync each take this long
	}
	w.Logf("n%d is down, and each write to a disk takes %v", old.ID, rest[0].Disk.Takes)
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
	// longestDrift is the minimum clock drift for demandLongest, in thousandths.
	longestDrift = 400
	// longestTimeouts bounds, in election timeouts, the time until that member leads: its slow clock stretches its
	// timeout by up to 5/3, it needs two round trips, and promises not to vote last two timeouts.
	longestTimeouts = 20
)

// demandLongest checks that the only member whose log can win an election is elected, although the others time out
// sooner.
//
// The others' messages reach the member late, its clock is slow and theirs are fast. So each of its campaigns takes
// longer than their election timeouts. If a server that cannot win raised the term meanwhile, no campaign would ever
// succeed. Pre-votes that are as strict as votes prevent that. The links stay slow permanently, so waiting does not
// help.
//
// No simpler scenario shows this. A server that cannot win does not get past the pre-vote, so a vote is rarely rejected
// because of a short log. And another server's pre-votes can hinder the one that can win only if its campaign outlasts
// their election timeout.
func demandLongest(w *cluster.World) {
	leader, voters := w.Leader(), check.Voters(w)
	if w.Knobs.Drift < longestDrift || len(voters)%2 == 0 {
		return
	}
	w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a delayed pre-vote grant may still elect another leader
	ahead, lag := []*cluster.Member{leader}, []*cluster.Member(nil)
	for _, i := range w.Rand.Perm(len(voters)) {
		switch m := voters[i]; {
		case m == leader:
		case len(ahead) <= len(voters)/2:
			ahead = append(ahead, m)
		default:
			lag = append(lag, m)
		}
	}
	if !leaveBehind(w, leader, ahead, lag) {
		return
	}
	longest := ahead[w.Rand.IntN(len(ahead))]
	for _, m := range ahead {
		if m != longest {
			m.Die(cluster.Death{})
		}
	}
	// In shortest election timeouts: the others wait for at most 2/1.4 = 1.43 by their fast clocks, and longest
	// waits for at least 1/0.6 = 1.67 by its slow one. A delay of 1.45 is too long for them, and short enough for
	// it.
	delay := time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick * 29 / 20
	longest.SetRate(1000 - w.Knobs.Drift)
	w.Network.Heal()
	for _, m := range lag {
		m.SetRate(1000 + w.Knobs.Drift)
		fault.Slow(w.Network.Link(m.ID, longest.ID), delay, fault.Never64)
	}
	w.Logf("only n%d can be elected; it reaches n%v at once, and their messages take %v", longest.ID, lag, delay)
	served := serveClients(w, []*cluster.Member{longest}, longestTimeouts*w.Knobs.ElectionTimeout())
	if w.Failure == nil && !served {
		w.Fail("Liveness", "only n%d can be elected, its incoming messages are slow, and it serves no clients: %v; %v",
			longest.ID, longest, lag)
	}
	w.ReachIf(record.LeadsLongest, w.Failure == nil)
	w.Network.Heal()
	for _, m := range ahead {
		m.Restart()
	}
	awaitLeader(w)
}

// leaveBehind makes the members in ahead commit an entry that those in lag do not receive. It reports false if the
// leader changed.
func leaveBehind(w *cluster.World, leader *cluster.Member, ahead, lag []*cluster.Member) bool {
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
	replicated := func() bool {
		last := leader.Disk.Durable.Last()
		for _, m := range ahead {
			if m.Disk.Durable.Last() != last {
				return false
			}
		}
		return served
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), replicated)
	over = true
	return w.Failure == nil && replicated() && w.Leader() == leader
}
