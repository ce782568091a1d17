package plan

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Options say which run is wanted. What is zero, the seed decides.
type Options struct {
	Seed uint64
	// Members is the initial number of members, up to 9. The seed chooses 1, 3 or 5.
	Members int
	// Duration is for how long faults and clients go on, in virtual time. The seed chooses 30 to 90 seconds. After
	// that everything is mended, and the run goes on for some time.
	Duration time.Duration
	// Faults are the kinds of faults that may happen. The seed chooses some of them.
	Faults Faults
	// Workload is what clients do: one of Workloads.
	Workload string
	// Without is left out of what the seed decides. The rest stays as it is.
	Without Decisions
	// Only, if it is not empty, has the numbered decisions that stay; all others are left out.
	Only Decisions
	// Add has faults that strike beside what the seed decides. Faults, Without and Only do not concern them.
	Add []Added
	// Story takes the run as a text for people, when it has ended: first the summary of a failure, then a line for
	// everything that happened. Lines that say nothing new are folded or left out.
	Story io.Writer
	// All has the story leave nothing out.
	All bool
	// Trace takes the run as data: see TraceHeader in package sim.
	Trace io.Writer
}

// Attempt changes a run in ways that no user asks for. The search for smaller runs and tests do.
type Attempt struct {
	Decided  func(Decision) // is called with each decision that is not left out; may be nil
	Hurry    bool           // the run ends when the faults do, and nothing is mended
	Patience time.Duration  // how long something may take that must happen; zero: cluster.RecoveryMax
	Planted  bool           // a disk that errs counts as a failure, for tests
	Until    time.Duration  // the run is broken off then, undecided; zero: never
	Calm     bool           // nothing goes wrong by itself, and no client asks: see Knobs.Calm
}

// Decides records a decision that the run has.
func (a *Attempt) Decides(d Decision) {
	if a.Decided != nil {
		a.Decided(d)
	}
}

// Check returns an error if there can be no such run.
func (o Options) Check() error {
	if o.Members < 0 || o.Members > membersMax {
		return fmt.Errorf("sim: Options.Members is %d: it must be 1 to %d, or zero for the seed to choose",
			o.Members, membersMax)
	}
	if o.Duration < 0 {
		return fmt.Errorf("sim: Options.Duration is %v: it cannot be negative", o.Duration)
	}
	if o.Workload != "" && !slices.Contains(Workloads, o.Workload) {
		return fmt.Errorf("sim: Options.Workload is %q: there are %s", o.Workload, strings.Join(Workloads, ", "))
	}
	if o.Workload == workloadArchive && !HasArchive {
		return fmt.Errorf("sim: the workload %q does not run in a browser: use balsa sim", o.Workload)
	}
	if o.Only.faults != 0 || o.Only.calls || o.Only.simple != 0 || len(o.Only.messageFaults) > 0 {
		return fmt.Errorf("sim: Options.Only is %v: it accepts only numbered decisions", o.Only)
	}
	return checkAdded(o.Add)
}

// Flags are the flags that repeat the run, but for its seed. With one dash they are for go test ./sim -run Seeds,
// with two for balsa sim replay.
func (o Options) Flags(dashes string) string {
	var b strings.Builder
	add := func(name, value string) {
		if value != "" {
			fmt.Fprintf(&b, " %s%s=%s", dashes, name, value)
		}
	}
	if o.Members != 0 {
		add("members", fmt.Sprint(o.Members))
	}
	if o.Duration != 0 {
		add("duration", o.Duration.String())
	}
	switch o.Faults {
	case 0:
	case AllFaults:
		add("faults", "all")
	default:
		add("faults", strings.ReplaceAll(o.Faults.String(), "+", ","))
	}
	add("workload", o.Workload)
	add("without", o.Without.String())
	add("only", o.Only.String())
	var added []string
	for _, a := range o.Add {
		added = append(added, a.String())
	}
	add("add", strings.Join(added, ","))
	return b.String()
}

const membersMax = 9

// Workloads are the names of what clients can do: mostly write, mostly read, give commands of sessions, do next to
// nothing, or come so seldom that the group quiesces. With "removals", clients do as the seed decides, and hosts remove
// the group and join it again. With "groups", each host runs many groups, which are created, moved and removed.
// With "archive", the members back up continuously to an object store.
var Workloads = []string{
	"writes", "reads", "sessions", "idle", workloadSleep, workloadRemovals, workloadGroups, workloadArchive,
}

const workloadArchive = "archive"

// HasArchive is false in a browser, where the workload "archive" would only add to the playground's download.
const HasArchive = runtime.GOOS != "js"

// workloadGroups has hosts with many groups.
const workloadGroups = "groups"

// workloadSleep has clients that come seldom, and a group that quiesces when nobody does.
const workloadSleep = "sleep"

// workloadRemovals has hosts that remove the group from time to time, and join it again.
const workloadRemovals = "removals"
