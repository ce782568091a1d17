package record

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Recorder observes a run and collects its output: counts, the first failure, a machine-readable trace and a
// human-readable story. Only the simulator can create one: a test reads the [Report] that its run returns.
type Recorder struct {
	*loop.Loop
	Options plan.Options
	Report  Report
	Extent  Extent
	Failure *Violation
	Lines   *TraceWriter // nil unless a trace or a story is requested
	Story   *story       // nil unless a story is requested

	// The recorder's view of the cluster. These are set before WriteHeader is called.
	Servers  []raft.NodeID               // all servers, including spares
	Describe func(id raft.NodeID) string // formats a server's status
	CutLinks func() []TraceLink
	Terms    func(id raft.NodeID, s raft.Status) []TraceTerm
}

// NewRecorder returns the recorder of a run.
func NewRecorder(l *loop.Loop, o plan.Options) *Recorder {
	return &Recorder{Loop: l, Options: o, Report: Report{Events: make(map[raft.EventKind]int)}}
}

// WriteHeader writes the trace header.
func (r *Recorder) WriteHeader(k *plan.Knobs) {
	if r.Options.Trace != nil || r.Options.Story != nil {
		r.Lines = newTraceWriter(r.Options, r.Servers, k)
	}
	if r.Options.Story != nil {
		r.Story = &story{all: r.Options.All, last: make(map[string][]string)}
	}
}

// Fail ends the run because a property is violated. Only the first failure counts: later ones may be its consequences.
// The types of args determine the failure's subject: see SubjectOf.
func (r *Recorder) Fail(property, format string, args ...any) {
	if r.Failure != nil {
		return
	}
	r.Failure = &Violation{
		Seed: r.Seed, Property: property, Detail: fmt.Sprintf(format, args...),
		At: r.Now, Step: r.Steps, About: SubjectOf(args),
	}
	r.Halted = true
	r.Logf("FAILED: %s: %s", r.Failure.Property, r.Failure.Detail)
	r.Record(TraceLine{Kind: TraceFailed, What: r.Failure.Property, Text: r.Failure.Detail})
	if r.Story != nil {
		for _, id := range r.Servers {
			r.Logf("%s", r.Describe(id))
		}
	}
}

// Extent says how far a run went. Shrinking uses it.
type Extent struct {
	Mended bool          // the fault phase had ended
	Faults plan.Faults   // the enabled faults
	Busy   uint64        // the steps of the fault phase
	Lasted time.Duration // the duration of the fault phase
}
