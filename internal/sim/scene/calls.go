package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// Scenes with client calls to a healthy, or almost healthy, cluster.

// demandTransfer checks that the leader can transfer leadership to another voter.
func demandTransfer(w *cluster.World) { attemptTransfer(w, true) }

func attemptTransfer(w *cluster.World, isFirst bool) {
	leader := w.Leader()
	to := check.Voters(w)[w.Rand.IntN(len(check.Voters(w)))].ID
	if to == leader.ID {
		to = 0 // the leader chooses
	}
	// The leader learns only with the next heartbeat that the target has its state again.
	hasJustRestored := isFirst && slices.ContainsFunc(check.Voters(w), func(m *cluster.Member) bool {
		return m.ID == to && m.Up && m.Machine.RestoredTo > 0 && m.Machine.RestoredTo == m.Machine.Applied
	})
	h := operator.Transfer(leader, to)
	ended := func() bool { return cluster.IsClosed(h.Done()) }
	if w.Chance(500) {
		// Proposals that followers forward must not be appended either.
		hammer(w, loop.Pick(w.Rand, leader, check.Voters(w)[w.Rand.IntN(len(check.Voters(w)))]), ended)
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), func() bool {
		return ended() && w.Leader() != nil && w.Leader() != leader
	})
	switch current := w.Leader(); {
	case w.Failure != nil:
	case hasJustRestored && ended() && h.Err() != nil:
		attemptTransfer(w, false)
	case !ended() || h.Err() != nil:
		w.Fail("Liveness", "without faults, n%d cannot transfer leadership to n%d: %v", leader.ID, to, leader)
	case current == nil || to != 0 && current.ID != to:
		w.Fail("Liveness", "without faults, n%d has transferred leadership to n%d, but the leader is %v",
			leader.ID, to, current)
	}
}

// demandNextTarget checks that a transfer without a given target succeeds although a voter has just been isolated. No
// connection breaks, so the leader may try that voter first.
func demandNextTarget(w *cluster.World) {
	w.Run(w.MendedAt+w.Knobs.LateMax+2*w.Knobs.ElectionTimeout(), nil) // delayed messages have arrived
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
		w.Fail("Liveness", "only n%d is cut off, and n%d cannot transfer leadership: %v", silent.ID, leader.ID, leader)
	}
	w.Network.Heal()
	awaitLeader(w)
}

// hammer writes on m continuously until done returns true. A transfer must not wait for such writes to stop.
func hammer(w *cluster.World, m *cluster.Member, done func() bool) {
	if m.Up && !done() {
		write(w, m, 0)
		w.After(loop.Between(w.Rand, 0, 5*time.Millisecond), func() { hammer(w, m, done) })
	}
}

// demandReads checks that every member serves reads at every consistency level.
func demandReads(w *cluster.World) {
	var reads []*client.Operation
	for _, m := range check.Cluster(w) {
		for l := range plan.Levels {
			ask := check.Ask{Level: l, Index: check.CheckerOf(w).CommittedTo(), Age: 10 * time.Millisecond}
			op := client.ClientsOf(w).Read(-1, m, 0, ask)
			op.Patient = true
			reads = append(reads, op)
			client.ClientsOf(w).Register(op)
		}
	}
	completed := func() bool {
		for _, op := range reads {
			if !op.Ended {
				return false
			}
		}
		return true
	}
	w.Run(w.Now+w.Patience(), completed)
	for _, op := range reads {
		if w.Failure == nil && op.Outcome != record.OutcomeApplied {
			w.Fail("Liveness", "without faults, %v (%v) gets no response: %v", op, op.Ask.Of(), op.M)
		}
	}
}

// demandForwarding checks that requests that followers forward reach the leader although half of those messages are
// dropped. The leader does not change, so no new term triggers a retry.
func demandForwarding(w *cluster.World) {
	const each = 3
	if restartForwarder(w); w.Failure != nil {
		return
	}
	before := w.Leader().Group.Status()
	waiting := each * len(check.Cluster(w))
	dropOnSend(w, halfOfForwards(w))
	w.Logf("half of the forwarding messages are dropped")
	for _, m := range check.Cluster(w) {
		for range each {
			client.Probe(w, m, true, func() bool { return false }, func() { waiting-- })
		}
	}
	w.Run(w.Now+lossyPatience(w), func() bool { return waiting == 0 })
	clearFilters(w)
	if w.Failure != nil {
		return
	}
	for _, m := range check.Cluster(w) {
		if s := m.Group.Status(); waiting > 0 || s.Term != before.Term {
			w.Fail("Liveness", "half of the forwarding messages were dropped for %v, and %d clients still wait: %v",
				lossyPatience(w), waiting, m)
		}
	}
}

// restartForwarder makes a follower forward proposals, and then restarts it, possibly with its clock set back. The new
// process's proposals must not be mistaken for duplicates of the old one's.
func restartForwarder(w *cluster.World) {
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
		return // m may not have started
	}
	probe(2)
	if w.Failure == nil && served < 2 {
		w.Fail("Liveness", "n%d was restarted, and its clients have waited for %v: %v; %v",
			m.ID, cluster.RecoveryMax, m, w.Leader())
	}
	w.Run(w.Now+w.Patience(), func() bool { return w.Leader() != nil && client.Converged(w) == "" })
}
