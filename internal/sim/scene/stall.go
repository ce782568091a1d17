package scene

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// Scenes with stalled disks, whose operations neither complete nor fail. Package raft promises that a leader with such
// a disk transfers leadership, that its heartbeats do not wait for the disk, and that leadership is not transferred
// back and forth.

// demandStallTransfer checks that the others make progress when the leader's disk stalls permanently, without any other
// fault. Within two election timeouts another member leads and serves clients, and no further election follows. A
// quorum has working disks; some of the rest may be stalled, too.
func demandStallTransfer(w *cluster.World) {
	old, voters := w.Leader(), check.Voters(w)
	stallTicks := fault.Patience(old) // read before this transfer affects it
	spare := len(voters) - (len(voters)/2 + 1) - 1
	var healthy *cluster.Member
	for _, m := range voters {
		switch {
		case m == old:
		case spare > 0 && w.Chance(500):
			spare--
			stallForever(m)
		default:
			healthy = m
		}
	}
	before := operator.LatestTerm(w)
	deposed := func() bool { l := w.Leader(); return l != nil && l != old }
	stallLeaderBriefly(w, old, healthy)
	stallFollowers(w, old, voters)
	start := w.Now
	stallForever(old)
	keepWriting(w, healthy, deposed) // a stall is detected only under load
	served := false
	w.After(0, func() { probeWhen(w, healthy, deposed, &served) })
	limit := time.Duration(stallTicks)*plan.Tick*1000/time.Duration(old.Rate) + fault.TransferSlack
	w.Run(start+limit, func() bool { return served })
	if w.Failure == nil && !served {
		w.Fail("Liveness", "n%d's disk is stuck for %v, and a client of n%d is not served by another leader: %v; %v",
			old.ID, limit, healthy.ID, old, healthy)
	}
	w.Report.StallTransfers++
	w.Run(w.Now+6*w.Knobs.ElectionTimeout(), nil)
	// Two new terms are allowed: leadership may also move to a voter of a higher priority.
	if after := operator.LatestTerm(w); w.Failure == nil && (after > before+2 || !deposed()) {
		w.Fail("Liveness", "n%d's disk is stuck, and the others went from term %d to %d: %v",
			old.ID, before, after, old)
	}
	for _, m := range voters {
		m.StuckUntil = 0
	}
}

// stallLeaderBriefly checks that a leader stays in office if its disk stalls for less than an election timeout.
func stallLeaderBriefly(w *cluster.World, leader, follower *cluster.Member) {
	before := operator.LatestTerm(w)
	leader.StuckUntil = w.Now + time.Duration(w.Knobs.Raft.ElectionTicks-3)*plan.Tick*1000/time.Duration(leader.Rate)
	leader.Logf("has a disk that is stuck until %v", leader.StuckUntil)
	client.Probe(w, follower, false, func() bool { return false }, func() {})
	w.Run(leader.StuckUntil+w.Knobs.ElectionTimeout(), nil)
	if w.Failure == nil && operator.LatestTerm(w) != before {
		w.Fail("Liveness", "n%d's disk was stuck for less than an election timeout, but it lost leadership: %v",
			leader.ID, leader)
	}
}

// stallFollowers checks that a leader stays in office while all other disks stall for longer than an election takes.
// The followers still respond to heartbeats, and none of them would be a better leader. One of them has a save in
// progress that does not complete.
func stallFollowers(w *cluster.World, leader *cluster.Member, voters []*cluster.Member) {
	if w.Failure != nil {
		return
	}
	before := operator.LatestTerm(w)
	for _, m := range voters {
		if m != leader {
			m.StuckUntil, m.StuckButReads = w.Now+4*w.Knobs.ElectionTimeout(), false
			m.Logf("has a disk that is stuck until %v", m.StuckUntil)
		}
	}
	client.Probe(w, leader, false, func() bool { return operator.LatestTerm(w) != before }, func() {})
	w.Run(w.Now+5*w.Knobs.ElectionTimeout(), nil)
	if w.Failure == nil && operator.LatestTerm(w) != before {
		w.Fail("Liveness", "all disks but n%d's were stuck, with no other fault, but it lost leadership: %v",
			leader.ID, leader)
	}
}

// stallForever makes a disk permanently unresponsive. Reads may still work.
func stallForever(m *cluster.Member) {
	m.StuckUntil, m.StuckButReads = fault.Never64, m.W.Chance(300)
	m.Logf("has a disk that is stuck")
}

// keepWriting writes on m once, or repeatedly until done returns true. In the second case work keeps piling up for the
// stalled disk.
func keepWriting(w *cluster.World, m *cluster.Member, done func() bool) {
	repeat := w.Stream(plan.OfLasting, 2, 0).IntN(2) == 0
	var next func()
	next = func() {
		if repeat {
			w.After(plan.Tick, func() { client.Probe(w, m, false, done, next) })
		}
	}
	client.Probe(w, m, false, done, next)
}

// probeWhen waits until ready returns true, and then writes on m until a write is applied.
func probeWhen(w *cluster.World, m *cluster.Member, ready func() bool, served *bool) {
	if !ready() {
		w.After(plan.Tick, func() { probeWhen(w, m, ready, served) })
		return
	}
	client.Probe(w, m, false, func() bool { return *served }, func() { *served = true })
}

// demandNoElectionStorm checks that elections do not repeat while none can be won. The leader is down, and so many of
// the others have stalled disks that the rest is not a quorum. When the disks recover, a leader is elected.
func demandNoElectionStorm(w *cluster.World) {
	old, voters := w.Leader(), check.Voters(w)
	var stuck, healthy []*cluster.Member
	for _, m := range voters {
		switch {
		case m == old:
		case len(stuck) < len(voters)-len(voters)/2-1:
			stuck = append(stuck, m)
			stallForever(m)
		default:
			healthy = append(healthy, m)
		}
	}
	client.Probe(w, healthy[0], false, func() bool { return false }, func() {})
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	if w.Failure != nil {
		return
	}
	old.Die(cluster.Death{})
	before := operator.LatestTerm(w)
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
	if after := operator.LatestTerm(w); w.Failure == nil && after > before+1 {
		w.Fail("Liveness", "no quorum can vote, but the term went from %d to %d: %v", before, after, healthy[0])
	}
	for _, m := range stuck {
		m.StuckUntil = 0
	}
	old.Restart()
	awaitLeader(w)
	if w.Failure == nil && w.Leader() == nil {
		w.Fail("Liveness", "all disks work again, but no leader after %v: %v", cluster.RecoveryMax, healthy[0])
	}
}
