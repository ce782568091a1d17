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
	"github.com/balsa-raft/balsa/sim/internal/shrink"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Machine is a state machine of a program that embeds Balsa, for Test. Command is needed, and either New or Disk.
// The other fields have more checked. Fields that package balsatest also has mean the same here.
type Machine[C, R any] struct {
	// New returns a machine that has executed nothing. It returns another one at every call: each start of each
	// member has one.
	New func() balsa.StateMachine[C, R]
	// Command makes a random command. It makes commands of every kind, over so few keys that they meet. What it
	// makes depends on the generator that it is given, and on nothing else.
	Command func(*rand.Rand) C

	// Model returns a function that says how each command must be answered. That function is given all commands
	// once, in the order of the log. Without a Model, Test only checks that all members give the same answers, not
	// that these are right.
	Model func() func(balsa.Entry[C, R]) R
	// Equal compares two answers to one command; reflect.DeepEqual by default.
	Equal func(a, b R) bool
	// State returns a copy of what readers can see of a machine's state. Test compares it by reflect.DeepEqual. By
	// default only answers are compared.
	State func(balsa.StateMachine[C, R]) any
	// SameBytes says that machines of equal state write snapshots of equal bytes. Then Test checks that. Balsa
	// does not need it.
	SameBytes bool
	// Disk takes the place of New for a machine that is a balsa.Durable. It returns an empty disk, another one at
	// every call. Each member has one disk. When a member dies, Disk.Crash is called, and at its next start
	// Disk.Open.
	//
	// If the disk has a Disk.Room, as those of Memory do, it is full at times. Whatever was called then, Disk.Open
	// included, the machine must return an error that wraps the disk's, syscall.ENOSPC. Its member stops, and is
	// started again until there is room. A machine that ignores the error promises what is not on its disk.
	Disk func() balsatest.Disk[C, R]
	// FindsRot says that machines notice when they read bytes from their Disk that are not what they wrote, by
	// checksums for example. Then Test damages bytes that were synced, with Disk.Rot.
	//
	// A machine that notices may return any error, from Disk.Open or later. It is given an empty disk at the next
	// start. Or it goes on from an earlier place up to which everything is sound, although it was synced later.
	// The member's snapshot and log then bring it forward. Other answers, another state or a panic are failures.
	// State may return an error if it cannot be read.
	FindsRot bool
	// DiskErrors has a Disk fail at times, by Disk.FailAt, from any operation of Apply, Sync or Restore on. The machine
	// may return any error then. Its member dies after the call, so this is a crash at any moment, too.
	DiskErrors bool
	// Beside returns what runs beside the machines, and its clients: code that has to do with time and with who
	// leads. It is called at the beginning of each run. None by default.
	Beside func(*Cluster[C, R]) Companion[C, R]
	// RealTime says that machines see the computer's clock. By default they see the simulator's. So a machine that
	// depends on time.Now differs from the others by the time between their executions of a command, and does so
	// in every run of a seed.
	//
	// On the simulator's clock, the rules of testing/synctest hold: a machine's goroutines should end with its
	// Close method, and what they wait for must have been made by the machine. Machines on a Disk always see the
	// computer's clock.
	RealTime bool
}

// Test runs clusters whose members execute the machine, with everything going wrong that package sim can bring
// about. It fails t if a member answers a command otherwise than another machine or the model does; if a machine
// differs from what its snapshot was taken of; if a machine panics or returns an error; or if anything else that
// package sim checks does not hold. See the example.
//
// It runs the seeds from o.Seed on, or from 1. It ends after 50 seeds, or after two seconds if it has run at least
// 15. These flags of go test change that. They exist only in programs that go test has built, and only for
// packages that use sim:
//
//	-sim.seed=7     seed 7 and no other; with -v, step by step
//	-sim.seeds=500  so many seeds, however long it takes
//	-sim.shrink=1m  how long to look for a smaller run that fails in the same way; 2s by default, 0 for not at all
//
// A failure begins with a summary on one screen, which docs/internals/reading-a-failure.md explains. It is of a smaller
// run if there is one. Then comes a line that runs that again, with flags that leave out what the failure does not
// need (-sim.members, -sim.duration, -sim.faults, -sim.without, -sim.only, -sim.add).
//
// The same seed is the same run as long as the machine and Command are not changed, and depend on nothing but what
// they are given. A machine that depends on something else may pass sometimes, so -sim.seed runs the seed up to
// ten times. A machine that has a method Close() error is closed at the end of the run.
//
// The machines execute what is proposed, with sessions and without. Beside them each member has a table of
// registers, whose writes and reads at all levels are checked (see the package's text). Together, the two make
// what clients see linearizable: an answer is what the commands before it in the log lead to, and no command comes
// before one that already had its answer when it was called.
//
// Large states make slow runs. Machines should begin empty, and commands should be small.
func Test[C, R any](t *testing.T, m Machine[C, R], o Options) {
	t.Helper()
	if err := find(t, m, o, *flags); err != nil {
		t.Error(err)
	}
}

// searched says which runs Test makes.
type searched struct {
	seed   uint64        // no other than this one; zero: all
	seeds  int           // how many; zero: as many as the time allows
	shrink time.Duration // for how long Test looks for a smaller run that fails
	only   Options       // with seed: what is set here replaces what Test was given
}

// flags are the flags of the program, if go test has built it.
var flags = func() *searched {
	p := &searched{}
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
	timeMax    = 2 * time.Second // of the computer's
	replaysMax = 10
)

// find runs seeds until one fails, and returns its failure.
func find[C, R any](t *testing.T, m Machine[C, R], o Options, p searched) error {
	if err := errors.Join(m.validate(), o.Check()); err != nil {
		return err
	}
	if p.seed != 0 {
		return m.again(t, p.on(o))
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
			return m.shrunk(t, o, err, p.shrink)
		}
		o.Seed++
	}
	return nil
}

// on returns o with what the flags say.
func (p searched) on(o Options) Options {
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

// again runs a seed that has failed before.
func (m *Machine[C, R]) again(t *testing.T, o Options) error {
	switch {
	case o.Story != nil:
	case testing.Verbose():
		o.Story = t.Output()
	default:
		o.Story = io.Discard
	}
	for range replaysMax {
		if _, err := m.run(t, o); err != nil {
			return asFailed(err, replay(t, o))
		}
	}
	return nil
}

// shrunk returns a failure as Test tells it, of a smaller run if there is one.
func (m *Machine[C, R]) shrunk(t *testing.T, o Options, err error, limit time.Duration) error {
	first := (*Violation)(nil)
	if !errors.As(err, &first) {
		return err
	}
	if limit > 0 {
		trial := m.trial(t) // of one run at a time
		tries := func(o Options, a plan.Attempt) (*Report, record.Extent, error) { return run(o, a, trial) }
		if s, err := shrink.Search(o, limit, nil, tries, 1); err == nil && s.After.Steps < s.Before.Steps {
			v := m.summed(t, s.Options, s.Violation)
			return &failed{v, fmt.Sprintf("%s\n\nThat is a smaller run that violates the same property. The first "+
				"was\n  %v\n  again: %s\nbefore: %v\nafter:  %v",
				front(v, replay(t, s.Options)), first, replay(t, o), s.Before, s.After)}
		}
	}
	return asFailed(m.summed(t, o, first), replay(t, o))
}

// asFailed returns a failure as Test tells it.
func asFailed(err error, replay string) error {
	if v := (*Violation)(nil); errors.As(err, &v) {
		return &failed{v, front(v, replay)}
	}
	return err
}

// replay returns the command that runs a run of Test again.
func replay(t *testing.T, o Options) string {
	return fmt.Sprintf("go test -run '%s' -v -sim.seed=%d%s", pattern(t.Name()), o.Seed, o.Flags("-sim."))
}

// pattern returns the pattern that chooses a test by its name.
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

// checkCommands checks that Command depends on its generator alone. Otherwise a seed would not be the same run
// again.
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

// show returns a value on one short line.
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

// failed is what Test says of a failure: first the summary, on one screen, then how to see it again, and then the
// rest.
type failed struct {
	violation *Violation
	text      string
}

func (f *failed) Error() string { return f.text }

func (f *failed) Unwrap() error { return f.violation }

// summed runs a failed run once more for its summary, and returns how it fails. A machine that depends on
// something that it is not given may not fail again: then there is no summary.
func (m *Machine[C, R]) summed(t *testing.T, o Options, v *Violation) *Violation {
	o.Story = io.Discard
	for range replaysMax {
		_, err := m.run(t, o)
		if again := (*Violation)(nil); errors.As(err, &again) && again.Property == v.Property {
			return again
		}
	}
	return v
}

// front is the beginning of what Test says: the summary, and the line that runs the failure again.
func front(v *Violation, replay string) string {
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
