package plan

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Options select a run. The seed chooses the fields that are zero.
type Options struct {
	Seed uint64
	// Members is the initial number of members, up to 9. The seed chooses 1, 3 or 5.
	Members int
	// Duration is how long faults and clients are active, in simulated time. The seed chooses 30 to 90 seconds. After
	// that all faults are healed, and the run continues for a while.
	Duration time.Duration
	// Faults are the kinds of faults that may happen. The seed chooses some of them.
	Faults Faults
	// Workload is what clients do: one of Workloads.
	Workload string
	// Without lists decisions of the seed to omit. The rest are unchanged.
	Without Decisions
	// Only, if it is not empty, lists the numbered decisions to keep; all others are omitted.
	Only Decisions
	// Add lists faults to inject in addition to the seed's. Faults, Without and Only do not apply to them.
	Add []Added
	// Story receives a readable log of the run when it has ended: the summary of a failure, then one line per event.
	// Repetitive lines are folded or omitted.
	Story io.Writer
	// All disables the folding and omission of lines in the story.
	All bool
	// Trace receives the run as structured data: see record.TraceHeader.
	Trace io.Writer
}

// Attempt holds internal overrides of a run, for shrinking and tests.
type Attempt struct {
	Decided  func(Decision) // called for each decision that is not omitted; may be nil
	Hurry    bool           // end the run with the fault phase, without healing
	Patience time.Duration  // the timeout of liveness checks; default: cluster.RecoveryMax
	Planted  bool           // treat a disk error as a failure, for tests
	Until    time.Duration  // abort the run at this time, without a verdict; 0: never
	Calm     bool           // no automatic faults or client calls: see Knobs.Calm
}

// Decides reports a decision of the run to Decided.
func (a *Attempt) Decides(d Decision) {
	if a.Decided != nil {
		a.Decided(d)
	}
}

// Check returns an error if the options are invalid.
func (o Options) Check() error {
	if o.Members < 0 || o.Members > membersMax {
		return fmt.Errorf("sim: Options.Members is %d: it must be 1 to %d, or zero for the seed to choose",
			o.Members, membersMax)
	}
	if o.Duration < 0 {
		return fmt.Errorf("sim: Options.Duration is %v: it cannot be negative", o.Duration)
	}
	if o.Workload != "" && !slices.Contains(Workloads, o.Workload) {
		return fmt.Errorf("sim: Options.Workload is %q: use one of %s", o.Workload, strings.Join(Workloads, ", "))
	}
	if o.Workload == workloadArchive && !HasArchive {
		return fmt.Errorf("sim: the workload %q does not run in a browser: use balsa sim", o.Workload)
	}
	if o.Only.faults != 0 || o.Only.calls || o.Only.simple != 0 || len(o.Only.messageFaults) > 0 {
		return fmt.Errorf("sim: Options.Only is %v: it accepts only numbered decisions", o.Only)
	}
	return checkAdded(o.Add)
}

// Flags returns the flags that reproduce the run, except for its seed. With one dash they are for go test ./sim -run
// Seeds, with two for balsa sim replay.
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

// Workloads are the names of the client workloads: mostly writes, mostly reads, session commands, almost idle, or so
// sparse that the group quiesces. With "removals", the seed chooses the clients' behavior, and hosts remove the group
// and rejoin it. With "groups", each host runs many groups, which are created, moved and removed. With "archive", the
// members back up continuously to an object store. With "placement", leadership follows the members' health. With
// "replicas", clients also call up to ten learners, and the voters switch between two sites.
var Workloads = []string{
	"writes", "reads", "sessions", "idle", workloadSleep, workloadRemovals, workloadGroups, workloadArchive,
	workloadPlacement, workloadReplicas,
}

// workloadReplicas has two sites, one of which consists of learners.
const workloadReplicas = "replicas"

const workloadArchive = "archive"

// workloadPlacement has leaders that transfer leadership by the members' health.
const workloadPlacement = "placement"

// HasArchive is false in a browser, where the workload "archive" would only add to the playground's download.
const HasArchive = runtime.GOOS != "js"

// workloadGroups has hosts with many groups.
const workloadGroups = "groups"

// workloadSleep has infrequent client calls, and a group that quiesces between them.
const workloadSleep = "sleep"

// workloadRemovals has hosts that remove the group from time to time, and join it again.
const workloadRemovals = "removals"
