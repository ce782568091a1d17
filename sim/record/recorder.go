package record

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Recorder observes what happens in a run, and keeps what is to be left of it: counts, the first failure, a trace
// for programs and a story for people.
type Recorder struct {
	*loop.Loop
	Options plan.Options
	Report  Report
	Extent  Extent
	Failure *Violation
	Lines   *TraceWriter // nil: neither a trace nor a story is wanted
	Story   *story       // nil: no story is wanted

	// What the recorder asks of the cluster. These are set before Begin is called.
	Servers  []raft.NodeID               // all that there can be
	Describe func(id raft.NodeID) string // what a server says of itself
	CutLinks func() []TraceLink
	Terms    func(id raft.NodeID, s raft.Status) []TraceTerm
}

// NewRecorder returns the recorder of a run.
func NewRecorder(l *loop.Loop, o plan.Options) *Recorder {
	return &Recorder{Loop: l, Options: o, Report: Report{Events: make(map[raft.EventKind]int)}}
}

// Begin writes the head of the trace.
func (r *Recorder) Begin(k *plan.Knobs) {
	if r.Options.Trace != nil || r.Options.Story != nil {
		r.Lines = newTraceWriter(r.Options, r.Servers, k)
	}
	if r.Options.Story != nil {
		r.Story = &story{all: r.Options.All, last: make(map[string][]string)}
	}
}

// Fail ends the run because a property does not hold. Only the first failure counts: later ones may be its
// consequences. The types of args say what the failure is about: see SubjectOf.
func (r *Recorder) Fail(property, format string, args ...any) {
	if r.Failure != nil {
		return
	}
	r.Failure = &Violation{
		Seed: r.Seed, Property: property, Detail: fmt.Sprintf(format, args...),
		At: r.Now, Step: r.Steps, About: SubjectOf(args),
	}
	r.Halted = true
	r.Tell("FAILED: %s: %s", r.Failure.Property, r.Failure.Detail)
	r.Record(TraceLine{Kind: TraceFailed, What: r.Failure.Property, Text: r.Failure.Detail})
	if r.Story != nil {
		for _, id := range r.Servers {
			r.Tell("%s", r.Describe(id))
		}
	}
}

// Extent says how far a run went. The search for a smaller run asks for it.
type Extent struct {
	Mended bool          // the time of faults had ended
	Faults plan.Faults   // that could happen
	Busy   uint64        // steps until then
	Lasted time.Duration // and how long that was
}
