package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Groups that quiesce, in runs that let them.

func sleeps(w *cluster.World) bool { return w.Knobs.Sleep > 0 }

// awaitSleep lets time pass until all members that run are quiescent. It reports whether that comes about.
func awaitSleep(w *cluster.World) bool {
	asleep := func() bool {
		return w.Leader() != nil && !slices.ContainsFunc(check.Cluster(w), func(m *cluster.Member) bool {
			return m.Up && !m.Group.Status().Asleep
		})
	}
	w.Run(w.Now+w.Patience(), asleep)
	if w.Failure == nil && !asleep() {
		w.Fail("Liveness", "nobody calls for %v, and the group does not sleep: %v", w.Patience(), check.Cluster(w))
	}
	return w.Failure == nil
}

// shortest is the shortest election timeout. What takes less has not waited for an election.
func shortest(w *cluster.World) time.Duration {
	return time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick
}

// demandNothing checks that a quiescent group costs no message, and that two hosts send each other one beat at
// each interval of heartbeats at most.
func demandNothing(w *cluster.World) {
	w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a late message wakes them
	for tries := 0; awaitSleep(w); tries++ {
		var messages int
		beats := make(map[[2]raft.NodeID]int)
		members := check.Cluster(w)
		losing(w, func(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
			_, isBeat := m.(raft.Beat)
			switch {
			case isBeat:
				beats[[2]raft.NodeID{p.From, to}]++
			case slices.Contains(members, w.Member(p.From)) && slices.Contains(members, w.Member(to)):
				messages++
			}
			return false
		})
		const intervals = 30
		w.Run(w.Now+intervals*w.Knobs.Heartbeat(), nil)
		letThrough(w)
		most := 0
		for _, n := range beats {
			most = max(most, n)
		}
		switch drifts := 2*intervals + 2; { // clocks may go faster
		case w.Failure != nil:
		case most > drifts:
			w.Fail("Liveness", "a host has sent another one %d beats in %d intervals of heartbeats", most, intervals)
		case messages == 0:
			w.Reach(record.Sleeps)
		case tries < 3: // a request that was repeated has woken them
			continue
		default:
			w.Fail("Liveness", "nobody calls, and the members of a group that sleeps send %d messages: %v",
				messages, check.Cluster(w))
		}
		return
	}
}

// demandCallWakes checks that a group serves a client of any member at once although it is quiescent: nobody has to
// wait for an election.
func demandCallWakes(w *cluster.World) {
	for _, m := range check.Cluster(w) {
		if !awaitSleep(w) {
			return
		}
		term, began := w.Leader().Group.Status().Term, w.Now
		served := serveClients(w, []*cluster.Member{m}, w.Patience())
		if w.Failure != nil {
			return
		}
		if !served || w.Now-began > shortest(w) {
			w.Fail("Liveness", "a client of n%d has waited %v for a group that slept: %v", m.ID, w.Now-began, m)
		}
		if now := w.Leader(); w.Failure == nil && (now == nil || now.Group.Status().Term != term) {
			w.Fail("Liveness", "a client of n%d has woken a group, and term %d has ended: %v", m.ID, term, now)
		}
	}
}

// asleepTimeouts is within how many election timeouts a group has a new leader although it is quiescent, and nobody
// calls. For one of them the old leader's host is not missed, for another one the groups wake one after the other.
// Promises last two.
const asleepTimeouts = 8

// demandWakes checks that a group does not stay quiescent when its leader is gone: its process ends, or comes back at
// once, or is not heard any more. Nobody calls.
func demandWakes(w *cluster.World) {
	if !awaitSleep(w) {
		return
	}
	old := w.Leader()
	term := old.Group.Status().Term
	switch w.Rand.IntN(4) {
	case 0:
		old.Die(cluster.Death{})
	case 1:
		old.Die(cluster.Death{Power: true})
		old.Restart()
	case 2:
		w.Network.LeaveAlone(old)
	case 3:
		old.Tell("is paused")
		old.PausedUntil = w.Now + (asleepTimeouts+1)*w.Knobs.ElectionTimeout()
	}
	led := func() bool { l := w.Leader(); return l != nil && l.Group.Status().Term > term }
	w.Run(w.Now+asleepTimeouts*w.Knobs.ElectionTimeout(), led)
	if w.Failure == nil && !led() {
		w.Fail("Liveness", "n%d does not lead any more, and the others sleep on: %v", old.ID, check.Cluster(w))
	}
	w.ReachIf(record.WakesForLeader, w.Failure == nil)
	w.Network.Mend()
	old.PausedUntil = w.Now
	old.Restart()
	awaitLeader(w)
}

// demandReturn checks that the others quiesce without a member that is down, and that it catches up when it is back
// although nobody calls.
func demandReturn(w *cluster.World) {
	m := anotherVoter(w)
	if m == nil {
		return
	}
	m.Die(cluster.Death{})
	if !awaitSleep(w) {
		return
	}
	serveClients(w, []*cluster.Member{w.Leader()}, w.Patience())
	if !awaitSleep(w) {
		return
	}
	m.Restart()
	awaitConverged(w)
	if problem := client.Converged(w); w.Failure == nil && problem != "" {
		w.Fail("Liveness", "n%d is back, and the others sleep: %s", m.ID, problem)
	}
	w.ReachIf(record.SleepsWithout, w.Failure == nil)
}
