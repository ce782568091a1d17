package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes for runs with quiescence enabled.

func quiesces(w *cluster.World) bool { return w.Knobs.QuiesceAfter > 0 }

// awaitQuiescence runs until all running members are quiescent. It fails the run and reports false if they never are.
func awaitQuiescence(w *cluster.World) bool {
	quiet := func() bool {
		return w.Leader() != nil && !slices.ContainsFunc(check.Cluster(w), func(m *cluster.Member) bool {
			return m.Up && !m.Group.Status().Asleep
		})
	}
	w.Run(w.Now+w.Patience(), quiet)
	if w.Failure == nil && !quiet() {
		w.Fail("Liveness", "the group is idle for %v, but does not quiesce: %v", w.Patience(), check.Cluster(w))
	}
	return w.Failure == nil
}

// minTimeout returns the shortest election timeout. Anything faster cannot have waited for an election.
func minTimeout(w *cluster.World) time.Duration {
	return time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick
}

// demandSilence checks that a quiescent group sends no messages, and that two hosts send each other at most one beat
// per heartbeat interval.
func demandSilence(w *cluster.World) {
	w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a delayed message would wake them
	for tries := 0; awaitQuiescence(w); tries++ {
		var messages int
		beats := make(map[[2]raft.NodeID]int)
		members := check.Cluster(w)
		dropOnSend(w, func(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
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
		clearFilters(w)
		maxBeats := 0
		for _, n := range beats {
			maxBeats = max(maxBeats, n)
		}
		switch limit := 2*intervals + 2; { // clocks may run fast
		case w.Failure != nil:
		case maxBeats > limit:
			w.Fail("Liveness", "a host has sent another one %d beats in %d heartbeat intervals", maxBeats, intervals)
		case messages == 0:
			w.Reach(record.Quiesces)
		case tries < 3: // a retransmitted request has woken them
			continue
		default:
			w.Fail("Liveness", "the members of an idle, quiescent group send %d messages: %v",
				messages, check.Cluster(w))
		}
		return
	}
}

// demandCallWakes checks that a quiescent group serves a client on any member immediately, without waiting for an
// election.
func demandCallWakes(w *cluster.World) {
	for _, m := range check.Cluster(w) {
		if !awaitQuiescence(w) {
			return
		}
		term, start := w.Leader().Group.Status().Term, w.Now
		served := serveClients(w, []*cluster.Member{m}, w.Patience())
		if w.Failure != nil {
			return
		}
		if !served || w.Now-start > minTimeout(w) {
			w.Fail("Liveness", "a client of n%d has waited %v for a quiescent group: %v", m.ID, w.Now-start, m)
		}
		if l := w.Leader(); w.Failure == nil && (l == nil || l.Group.Status().Term != term) {
			w.Fail("Liveness", "a client of n%d has woken a group, and term %d has ended: %v", m.ID, term, l)
		}
	}
}

// wakeTimeouts bounds, in election timeouts, the time until an idle, quiescent group has a new leader. It takes one to
// detect that the old leader's host is gone, and one for the groups to wake in turn. Promises not to vote last two.
const wakeTimeouts = 8

// demandWakes checks that a quiescent group wakes without a client call when its leader crashes, restarts, is isolated
// or is paused.
func demandWakes(w *cluster.World) {
	if !awaitQuiescence(w) {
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
		old.Logf("is paused")
		old.PausedUntil = w.Now + (wakeTimeouts+1)*w.Knobs.ElectionTimeout()
	}
	elected := func() bool { l := w.Leader(); return l != nil && l.Group.Status().Term > term }
	w.Run(w.Now+wakeTimeouts*w.Knobs.ElectionTimeout(), elected)
	if w.Failure == nil && !elected() {
		w.Fail("Liveness", "n%d no longer leads, and the others stay quiescent: %v", old.ID, check.Cluster(w))
	}
	w.ReachIf(record.WakesForLeader, w.Failure == nil)
	w.Network.Heal()
	old.PausedUntil = w.Now
	old.Restart()
	awaitLeader(w)
}

// demandReturn checks that the others quiesce while a member is down, and that it catches up without a client call when
// it returns.
func demandReturn(w *cluster.World) {
	m := anotherVoter(w)
	if m == nil {
		return
	}
	m.Die(cluster.Death{})
	if !awaitQuiescence(w) {
		return
	}
	serveClients(w, []*cluster.Member{w.Leader()}, w.Patience())
	if !awaitQuiescence(w) {
		return
	}
	m.Restart()
	awaitConverged(w)
	if problem := client.Converged(w); w.Failure == nil && problem != "" {
		w.Fail("Liveness", "n%d is back, and the others stay quiescent: %s", m.ID, problem)
	}
	w.ReachIf(record.QuiescesWithout, w.Failure == nil)
}
