package sim

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// TestQuiescence runs clusters whose group quiesces whenever it is idle.
func TestQuiescence(t *testing.T) {
	long.Sweep(t)
	runWorkload(t, "sleep", seedsOr(6), record.Quiesces, record.WakesForLeader, record.QuiescesWithout)
}

// TestRemovals runs clusters whose hosts remove the group, and join it again.
func TestRemovals(t *testing.T) {
	long.Sweep(t)
	runWorkload(t, "removals", seedsOr(6), record.BehindLostLog, record.VotesWithoutLog)
}

// TestGroups runs hosts with many groups.
func TestGroups(t *testing.T) {
	long.Sweep(t)
	runWorkload(t, "groups", seedsOr(6))
}

// TestGroupsCoverage: runs with many groups reach all their intended situations, and are deterministic.
func TestGroupsCoverage(t *testing.T) {
	long.Test(t)
	requireInStories(t, "groups",
		": deleted", ": removes its data", "operation: remove again", ": has lost its state machine's files",
		"lost its state, and", ": restored to", ": the change of the members ends: <nil>", ": quiesces",
		": version 2 is proposed: <nil>", "with the newer binary", "injected failure", "is paused", "loses power",
		": is announced", "loses its data directory",
	)
}

func TestMemberLabels(t *testing.T) {
	long.Sweep(t)
	runWorkload(t, "reads", seedsOr(6))
}

func TestFencedWrites(t *testing.T) {
	long.Sweep(t)
	runWorkload(t, "writes", seedsOr(6))
}

// TestArchive runs clusters that back up continuously to an object store with faults.
func TestArchive(t *testing.T) {
	long.Sweep(t)
	runWorkload(t, "archive", seedsOr(6))
}

func TestArchiveCoverage(t *testing.T) {
	long.Test(t)
	requireInStories(t, "archive",
		": unavailable", ": completes late", ": response lost", "store: corrupts log/", "store: delete full/",
		"crashes after the upload of data/", "the archive has a gap", "was pruned meanwhile",
		"(forced: true)", "(forced: false)", ": stalls", " more: ok", "store: head owner/signal-",
		"although other objects can be read",
	)
}

// requireInStories runs seeds of a workload until each text has appeared in a story. It runs the first seed twice.
func requireInStories(t *testing.T, workload string, missing ...string) {
	for seed := uint64(1); seed <= 100 && len(missing) > 0; seed++ {
		var story strings.Builder
		report := runSeed(t, Options{Seed: seed, Workload: workload, Story: &story, All: true})
		if seed == 1 {
			o := Options{Seed: seed, Workload: workload}
			compareRuns(t, o, report, runSeed(t, o))
		}
		missing = slices.DeleteFunc(missing, func(line string) bool { return strings.Contains(story.String(), line) })
	}
	if len(missing) > 0 {
		t.Errorf("no story has %q", missing)
	}
}

// seedsOr returns the value of -seeds if that flag is set.
func seedsOr(seeds int) int {
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "seeds" {
			seeds = *seedsFlag
		}
	})
	return seeds
}

// runWorkload runs seeds of a workload. Of many seeds, some must reach each state.
func runWorkload(t *testing.T, name string, seeds int, reached ...record.State) {
	total := runSeeds(t, name, seeds, func(*record.Report) {})
	for _, s := range reached {
		if total.runs >= 50 && total.coverage.States[s] == 0 {
			t.Errorf("in %d seeds, state %d was not reached", total.runs, s)
		}
	}
	t.Logf("%d seeds, slowest recovery %v, events %v", total.runs, total.recovery, total.events)
}
