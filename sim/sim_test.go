package sim

import (
	"errors"
	"flag"
	"io"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/whole"
	"github.com/balsa-raft/balsa/raft"
)

var (
	seedFlag     = flag.Uint64("seed", 0, "run only this seed; with -v, print its story")
	seedsFlag    = flag.Int("seeds", 20, "number of seeds to run")
	firstFlag    = flag.Uint64("first", 1, "the first seed to run")
	membersFlag  = flag.Int("members", 0, "with -seed: number of members")
	durationFlag = flag.Duration("duration", 0, "with -seed: simulated time with faults")
	faultsFlag   = flag.String("faults", "", "with -seed: the faults to inject")
	workloadFlag = flag.String("workload", "", "the client workload")
	withoutFlag  = flag.String("without", "", "with -seed: the decisions to omit")
	allFlag      = flag.Bool("all", false, "with -seed and -v: omit no lines from the story")
	onlyFlag     = flag.String("only", "", "with -seed: the only decisions to keep")
	addFlag      = flag.String("add", "", "with -seed: additional faults to inject")
	shrinkFlag   = flag.Duration("shrink", 30*time.Second, "time to spend shrinking a failing run")

	twiceFlag = flag.Bool("twice", false, "run each twice, and compare the traces")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(-1) // a run allocates much and retains little
	debug.SetMemoryLimit(400 << 20)
	os.Exit(m.Run())
}

// TestSeeds runs many seeds, or one.
func TestSeeds(t *testing.T) {
	long.Sweep(t)
	if *seedFlag != 0 {
		var story io.Writer
		if testing.Verbose() {
			story = os.Stdout
		}
		o := Options{
			Seed: *seedFlag, Story: story, Members: *membersFlag, Workload: *workloadFlag, Duration: *durationFlag,
			All: *allFlag,
		}
		var errs [4]error
		o.Faults, errs[0] = ParseFaults(*faultsFlag)
		o.Without, errs[1] = ParseDecisions(*withoutFlag)
		o.Only, errs[2] = ParseDecisions(*onlyFlag)
		o.Add, errs[3] = ParseAdded(*addFlag)
		if err := errors.Join(errs[:]...); err != nil {
			t.Fatal(err)
		}
		if _, err := whole.Run(o); err != nil {
			report(t, o, err)
		}
		return
	}
	if *workloadFlag != "" {
		runWorkload(t, *workloadFlag, *seedsFlag)
		return
	}
	golden, start := readGolden(t), time.Now()
	total := runSeeds(t, "", *seedsFlag, golden.add)
	t.Logf("%d seeds in %v, slowest recovery %v: %+v, events %v; reads served/requested:%v",
		total.runs, time.Since(start), total.recovery, total.counts, total.events, &total.reads)
	if t.Failed() {
		return
	}
	golden.check(t)
	if *firstFlag != 1 {
		return // other ranges may miss a rare situation by chance
	}
	t.Logf("coverage of situations, and of faults by activity:\n%v", &total.coverage)
	for _, name := range total.coverage.Empty(total.runs) {
		t.Errorf("not reached in %d seeds: %s", total.runs, name)
	}
	if total.runs >= 100 {
		total.checkCoverage(t)
		total.checkReads(t)
	}
}

// runSeeds runs seeds in parallel, starting at -first, and passes each report to seen.
func runSeeds(t *testing.T, workload string, seeds int, seen func(*record.Report)) *total {
	all := &total{events: make(map[raft.EventKind]int)}
	var next atomic.Uint64
	next.Store(*firstFlag)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) { // runs share nothing
		workers.Go(func() {
			for seed := next.Add(1) - 1; seed < *firstFlag+uint64(seeds) && !t.Failed(); seed = next.Add(1) - 1 {
				o := Options{Seed: seed, Workload: workload}
				r := runSeed(t, o)
				all.add(r)
				seen(r)
				if *twiceFlag && !t.Failed() {
					compareRuns(t, o, r, runSeed(t, o))
				}
			}
		})
	}
	workers.Wait()
	return all
}

// runSeed runs one seed, and checks its clients' history.
func runSeed(t *testing.T, o Options) *record.Report {
	t.Helper()
	r, err := whole.Run(o)
	if err == nil {
		return r
	}
	report(t, o, err)
	return r
}

// failing keeps two failures from being shrunk concurrently.
var failing sync.Mutex

// report prints a failure, and how to reproduce it.
func report(t *testing.T, o Options, err error) {
	t.Helper()
	failing.Lock()
	defer failing.Unlock()
	t.Errorf("%v; replay: go test ./sim -run Seeds -seed=%d%s -v", err, o.Seed, o.Flags("-"))
	keep(t, o)
	if v := (*record.Violation)(nil); errors.As(err, &v) && v.Stack != "" && *seedFlag != 0 {
		t.Logf("%s", v.Stack)
	}
	if *shrinkFlag <= 0 || o.Only.String() != "" {
		return
	}
	if s, err := whole.Shrink(o, *shrinkFlag, nil); err == nil {
		t.Logf("smaller, after %d runs: %v\nbefore: %v\nafter:  %v\nreplay: go test ./sim -run Seeds -seed=%d%s -v",
			s.Runs, s.Violation, s.Before, s.After, s.Options.Seed, s.Options.Flags("-"))
		s.Options.Story = io.Discard
		if _, err := whole.Run(s.Options); errors.As(err, &s.Violation) {
			t.Logf("\n%s", s.Violation.Summary)
		}
	}
}

// total aggregates the reports of all runs.
type total struct {
	mu       sync.Mutex
	runs     int
	counts   record.Counts
	events   map[raft.EventKind]int
	reads    record.ReadCounts
	coverage record.Coverage
	recovery time.Duration // the slowest
}

func (s *total) add(r *record.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs++
	s.recovery = max(s.recovery, r.Recovery)
	sum, more := reflect.ValueOf(&s.counts).Elem(), reflect.ValueOf(&r.Counts).Elem()
	for i := range sum.NumField() {
		sum.Field(i).SetInt(sum.Field(i).Int() + more.Field(i).Int())
	}
	s.reads.Add(&r.ReadsBy)
	s.coverage.Add(&r.Coverage)
	for k, n := range r.Events {
		s.events[k] += n
	}
}

// checkCoverage checks that everything that can happen did: what never happens is not tested.
func (s *total) checkCoverage(t *testing.T) {
	t.Helper()
	v := reflect.ValueOf(s.counts)
	for i := range v.NumField() {
		name := v.Type().Field(i).Name
		if name == "LostStates" && s.runs < 10_000 {
			continue // about one seed in a thousand has one: TestSoleKeeperMachine looks for one
		}
		if v.Field(i).Int() == 0 {
			t.Errorf("%s is 0 over all seeds", name)
		}
	}
	for k := raft.EventFollower; k <= raft.EventReplicating; k++ {
		if s.events[k] == 0 {
			t.Errorf("event %d never happened", k)
		}
	}
}

// checkReads checks that every consistency level was requested from members in every condition, and served by leaders
// and followers.
func (s *total) checkReads(t *testing.T) {
	t.Helper()
	for l := range s.reads {
		for p, n := range s.reads[l] {
			mustServe := record.Condition(p) == record.Leads || record.Condition(p) == record.Follows
			if n.Asked == 0 && s.runs >= 1000 || n.Responded == 0 && mustServe {
				t.Errorf("%v reads on a member that is %v: %d requested, %d served",
					plan.Level(l), record.Condition(p), n.Asked, n.Responded)
			}
		}
	}
}

// compareRuns checks that two runs of a seed are identical.
func compareRuns(t *testing.T, o Options, first, again *record.Report) {
	t.Helper()
	if first.Trace != again.Trace || first.Steps != again.Steps || first.Coverage != again.Coverage {
		t.Errorf("seed %d: two runs differ: trace %x after %d steps, then %x after %d; replay: "+
			"go test ./sim -run Seeds -first=%[1]d -seeds=1 -twice%[6]s",
			first.Seed, first.Trace, first.Steps, again.Trace, again.Steps, o.Flags("-"))
		keep(t, o)
	}
}

// TestDeterminism runs seeds twice: the same seed must give the same run, or failures could not be reproduced.
func TestDeterminism(t *testing.T) {
	long.Sweep(t)
	for seed := uint64(1); seed <= 2; seed++ {
		first := runSeed(t, Options{Seed: seed})
		again := runSeed(t, Options{Seed: seed, Story: io.Discard})
		compareRuns(t, Options{Seed: seed}, first, again)
		if other := runSeed(t, Options{Seed: seed + 1000}); other.Trace == first.Trace {
			t.Fatalf("seeds %d and %d have the same trace", seed, seed+1000)
		}
	}
}
