// Package whole puts the packages of the simulator together, and plays a run from its beginning to its end.
//
// Start reading at live. File wiring.go says which package is notified of what at which moment.
package whole

import (
	"github.com/balsa-raft/balsa/sim/internal/archives"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/internal/groups"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/internal/scene"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// New returns the world of a run in which nothing has happened yet. If e is not nil, the members also have state
// machines of an embedder.
func New(o plan.Options, a plan.Attempt, e cluster.Embedder) *cluster.World {
	return cluster.NewWorld(o, a, e, wiring)
}

// Play plays a run, and fills in its report.
func Play(w *cluster.World) (*record.Report, record.Extent, error) {
	defer w.TellStory(howToReplay(w))
	defer archives.End(w)
	liveUntilFailure(w)
	endEmbedder(w)
	r, e := &w.Report, &w.Extent
	r.Seed, r.Members, r.Steps, r.Time, r.Trace = w.Seed, len(w.Members), w.Steps, w.Now, w.Trace
	e.Mended, e.Faults = !w.Chaos, w.Knobs.Faults
	r.Committed, r.History = int(check.CheckerOf(w).CommittedTo()), client.ClientsOf(w).History
	if w.Failure != nil {
		return r, *e, w.Failure
	}
	w.Record(record.TraceLine{Kind: record.TraceDone})
	return r, *e, nil
}

// howToReplay returns the command that repeats the run, up to its seed, and what its flags begin with.
func howToReplay(w *cluster.World) (command, dashes string) {
	if w.Embedder != nil {
		return "-sim.seed=", "-sim."
	}
	return "balsa sim replay ", "--"
}

// liveUntilFailure is live, and hides panics after a failure. The code goes on for a moment when a property does
// not hold, and may then ask a member that has not started.
func liveUntilFailure(w *cluster.World) {
	defer func() {
		if r := recover(); r != nil && w.Failure == nil {
			panic(r)
		}
	}()
	live(w)
}

// live is a whole run: a time in which anything may go wrong, and then a time in which nothing does.
func live(w *cluster.World) {
	w.Tell("seed %d: %v", w.Options.Seed, &w.Knobs)
	for _, m := range w.Members {
		m.Restart()
	}
	client.ClientsOf(w).Start()
	if w.Knobs.Faults != plan.FaultNone {
		fault.Nemesis(w)
		fault.LeaseAttacks(w)
	}
	fault.BeginRot(w)
	fault.BeginEmbedder(w)
	fault.AddFaults(w, w.Options.Add)
	fault.DrawPlot(w)
	operator.TakeBackups(w)
	operator.RemoveGroups(w)
	groups.Start(w)
	w.Run(w.Knobs.Duration, nil)
	if fault.Nemeses.Of(w).Plot != nil {
		fault.Nemeses.Of(w).Plot.End()
	}
	if w.Attempt.Hurry {
		return
	}
	alone := w.Knobs.Groups == 0 // the scenes, and the recovery from a lost quorum, know the first group alone
	if w.Failure == nil && alone {
		operator.LoseMajority(w)
	}
	if w.Failure == nil && alone {
		client.BeginWithBackup(w)
	}
	if w.Failure == nil && fault.IsAtRisk(w) {
		if scene.Mend(w); fault.IsRuined(w) {
			fault.EndRuined(w)
			checkHistory(w)
			return
		}
	} else if w.Failure == nil {
		switch {
		case !alone:
		case accompanied(w): // companions keep the cluster busy, so members that lag might never catch up
		case w.Knobs.RemovalEvery > 0: // those that are cut off may have what others need to elect a leader
		case w.Chance(400):
			scene.DemandService(w)
		case w.Chance(500):
			scene.DemandLeader(w)
		}
	}
	if w.Failure == nil {
		scene.Mend(w)
	}
	if w.Failure == nil && accompanied(w) {
		w.Embedder.Calm()
	}
	if w.Failure == nil {
		operator.SettleMembers(w)
		scene.DemandListed(w)
		scene.DemandGone(w)
	}
	if w.Failure == nil && accompanied(w) {
		w.Embedder.Settle()
	}
	if w.Failure == nil {
		scene.DemandProgress(w)
	}
	if w.Knobs.Archive { // the scenes expect logs to be compacted on time
		archives.Finish(w)
		checkHistory(w)
		return
	}
	if alone {
		scene.PlayAll(w)
	} else if groups.Exercise(w, fault.RotOnce); w.Failure == nil {
		scene.DemandProgress(w)
	}
	if w.Failure == nil {
		scene.DemandPeace(w)
	}
	if w.Failure == nil && alone {
		check.CheckFolders(w)
	}
	lookAtEmbedder(w)
	if w.Failure == nil && alone {
		scene.PlayLast(w)
	}
	checkHistory(w)
}

func checkHistory(w *cluster.World) {
	client.ClientsOf(w).Leave()
	if err := check.CheckLinearizable(client.ClientsOf(w).History); err != nil {
		w.Fail("Linearizable", "%v", err)
	}
}

// lookAtEmbedder compares the state machines of an embedder once more, when nothing happens any more.
func lookAtEmbedder(w *cluster.World) {
	if w.Embedder != nil && w.Failure == nil && !w.Attempt.Hurry {
		w.Embedder.Last(check.Cluster(w))
	}
}

func endEmbedder(w *cluster.World) {
	if w.Embedder != nil {
		w.Embedder.End()
	}
}

// accompanied reports whether something runs beside the state machines.
func accompanied(w *cluster.World) bool { return w.Embedder != nil && w.Embedder.Accompanied() }
