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

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/plan"
)

// A run as data: lines of JSON. The first is a TraceHeader, each of the others a TraceLine. docs/internals/formats.md
// describes them.

// TraceVersion is the version of the lines. It rises when a field changes its meaning. New fields and kinds of
// lines do not change it.
const TraceVersion = 1

// TraceHeader is the first line of a trace.
type TraceHeader struct {
	Format  string        `json:"format"` // "balsa-trace"
	Version int           `json:"version"`
	Seed    uint64        `json:"seed"`
	Flags   string        `json:"flags,omitempty"` // of balsa sim replay, but for the seed
	Servers []raft.NodeID `json:"servers"`         // all servers that there can be
	Members []raft.NodeID `json:"members"`         // with which the cluster starts
	Knobs   string        `json:"knobs"`           // what the seed has decided, for people
}

const traceFormat = "balsa-trace"

// TraceLine is one thing that happened. Its kind says which fields it has. A number that is left out is zero.
type TraceLine struct {
	At   time.Duration `json:"t"` // virtual, in nanoseconds
	Kind string        `json:"kind"`
	Node raft.NodeID   `json:"node,omitempty"`
	To   raft.NodeID   `json:"to,omitempty"`

	// ID is a message's or a call's. All lines about the same message or call have the same ID.
	ID uint64 `json:"id,omitempty"`
	// What is the type of a message, the name of an event, the kind of a fault, or how a process died.
	What        string      `json:"what,omitempty"`
	Text        string      `json:"text,omitempty"`        // for people
	Incarnation int         `json:"incarnation,omitempty"` // of a start
	Term        raft.Term   `json:"term,omitempty"`
	Index       raft.Index  `json:"index,omitempty"`
	Peer        raft.NodeID `json:"peer,omitempty"` // the other member that an event is about

	Status *TraceStatus `json:"status,omitempty"`
	Links  []TraceLink  `json:"links,omitempty"` // those that are cut
	Call   *TraceCall   `json:"call,omitempty"`

	Until time.Duration `json:"until,omitempty"` // when a message will arrive
}

// TraceStatus is what a member says of itself.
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

// TraceTerm says that entries have a term, from From up to where the next TraceTerm starts.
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
	Outcome string `json:"outcome,omitempty"` // of a call that has ended
}

// The kinds of lines.
const (
	TraceStart  = "start"  // a process starts
	TraceDeath  = "death"  // a process ends
	TraceEvent  = "event"  // something that a core says of itself; What is the name of a raft.EventKind
	TraceState  = "status" // what a member says of itself has changed
	TraceSend   = "send"
	TraceWay    = "way"     // it, or a copy of it, is on its way
	TraceLost   = "lost"    // it will not arrive
	TraceArrive = "arrive"  // a message may arrive more than once
	TraceSaved  = "saved"   // something is durable
	TraceFault  = "fault"   // one of the run's decisions; Text has its name
	TraceLinks  = "links"   // which links are cut has changed
	TraceBegin  = "call"    // a client's call starts
	TraceEnd    = "answer"  // a client's call ends
	TraceRest   = "restore" // a state machine continues from a snapshot
	TraceMended = "mended"  // nothing goes wrong from now on
	TraceFailed = "failed"  // a property does not hold; What names it. The last line of such a run
	TraceDone   = "done"    // the last line of a run in which all held
)

// TraceWriter writes a run's trace. It never draws a random number, and changes nothing.
type TraceWriter struct {
	to   io.Writer
	Last map[raft.NodeID]string // the status of each member as it was written last
	cut  []TraceLink            // the cut links as they were written last
	IDs  map[*Call]uint64       // of calls that have not ended
	id   uint64
	Past *Diary // nil: no story is wanted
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
	t.to.Write(append(b, '\n')) // the run goes on if its trace cannot be written
}

// Record adds a line to the trace, if one is wanted.
func (r *Recorder) Record(l TraceLine) { r.RecordAll(Happening{TraceLine: l}) }

// RecordAll adds a line to the trace, together with what a trail needs beside it.
func (r *Recorder) RecordAll(h Happening) {
	if r.Lines == nil {
		return
	}
	r.RecordLinks()
	r.Lines.add(r.Now, h)
}

// RecordLinks adds which links are cut, if that has changed. Each line does so before it is added.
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

// RecordStatus adds what a member says of itself, if that has changed.
func (r *Recorder) RecordStatus(id raft.NodeID, incarnation int, s raft.Status) {
	if r.Lines == nil {
		return
	}
	is := &TraceStatus{
		Role: strings.ToLower(s.Role.String()), Term: s.Term, Vote: s.VotedFor, Leader: s.Leader,
		First: s.FirstIndex, Last: s.LastIndex, LastTerm: s.LastTerm,
		Commit: s.CommitIndex, Durable: s.DurableIndex, Applied: s.AppliedIndex, Terms: r.Terms(id, s),
	}
	for _, known := range s.Configuration.Members {
		switch known.Suffrage {
		case raft.Voter:
			is.Voters = append(is.Voters, known.ID)
		case raft.Learner:
			is.Learners = append(is.Learners, known.ID)
		}
		if known.Old == raft.Voter {
			is.Old = append(is.Old, known.ID)
		}
	}
	if text := fmt.Sprintf("%d %v", incarnation, *is); text != r.Lines.Last[id] {
		r.Lines.Last[id] = text
		r.Record(TraceLine{Kind: TraceState, Node: id, Status: is})
	}
}

// RecordCall adds that a client's call starts or has ended.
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

// RecordMessage adds that a message is sent, arrives or is lost.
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

// RecordWay adds when a message, or a copy of it, will arrive, unless it is lost on its way. A trail needs none of
// this, so it is in the trace alone.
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

// ReadTrace reads a trace and calls f with each line. It checks the header first, and ends with the first error. A
// line may have a megabyte.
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
