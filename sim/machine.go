package sim

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/shrink"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// Machine describes an application's state machine for Test. Command is required, and either New or Disk. The other
// fields enable more checks. Fields that package balsatest also has mean the same here.
type Machine[C, R any] struct {
	// New returns a new, empty state machine. It is called each time a member starts.
	New func() balsa.StateMachine[C, R]
	// Command generates a random command. It should generate every kind of command, over few enough keys that commands
	// conflict. It must depend only on the generator that it is given.
	Command func(*rand.Rand) C

	// Model returns a reference implementation: a function that gives the expected reply to each command. It receives
	// every command once, in log order. Without a Model, Test checks only that all members give the same replies, not
	// that these are correct.
	Model func() func(balsa.Entry[C, R]) R
	// Equal compares two replies to one command. The default is reflect.DeepEqual.
	Equal func(a, b R) bool
	// State returns a copy of the state that readers can see. Test compares it with reflect.DeepEqual. By default only
	// replies are compared.
	State func(balsa.StateMachine[C, R]) any
	// SameBytes declares that state machines with equal state write byte-identical snapshots. Test then checks it.
	// Balsa does not require it.
	SameBytes bool
	// Disk replaces New for a state machine that implements balsa.OnDiskStateMachine. It returns a new, empty disk on
	// every call. Each member has one disk. Disk.Crash is called when the member crashes, and Disk.Open when it
	// restarts.
	//
	// If the disk has a Disk.Room, as those of Memory do, it is sometimes full. Whichever method hits that, Disk.Open
	// included, must return an error that wraps the disk's syscall.ENOSPC. The member stops, and is restarted until
	// there is free space. A state machine that ignores the error claims durability for data that is not on disk.
	Disk func() balsatest.Disk[C, R]
	// FindsRot declares that the state machine detects corruption of its Disk, with checksums for example. Test then
	// corrupts synced bytes with Disk.Rot.
	//
	// A state machine that detects corruption may return any error, from Disk.Open or later, and gets an empty disk at
	// the next start. Alternatively it may resume from an earlier index up to which its data is intact, even if it was
	// synced later. It then catches up from the member's snapshot and log. Different replies, a different state or a
	// panic are failures. State may return an error if the state cannot be read.
	FindsRot bool
	// DiskErrors injects I/O errors with Disk.FailAt, starting at any operation of Apply, Sync or Restore. The state
	// machine may then return any error. Its member crashes after the call, so this also tests a crash at any moment.
	DiskErrors bool
	// Beside returns the application code that runs alongside the state machines, and its clients: code that depends on
	// time or on leadership. It is called at the start of each run. The default is none.
	Beside func(*Cluster[C, R]) Companion[C, R]
	// RealTime lets state machines see the real clock. By default they see the simulator's, so a state machine that
	// depends on time.Now diverges by the time between the members' applications of a command, and does so in every run
	// of a seed.
	//
	// On the simulator's clock the rules of testing/synctest apply: a state machine's goroutines should exit when it is
	// closed, and may block only on objects that it created. State machines on a Disk always see the real clock.
	RealTime bool
}

// Test runs clusters of the given state machine under every fault that package sim can inject. It fails t if a member's
// reply differs from another member's or the model's; if a restored state machine differs from the snapshot's source;
// if a state machine panics or returns an error; or if any other property that package sim checks is violated. See the
// example.
//
// It runs consecutive seeds, starting at o.Seed or at 1. It stops after 50 seeds, or after two seconds if it has run at
// least 15. These go test flags change that. They exist only in test binaries of packages that use sim:
//
//	-sim.seed=7     seed 7 and no other; with -v, step by step
//	-sim.seeds=500  this many seeds, however long it takes
//	-sim.shrink=1m  how long to shrink a failing run; 2s by default, 0 disables shrinking
//
// A failure starts with a one-screen summary, which docs/internals/simulator.md explains. It describes the
// shrunk run, if there is one. A command line that reproduces the run follows, with flags that omit what the failure
// does not need (-sim.members, -sim.duration, -sim.faults, -sim.without, -sim.only, -sim.add).
//
// A seed reproduces its run as long as the state machine and Command are unchanged and deterministic. A
// nondeterministic state machine may sometimes pass, so -sim.seed runs the seed up to ten times. A state machine that
// has a method Close() error is closed at the end of the run.
//
// Commands are proposed both with and without sessions. Each member also has a table of registers, whose writes and
// reads are checked at all consistency levels (see the package comment). Together these checks show that clients see a
// linearizable history: each reply follows from the commands before it in the log, and no command is ordered before one
// that had completed when it was called.
//
// Large states make runs slow. State machines should start empty, and commands should be small.
func Test[C, R any](t *testing.T, m Machine[C, R], o Options) {
	t.Helper()
	if err := find(t, m, o, *flags); err != nil {
		t.Error(err)
	}
}

// searchFlags selects the runs that Test makes.
type searchFlags struct {
	seed   uint64        // run only this seed; 0 means all
	seeds  int           // number of seeds; 0 means as many as the time allows
	shrink time.Duration // how long Test searches for a smaller failing run
	only   Options       // with seed: its non-zero fields override Test's options
}

// flags are the command-line flags. They are registered only in test binaries.
var flags = func() *searchFlags {
	p := &searchFlags{}
	if !testing.Testing() {
		return p
	}
	flag.Uint64Var(&p.seed, "sim.seed", 0, "sim.Test: run only this seed; with -v, print its story")
	flag.IntVar(&p.seeds, "sim.seeds", 0, "sim.Test: run this many seeds, however long it takes")
	flag.DurationVar(&p.shrink, "sim.shrink", 2*time.Second,
		"sim.Test: time to spend shrinking a failing run")
	flag.IntVar(&p.only.Members, "sim.members", 0, "with -sim.seed: number of members")
	flag.DurationVar(&p.only.Duration, "sim.duration", 0, "with -sim.seed: simulated time with faults")
	flag.Func("sim.faults", "with -sim.seed: the faults to inject", parseInto(&p.only.Faults, ParseFaults))
	flag.Func("sim.without", "with -sim.seed: the decisions to omit", parseInto(&p.only.Without, ParseDecisions))
	flag.Func("sim.add", "with -sim.seed: additional faults to inject", parseInto(&p.only.Add, ParseAdded))
	flag.Func("sim.only", "with -sim.seed: the only decisions to keep", parseInto(&p.only.Only, ParseDecisions))
	return p
}()

// parseInto returns a function that parses a flag's text and stores the result.
func parseInto[T any](to *T, parse func(string) (T, error)) func(string) error {
	return func(text string) (err error) {
		*to, err = parse(text)
		return err
	}
}

const (
	seedsMin   = 15
	seedsMax   = 50
	timeMax    = 2 * time.Second // real time
	replaysMax = 10
)

// find runs seeds until one fails, and returns its failure.
func find[C, R any](t *testing.T, m Machine[C, R], o Options, p searchFlags) error {
	if err := errors.Join(m.validate(), o.Check()); err != nil {
		return err
	}
	if p.seed != 0 {
		return m.rerun(t, p.override(o))
	}
	o.Seed = max(1, o.Seed)
	n, start := seedsMax, time.Now()
	if p.seeds > 0 {
		n = p.seeds
	}
	for i := range n {
		if i >= seedsMin && p.seeds == 0 && time.Since(start) > timeMax {
			break
		}
		if _, err := m.run(t, o); err != nil {
			return m.shrinkFailure(t, o, err, p.shrink)
		}
		o.Seed++
	}
	return nil
}

// override returns o with the flags applied.
func (p searchFlags) override(o Options) Options {
	o.Seed = p.seed
	if p.only.Members != 0 {
		o.Members = p.only.Members
	}
	if p.only.Duration != 0 {
		o.Duration = p.only.Duration
	}
	if p.only.Faults != 0 {
		o.Faults = p.only.Faults
	}
	if p.only.Without.String() != "" {
		o.Without = p.only.Without
	}
	if p.only.Only.String() != "" {
		o.Only = p.only.Only
	}
	if len(p.only.Add) > 0 {
		o.Add = p.only.Add
	}
	return o
}

// rerun runs a seed that has failed before.
func (m *Machine[C, R]) rerun(t *testing.T, o Options) error {
	switch {
	case o.Story != nil:
	case testing.Verbose():
		o.Story = t.Output()
	default:
		o.Story = io.Discard
	}
	for range replaysMax {
		if _, err := m.run(t, o); err != nil {
			return asFailure(err, replay(t, o))
		}
	}
	return nil
}

// shrinkFailure returns a failure as Test reports it, for a smaller run if it finds one.
func (m *Machine[C, R]) shrinkFailure(t *testing.T, o Options, err error, limit time.Duration) error {
	first := (*record.Violation)(nil)
	if !errors.As(err, &first) {
		return err
	}
	if limit > 0 {
		trial := m.trial(t) // supports only one run at a time
		try := func(o Options, a plan.Attempt) (*record.Report, record.Extent, error) {
			return whole.Attempt(o, a, trial)
		}
		if s, err := shrink.Search(o, limit, nil, try, 1); err == nil && s.After.Steps < s.Before.Steps {
			v := m.withSummary(t, s.Options, s.Violation)
			return &testError{v, fmt.Sprintf("%s\n\nThat is a smaller run that violates the same property. The first "+
				"was\n  %v\n  again: %s\nbefore: %v\nafter:  %v",
				formatFailure(v, replay(t, s.Options)), first, replay(t, o), s.Before, s.After)}
		}
	}
	return asFailure(m.withSummary(t, o, first), replay(t, o))
}

// asFailure returns a failure as Test reports it.
func asFailure(err error, replay string) error {
	if v := (*record.Violation)(nil); errors.As(err, &v) {
		return &testError{v, formatFailure(v, replay)}
	}
	return err
}

// replay returns the command that reproduces a run of Test.
func replay(t *testing.T, o Options) string {
	return fmt.Sprintf("go test -run '%s' -v -sim.seed=%d%s", pattern(t.Name()), o.Seed, o.Flags("-sim."))
}

// pattern returns the -run pattern that selects a test by its name.
func pattern(name string) string { return "^" + strings.ReplaceAll(name, "/", "$/^") + "$" }

func (m *Machine[C, R]) validate() error {
	switch {
	case m.Command == nil:
		return errors.New("sim: Machine.Command is nil: set it to a function that generates commands")
	case (m.New == nil) == (m.Disk == nil):
		return errors.New("sim: set exactly one of Machine.New and Machine.Disk")
	case m.FindsRot && (m.Disk == nil || m.Disk().Rot == nil):
		return errors.New("sim: Machine.FindsRot needs a Machine.Disk that has a Rot, such as those of Memory")
	}
	return m.checkCommands()
}

// checkCommands checks that Command depends only on its generator. Otherwise seeds would not be reproducible.
func (m *Machine[C, R]) checkCommands() error {
	a, b := rand.New(rand.NewPCG(1, 2)), rand.New(rand.NewPCG(1, 2))
	for range 100 {
		if x, y := m.Command(a), m.Command(b); !reflect.DeepEqual(x, y) {
			return fmt.Errorf("sim: Machine.Command returned %s, and %s with a generator in the same state: it must "+
				"depend only on the generator, or seeds are not reproducible", show(x), show(y))
		}
	}
	return nil
}

// show formats a value on one short line.
func show(v any) string {
	text := fmt.Sprintf("%+v", v)
	switch v := v.(type) {
	case error:
		text = v.Error()
	case string, []byte:
		text = fmt.Sprintf("%q", v)
	}
	if r := []rune(text); len(r) > 200 {
		text = string(r[:200]) + "..."
	}
	return text
}

// testError is the error that Test reports: the one-screen summary, the replay command, and then the details.
type testError struct {
	violation *record.Violation
	text      string
}

func (f *testError) Error() string { return f.text }

func (f *testError) Unwrap() error { return f.violation }

// withSummary repeats a failed run to get its summary, and returns the violation. A nondeterministic state machine may
// not fail again: then there is no summary.
func (m *Machine[C, R]) withSummary(t *testing.T, o Options, v *record.Violation) *record.Violation {
	o.Story = io.Discard
	for range replaysMax {
		_, err := m.run(t, o)
		if again := (*record.Violation)(nil); errors.As(err, &again) && again.Property == v.Property {
			return again
		}
	}
	return v
}

// formatFailure returns the start of Test's report: the summary and the replay command.
func formatFailure(v *record.Violation, replay string) string {
	var b strings.Builder
	if v.Summary == "" {
		fmt.Fprintf(&b, "%v\n", v)
	}
	fmt.Fprintf(&b, "%sagain: %s", v.Summary, replay)
	if v.Stack != "" {
		fmt.Fprintf(&b, "\n\nwhere it panicked:\n%s", strings.TrimRight(v.Stack, "\n"))
	}
	return b.String()
}
