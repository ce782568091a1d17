package record

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// A trace is JSON Lines: a TraceHeader, followed by one TraceLine per event. docs/internals/formats.md describes them.

// TraceVersion is the version of the trace format. It increases when a field changes its meaning, but not for new
// fields or kinds of lines.
const TraceVersion = 1

// TraceHeader is the first line of a trace.
type TraceHeader struct {
	Format  string        `json:"format"` // "balsa-trace"
	Version int           `json:"version"`
	Seed    uint64        `json:"seed"`
	Flags   string        `json:"flags,omitempty"` // for balsa sim replay, except the seed
	Servers []raft.NodeID `json:"servers"`         // all servers, including spares
	Members []raft.NodeID `json:"members"`         // the initial members
	Knobs   string        `json:"knobs"`           // the seed's parameters, human-readable
}

const traceFormat = "balsa-trace"

// TraceLine is one event. Its kind determines which fields it has. An omitted number is zero.
type TraceLine struct {
	At   time.Duration `json:"t"` // simulated, in nanoseconds
	Kind string        `json:"kind"`
	Node raft.NodeID   `json:"node,omitempty"`
	To   raft.NodeID   `json:"to,omitempty"`

	// ID is a message's or a call's. All lines about the same message or call have the same ID.
	ID uint64 `json:"id,omitempty"`
	// What is the type of a message, the name of an event, the kind of a fault, or how a process died.
	What        string      `json:"what,omitempty"`
	Text        string      `json:"text,omitempty"`        // human-readable
	Incarnation int         `json:"incarnation,omitempty"` // set for a start
	Term        raft.Term   `json:"term,omitempty"`
	Index       raft.Index  `json:"index,omitempty"`
	Peer        raft.NodeID `json:"peer,omitempty"` // the other member that an event is about

	Status *TraceStatus `json:"status,omitempty"`
	Links  []TraceLink  `json:"links,omitempty"` // the links that are cut
	Call   *TraceCall   `json:"call,omitempty"`

	Until time.Duration `json:"until,omitempty"` // when a message will arrive
}

// TraceStatus is a member's status.
type TraceStatus struct {
	Role     string        `json:"role"`
	Term     raft.Term     `json:"term"`
	Vote     raft.NodeID   `json:"vote,omitempty"`
	Leader   raft.NodeID   `json:"leader,omitempty"`
	First    raft.Index    `json:"first"`
	Last     raft.Index    `json:"last"`
	LastTerm raft.Term     `json:"lastTerm"`
	Commit   raft.Index    `json:"commit"`
	Durable  raft.Index    `json:"durable"`
	Applied  raft.Index    `json:"applied"`
	Voters   []raft.NodeID `json:"voters"`
	Old      []raft.NodeID `json:"old,omitempty"` // voters of the old half of a joint configuration
	Learners []raft.NodeID `json:"learners,omitempty"`
	Terms    []TraceTerm   `json:"terms,omitempty"` // of the entries First to Last
}

// TraceTerm gives the term of the entries from From up to the start of the next TraceTerm.
type TraceTerm struct {
	From raft.Index `json:"from"`
	Term raft.Term  `json:"term"`
}

// TraceLink is one direction of a link.
type TraceLink struct {
	From raft.NodeID `json:"from"`
	To   raft.NodeID `json:"to"`
}

// TraceCall is a client's call.
type TraceCall struct {
	Client  int    `json:"client"`
	Write   bool   `json:"write,omitempty"`
	Key     int    `json:"key"`
	Value   uint64 `json:"value,omitempty"`
	Outcome string `json:"outcome,omitempty"` // set once the call has ended
}

// The kinds of lines.
const (
	TraceStart  = "start"  // a process starts
	TraceDeath  = "death"  // a process exits or crashes
	TraceEvent  = "event"  // an event of the Raft core; What is the name of a raft.EventKind
	TraceState  = "status" // a member's status has changed
	TraceSend   = "send"
	TraceWay    = "way"     // the message, or a duplicate, is in flight
	TraceLost   = "lost"    // the message was dropped
	TraceArrive = "arrive"  // a message may arrive more than once
	TraceSaved  = "saved"   // a write is durable
	TraceFault  = "fault"   // one of the run's decisions; Text has its name
	TraceLinks  = "links"   // the set of cut links has changed
	TraceBegin  = "call"    // a client's call starts
	TraceEnd    = "answer"  // a client's call ends
	TraceRest   = "restore" // a state machine is restored from a snapshot
	TraceMended = "mended"  // all faults are healed
	TraceFailed = "failed"  // a property is violated; What names it. The last line of such a run
	TraceDone   = "done"    // the last line of a run that passed
)

// TraceWriter writes a run's trace. It never draws a random number, and does not affect the run.
type TraceWriter struct {
	to   io.Writer
	Last map[raft.NodeID]string // each member's last written status
	cut  []TraceLink            // the last written set of cut links
	IDs  map[*Call]uint64       // the IDs of calls in flight
	id   uint64
	Past *Diary // nil unless a story is requested
}

func newTraceWriter(o plan.Options, servers []raft.NodeID, k *plan.Knobs) *TraceWriter {
	t := &TraceWriter{to: o.Trace, Last: make(map[raft.NodeID]string), IDs: make(map[*Call]uint64)}
	h := TraceHeader{
		Format: traceFormat, Version: TraceVersion, Seed: o.Seed, Flags: strings.TrimSpace(o.Flags("--")),
		Servers: servers, Members: k.Raft.Configuration.Voters(), Knobs: k.String(),
	}
	if o.Story != nil {
		t.Past = &Diary{Sends: make(map[uint64]int)}
	}
	t.write(h)
	return t
}

func (t *TraceWriter) write(v any) {
	if t.to == nil {
		return
	}
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("a line of the trace cannot be encoded: %v", err))
	}
	t.to.Write(append(b, '\n')) // a write error must not affect the run
}

// Record adds a line to the trace, if one is requested.
func (r *Recorder) Record(l TraceLine) { r.RecordAll(Happening{TraceLine: l}) }

// RecordAll adds a line to the trace, together with the details that a trail needs.
func (r *Recorder) RecordAll(h Happening) {
	if r.Lines == nil {
		return
	}
	r.RecordLinks()
	r.Lines.add(r.Now, h)
}

// RecordLinks records the set of cut links, if it has changed. It is called before each line is added.
func (r *Recorder) RecordLinks() {
	if r.Lines == nil {
		return
	}
	if cut := r.CutLinks(); !slices.Equal(cut, r.Lines.cut) {
		r.Lines.cut = cut
		r.Lines.add(r.Now, Happening{TraceLine: TraceLine{Kind: TraceLinks, Links: cut}})
	}
}

func (t *TraceWriter) add(at time.Duration, h Happening) {
	h.At = at
	t.write(h.TraceLine)
	if t.Past != nil {
		t.Past.add(h)
	}
}

// RecordStatus records a member's status, if it has changed.
func (r *Recorder) RecordStatus(id raft.NodeID, incarnation int, s raft.Status) {
	if r.Lines == nil {
		return
	}
	status := &TraceStatus{
		Role: strings.ToLower(s.Role.String()), Term: s.Term, Vote: s.VotedFor, Leader: s.Leader,
		First: s.FirstIndex, Last: s.LastIndex, LastTerm: s.LastTerm,
		Commit: s.CommitIndex, Durable: s.DurableIndex, Applied: s.AppliedIndex, Terms: r.Terms(id, s),
	}
	for _, known := range s.Configuration.Members {
		switch known.Suffrage {
		case raft.Voter:
			status.Voters = append(status.Voters, known.ID)
		case raft.Learner:
			status.Learners = append(status.Learners, known.ID)
		}
		if known.Old == raft.Voter {
			status.Old = append(status.Old, known.ID)
		}
	}
	if text := fmt.Sprintf("%d %v", incarnation, *status); text != r.Lines.Last[id] {
		r.Lines.Last[id] = text
		r.Record(TraceLine{Kind: TraceState, Node: id, Status: status})
	}
}

// RecordCall records the start or the end of a client's call.
func (r *Recorder) RecordCall(op *Call, ended bool) {
	if r.Lines == nil {
		return
	}
	c := &TraceCall{Client: op.Client, Write: op.Write, Key: op.Key, Value: op.Value}
	l := TraceLine{Kind: TraceBegin, Node: op.Member, Call: c}
	if ended {
		l.Kind, l.Index, c.Outcome = TraceEnd, op.Index, op.Outcome.String()
	}
	if l.ID = r.Lines.IDs[op]; l.ID == 0 {
		r.Lines.id++
		l.ID = r.Lines.id
		r.Lines.IDs[op] = l.ID
	}
	if ended {
		delete(r.Lines.IDs, op)
	}
	r.RecordAll(Happening{TraceLine: l, op: op})
}

// RecordMessage records that a message is sent, arrives or is lost.
func (r *Recorder) RecordMessage(kind string, from, to raft.NodeID, id uint64, msg raft.Message) {
	if r.Lines == nil {
		return
	}
	l := TraceLine{Kind: kind, Node: from, To: to, ID: id}
	if kind == TraceArrive {
		l.Node, l.To = to, 0
		l.Peer = from
	}
	if kind == TraceSend {
		l.What, l.Text = messageName(msg), describeMessage(msg)
	}
	r.RecordAll(Happening{TraceLine: l, msg: msg})
}

// RecordWay records when a message, or a duplicate, will arrive unless it is dropped in flight. Trails do not need
// this, so it goes only to the trace.
func (r *Recorder) RecordWay(from, to raft.NodeID, id uint64, until time.Duration) {
	if r.Lines != nil {
		r.Lines.write(TraceLine{At: r.Now, Kind: TraceWay, Node: from, To: to, ID: id, Until: until})
	}
}

func messageName(m raft.Message) string { return strings.TrimPrefix(fmt.Sprintf("%T", m), "raft.") }

// EventNames are the names that traces have for kinds of events.
var EventNames = map[raft.EventKind]string{
	raft.EventFollower:       "follower",
	raft.EventPreCandidate:   "pre-candidate",
	raft.EventCandidate:      "candidate",
	raft.EventLeader:         "leader",
	raft.EventVoted:          "voted",
	raft.EventVoteRefused:    "vote-refused",
	raft.EventQuorumLost:     "quorum-lost",
	raft.EventTruncated:      "truncated",
	raft.EventProbing:        "probing",
	raft.EventTransfer:       "transfer",
	raft.EventTransferEnded:  "transfer-ended",
	raft.EventSnapshotNeeded: "snapshot-needed",
	raft.EventInstalled:      "installed",
	raft.EventConfiguration:  "configuration",
	raft.EventStalled:        "stalled",
	raft.EventStallEnded:     "stall-ended",
	raft.EventReplicating:    "replicating",
	raft.EventAsleep:         "asleep",
	raft.EventAwake:          "awake",
	raft.EventLostLog:        "lost-log",
}

// ReadTrace reads a trace and calls f with each line. It checks the header first, and stops at the first error. A line
// may be up to a megabyte long.
func ReadTrace(from io.Reader, f func(TraceLine) error) (TraceHeader, error) {
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, traceLineMax)
	var h TraceHeader
	if !lines.Scan() {
		return h, fmt.Errorf("sim: the trace has no header: %w", cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
	}
	if err := json.Unmarshal(lines.Bytes(), &h); err != nil || h.Format != traceFormat {
		return h, fmt.Errorf("sim: not a Balsa trace: it starts with %.60q", lines.Bytes())
	}
	if h.Version != TraceVersion {
		return h, fmt.Errorf("sim: the trace has version %d, but this binary reads version %d",
			h.Version, TraceVersion)
	}
	n := 2
	for ; lines.Scan(); n++ {
		var l TraceLine
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			return h, fmt.Errorf("sim: line %d of the trace: %w", n, err)
		}
		if err := f(l); err != nil {
			return h, err
		}
	}
	if err := lines.Err(); err != nil {
		return h, fmt.Errorf("sim: line %d of the trace: %w", n, err)
	}
	return h, nil
}

const traceLineMax = 1 << 20
