package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Calls to a cluster in which nothing is wrong, or next to nothing.

// demandTransfer checks that the leader can transfer leadership to another voter.
func demandTransfer(w *cluster.World) {
	leader := w.Leader()
	to := check.Voters(w)[w.Rand.IntN(len(check.Voters(w)))].ID
	if to == leader.ID {
		to = 0 // to any
	}
	h := operator.Transfer(leader, to)
	ended := func() bool { return cluster.IsClosed(h.Done()) }
	if w.Chance(500) {
		// What others forward must not be appended either.
		hammer(w, loop.Pick(w.Rand, leader, check.Voters(w)[w.Rand.IntN(len(check.Voters(w)))]), ended)
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), func() bool {
		return ended() && w.Leader() != nil && w.Leader() != leader
	})
	switch now := w.Leader(); {
	case w.Failure != nil:
	case !ended() || h.Err() != nil:
		w.Fail("Liveness", "nothing is wrong, and n%d cannot hand over to n%d: %v", leader.ID, to, leader)
	case now == nil || to != 0 && now.ID != to:
		w.Fail("Liveness", "nothing is wrong, n%d has handed over to n%d, and the leader is %v", leader.ID, to, now)
	}
}

// demandNextTarget checks that a leader that may choose its successor transfers leadership although a voter has just
// been cut off. No connection breaks, so the leader may choose that voter first.
func demandNextTarget(w *cluster.World) {
	w.Run(w.MendedAt+w.Knobs.LateMax+2*w.Knobs.ElectionTimeout(), nil) // what was late has arrived
	leader, voters := w.Leader(), check.Voters(w)
	if w.Failure != nil || leader == nil || w.Knobs.Raft.ElectionTicks < 5*w.Knobs.Raft.HeartbeatTicks {
		return
	}
	silent := voters[0] // the first choice among equals
	if silent == leader {
		silent = voters[1]
	}
	w.Network.LeaveAlone(silent)
	h := operator.Transfer(leader, 0)
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), func() bool { return cluster.IsClosed(h.Done()) })
	if w.Failure == nil && (!cluster.IsClosed(h.Done()) || h.Err() != nil) {
		w.Fail("Liveness", "only n%d is cut off, and n%d cannot hand over: %v", silent.ID, leader.ID, leader)
	}
	w.Network.Mend()
	awaitLeader(w)
}

// hammer writes on m without a rest until done says so. A transfer must not wait until such writes end.
func hammer(w *cluster.World, m *cluster.Member, done func() bool) {
	if m.Up && !done() {
		write(w, m, 0)
		w.After(loop.Between(w.Rand, 0, 5*time.Millisecond), func() { hammer(w, m, done) })
	}
}

// demandReads checks that every member serves reads at every consistency level.
func demandReads(w *cluster.World) {
	var open []*client.Operation
	for _, m := range check.Cluster(w) {
		for l := range plan.Levels {
			ask := check.Ask{Level: l, Index: check.CheckerOf(w).CommittedTo(), Age: 10 * time.Millisecond}
			op := client.ClientsOf(w).Read(-1, m, 0, ask)
			op.Patient = true
			open = append(open, op)
			client.ClientsOf(w).Begin(op)
		}
	}
	answered := func() bool {
		for _, op := range open {
			if !op.Ended {
				return false
			}
		}
		return true
	}
	w.Run(w.Now+w.Patience(), answered)
	for _, op := range open {
		if w.Failure == nil && op.Outcome != record.OutcomeApplied {
			w.Fail("Liveness", "nothing is wrong, and %v (%v) has no answer: %v", op, op.Ask.Of(), op.M)
		}
	}
}

// demandForwarding checks that what followers pass on to their leader arrives although half of those messages are
// lost. The leader stays, so no later term ends the wait.
func demandForwarding(w *cluster.World) {
	const each = 3
	if startAgain(w); w.Failure != nil {
		return
	}
	before := w.Leader().Group.Status()
	waiting := each * len(check.Cluster(w))
	losing(w, halfOfForwards(w))
	w.Tell("half of what is forwarded is lost")
	for _, m := range check.Cluster(w) {
		for range each {
			client.Probe(w, m, true, func() bool { return false }, func() { waiting-- })
		}
	}
	w.Run(w.Now+w.Patience(), func() bool { return waiting == 0 })
	letThrough(w)
	if w.Failure != nil {
		return
	}
	for _, m := range check.Cluster(w) {
		if s := m.Group.Status(); waiting > 0 || s.Term != before.Term {
			w.Fail("Liveness", "half of what is forwarded was lost for %v, and %d clients wait: %v",
				cluster.RecoveryMax, waiting, m)
		}
	}
}

// startAgain has a follower forward something, ends its process and starts it again, perhaps with a clock that was
// set back. What the new process forwards must not be taken for what the old one has forwarded.
func startAgain(w *cluster.World) {
	leader, served := w.Leader(), 0
	var m *cluster.Member
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if o := w.Members[i]; o != leader && slices.Contains(check.Cluster(w), o) {
			m = o
		}
	}
	if m == nil {
		return
	}
	probe := func(n int) {
		served = 0
		for range n {
			client.Probe(w, m, true, func() bool { return false }, func() { served++ })
		}
		w.Run(w.Now+w.Patience(), func() bool { return served == n })
	}
	probe(3)
	if w.Failure != nil {
		return
	}
	m.Die(cluster.Death{})
	if m.Restart(); w.Failure != nil {
		return // m may not have started, and cannot be asked
	}
	probe(2)
	if w.Failure == nil && served < 2 {
		w.Fail("Liveness", "n%d was started again, and its clients wait for %v: %v; %v",
			m.ID, cluster.RecoveryMax, m, w.Leader())
	}
	w.Run(w.Now+w.Patience(), func() bool { return w.Leader() != nil && client.Converged(w) == "" })
}
