package scene

import (
	"time"

	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Disks that are stuck: what is asked of them neither ends nor fails. Package raft promises that a leader with
// such a disk transfers leadership, that its heartbeats do not wait for the disk, and that leadership is not
// transferred again and again.

// demandHandover checks that the others go on when the leader's disk gets stuck for good and all else is well.
// Within two election timeouts another member leads and serves clients, and no election follows. A majority has
// disks that work; of the rest some may be stuck, too.
func demandHandover(w *cluster.World) {
	old, voters := w.Leader(), check.Voters(w)
	patience := fault.Patience(old) // asked before this handover counts
	spare := len(voters) - (len(voters)/2 + 1) - 1
	var at *cluster.Member
	for _, m := range voters {
		switch {
		case m == old:
		case spare > 0 && w.Chance(500):
			spare--
			stickForGood(m)
		default:
			at = m
		}
	}
	before := operator.LatestTerm(w)
	deposed := func() bool { l := w.Leader(); return l != nil && l != old }
	stickLeaderShortly(w, old, at)
	stickOthers(w, old, voters)
	start := w.Now
	stickForGood(old)
	writesOn(w, at, deposed) // without work nobody notices
	served := false
	w.After(0, func() { probeWhen(w, at, deposed, &served) })
	limit := time.Duration(patience)*plan.Tick*1000/time.Duration(old.Rate) + fault.HandoverSlack
	w.Run(start+limit, func() bool { return served })
	if w.Failure == nil && !served {
		w.Fail("Liveness", "n%d's disk is stuck for %v, and a client of n%d is not served by another leader: %v; %v",
			old.ID, limit, at.ID, old, at)
	}
	w.Report.Handovers++
	w.Run(w.Now+6*w.Knobs.ElectionTimeout(), nil)
	// Two terms are lawful: a voter of a higher priority may be given leadership meanwhile.
	if after := operator.LatestTerm(w); w.Failure == nil && (after > before+2 || !deposed()) {
		w.Fail("Liveness", "n%d's disk is stuck, and the others went from term %d to %d: %v",
			old.ID, before, after, old)
	}
	for _, m := range voters {
		m.StuckUntil = 0
	}
}

// stickLeaderShortly checks that a leader stays whose disk is stuck for less than an election timeout.
func stickLeaderShortly(w *cluster.World, leader, at *cluster.Member) {
	before := operator.LatestTerm(w)
	leader.StuckUntil = w.Now + time.Duration(w.Knobs.Raft.ElectionTicks-3)*plan.Tick*1000/time.Duration(leader.Rate)
	leader.Tell("has a disk that is stuck until %v", leader.StuckUntil)
	client.Probe(w, at, false, func() bool { return false }, func() {})
	w.Run(leader.StuckUntil+w.Knobs.ElectionTimeout(), nil)
	if w.Failure == nil && operator.LatestTerm(w) != before {
		w.Fail("Liveness", "n%d's disk was stuck for less than an election timeout, and it leads no longer: %v",
			leader.ID, leader)
	}
}

// stickOthers checks that a leader stays while the disks of all others are stuck for longer than an election
// takes. The others hear the leader and respond that they do, and none of them would do better. A save that does
// not end is in progress on one of them.
func stickOthers(w *cluster.World, leader *cluster.Member, voters []*cluster.Member) {
	if w.Failure != nil {
		return
	}
	before := operator.LatestTerm(w)
	for _, m := range voters {
		if m != leader {
			m.StuckUntil, m.StuckButReads = w.Now+4*w.Knobs.ElectionTimeout(), false
			m.Tell("has a disk that is stuck until %v", m.StuckUntil)
		}
	}
	client.Probe(w, leader, false, func() bool { return operator.LatestTerm(w) != before }, func() {})
	w.Run(w.Now+5*w.Knobs.ElectionTimeout(), nil)
	if w.Failure == nil && operator.LatestTerm(w) != before {
		w.Fail("Liveness", "all disks but n%d's were stuck, nothing else was wrong, and it leads no longer: %v",
			leader.ID, leader)
	}
}

// stickForGood makes a disk permanently unresponsive. Reads may go on.
func stickForGood(m *cluster.Member) {
	m.StuckUntil, m.StuckButReads = fault.Never64, m.W.Chance(300)
	m.Tell("has a disk that is stuck")
}

// writesOn writes on m once, or again and again until enough says so. In the second case the stuck disk is asked
// for ever more.
func writesOn(w *cluster.World, m *cluster.Member, enough func() bool) {
	again := w.Stream(plan.OfLasting, 2, 0).IntN(2) == 0
	var next func()
	next = func() {
		if again {
			w.After(plan.Tick, func() { client.Probe(w, m, false, enough, next) })
		}
	}
	client.Probe(w, m, false, enough, next)
}

// probeWhen waits until ready says so, and then writes on m until a write is applied.
func probeWhen(w *cluster.World, m *cluster.Member, ready func() bool, served *bool) {
	if !ready() {
		w.After(plan.Tick, func() { probeWhen(w, m, ready, served) })
		return
	}
	client.Probe(w, m, false, func() bool { return *served }, func() { *served = true })
}

// demandQuiet checks that no election follows another while none can be won. The leader is down, and so many of
// the others have stuck disks that the rest is no majority. When the disks go on, a leader is elected.
func demandQuiet(w *cluster.World) {
	old, voters := w.Leader(), check.Voters(w)
	var stuck, well []*cluster.Member
	for _, m := range voters {
		switch {
		case m == old:
		case len(stuck) < len(voters)-len(voters)/2-1:
			stuck = append(stuck, m)
			stickForGood(m)
		default:
			well = append(well, m)
		}
	}
	client.Probe(w, well[0], false, func() bool { return false }, func() {})
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
	if w.Failure != nil {
		return
	}
	old.Die(cluster.Death{})
	before := operator.LatestTerm(w)
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
	if after := operator.LatestTerm(w); w.Failure == nil && after > before+1 {
		w.Fail("Liveness", "no majority can vote, and the others went from term %d to %d: %v", before, after, well[0])
	}
	for _, m := range stuck {
		m.StuckUntil = 0
	}
	old.Restart()
	awaitLeader(w)
	if w.Failure == nil && w.Leader() == nil {
		w.Fail("Liveness", "all disks go on, and nobody leads for %v: %v", cluster.RecoveryMax, well[0])
	}
}
