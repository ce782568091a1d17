// Package whole wires the simulator's packages together, and plays a run from start to end.
//
// Start reading at run. wiring.go registers each package's hooks. Each package's comment says how to extend it, and it
// imports only those above it in this list:
//
//	loop      time, sources of randomness, and the hash of all events
//	link      a network path with a distance and a bandwidth
//	plan      what a seed determines, and the names by which parts of it are omitted
//	record    the output of a run: violations, counts, coverage, trace, story
//	cluster   members that run package host on simulated clocks, disks and links
//	check     the global view of all members, and the properties
//	operator  members are added, removed, replaced and repaired
//	client    clients, sessions and reads
//	fault     fault injection: a table of faults
//	scene     scripted scenarios on a healed cluster: a table of scenes
//	groups    further groups on the same hosts, with their own clients, operator and checks
//	archives  continuous backup to a simulated object store, with its own faults and checks
//	hand      manual actions on a run, between two of its steps
//	shrink    smaller runs that fail in the same way
//	whole     a run from start to end
//	guided    a run that advances step by step
package whole

import (
	"github.com/balsa-raft/balsa/internal/sim/archives"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/groups"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/scene"
)

// New returns the world of a run that has not started. If e is not nil, the members also run an embedder's state
// machines.
func New(o plan.Options, a plan.Attempt, e cluster.Embedder) *cluster.World {
	return cluster.NewWorld(o, a, e, wiring)
}

// Play plays a run, and fills in its report.
func Play(w *cluster.World) (*record.Report, record.Extent, error) {
	defer w.WriteStory(howToReplay(w))
	defer archives.End(w)
	runUntilFailure(w)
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

// howToReplay returns the command that replays the run, without the seed, and the prefix of its flags.
func howToReplay(w *cluster.World) (command, dashes string) {
	if w.Embedder != nil {
		return "-sim.seed=", "-sim."
	}
	return "balsa sim replay ", "--"
}

// runUntilFailure calls run, and suppresses panics after a failure. Code keeps running briefly after a violation, and
// may then access a member that has not started.
func runUntilFailure(w *cluster.World) {
	defer func() {
		if r := recover(); r != nil && w.Failure == nil {
			panic(r)
		}
	}()
	run(w)
}

// run plays a whole run: the fault phase, and then the liveness checks on the healed cluster.
func run(w *cluster.World) {
	w.Logf("seed %d: %v", w.Options.Seed, &w.Knobs)
	for _, m := range w.Members {
		m.Restart()
	}
	client.ClientsOf(w).Start()
	if w.Knobs.Faults != plan.FaultNone {
		fault.Nemesis(w)
		fault.LeaseAttacks(w)
	}
	fault.StartRot(w)
	fault.StartEmbedder(w)
	fault.AddFaults(w, w.Options.Add)
	fault.DrawPlot(w)
	fault.OperateSites(w)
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
	singleGroup := w.Knobs.Groups == 0 // the scenes and quorum-loss recovery support only the first group
	if w.Failure == nil && singleGroup {
		operator.LoseMajority(w)
	}
	if w.Failure == nil && singleGroup {
		client.StartWithBackup(w)
	}
	if w.Failure == nil && fault.IsAtRisk(w) {
		if scene.Heal(w); fault.IsRuined(w) {
			fault.EndRuined(w)
			checkHistory(w)
			return
		}
	} else if w.Failure == nil {
		switch {
		case !singleGroup:
		case accompanied(w): // application code keeps the cluster busy, so lagging members might never catch up
		case w.Knobs.RemovalEvery > 0: // partitioned members may have entries that the others need to elect a leader
		case w.Chance(400):
			scene.DemandService(w)
		case w.Chance(500):
			scene.DemandLeader(w)
		}
	}
	if w.Failure == nil {
		scene.Heal(w)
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
	if singleGroup {
		scene.PlayAll(w)
	} else if groups.Exercise(w, fault.RotOnce, scene.LoseDisk); w.Failure == nil {
		scene.DemandProgress(w)
	}
	if w.Failure == nil {
		scene.DemandPeace(w)
	}
	if w.Failure == nil && singleGroup {
		check.CheckDataDirs(w)
	}
	checkEmbedder(w)
	if w.Failure == nil && singleGroup {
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

// checkEmbedder compares an embedder's state machines a final time, when all activity has ended.
func checkEmbedder(w *cluster.World) {
	if w.Embedder != nil && w.Failure == nil && !w.Attempt.Hurry {
		w.Embedder.Last(check.Cluster(w))
	}
}

func endEmbedder(w *cluster.World) {
	if w.Embedder != nil {
		w.Embedder.End()
	}
}

// accompanied reports whether application code runs beside the state machines.
func accompanied(w *cluster.World) bool { return w.Embedder != nil && w.Embedder.Accompanied() }
