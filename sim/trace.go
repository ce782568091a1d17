package sim

import (
	"io"

	"github.com/balsa-raft/balsa/internal/sim/record"
)

// ReadTrace reads a trace and calls f with each line. It checks the header first, and stops at the first error. A line
// may be up to a megabyte long.
func ReadTrace(from io.Reader, f func(TraceLine) error) (TraceHeader, error) {
	return record.ReadTrace(from, f)
}

// TraceVersion is the version of the trace format. It increases when a field changes its meaning, but not for new
// fields or kinds of lines.
const TraceVersion = record.TraceVersion

// TraceHeader is the first line of a trace.
//
// Definition:
//
//	type TraceHeader struct {
//		Format  string // "balsa-trace"
//		Version int
//		Seed    uint64
//		Flags   string        // for balsa sim replay, except the seed
//		Servers []raft.NodeID // all servers, including spares
//		Members []raft.NodeID // the initial members
//		Knobs   string        // the seed's parameters, human-readable
//	}
type TraceHeader = record.TraceHeader

// TraceLine is one event. Its kind determines which fields it has. An omitted number is zero.
//
// Definition:
//
//	type TraceLine struct {
//		At   time.Duration // simulated, in nanoseconds
//		Kind string
//		Node raft.NodeID
//		To   raft.NodeID
//		// ID is a message's or a call's. All lines about the same message or call have the same ID.
//		ID uint64
//		// What is the type of a message, the name of an event, the kind of a fault, or how a process died.
//		What        string
//		Text        string // human-readable
//		Incarnation int    // set for a start
//		Term        raft.Term
//		Index       raft.Index
//		Peer        raft.NodeID // the other member that an event is about
//		Status      *TraceStatus
//		Links       []TraceLink // the links that are cut
//		Call        *TraceCall
//		Until       time.Duration // when a message will arrive
//	}
type TraceLine = record.TraceLine

// TraceStatus is a member's status.
//
// Definition:
//
//	type TraceStatus struct {
//		Role     string
//		Term     raft.Term
//		Vote     raft.NodeID
//		Leader   raft.NodeID
//		First    raft.Index
//		Last     raft.Index
//		LastTerm raft.Term
//		Commit   raft.Index
//		Durable  raft.Index
//		Applied  raft.Index
//		Voters   []raft.NodeID
//		Old      []raft.NodeID // voters of the old half of a joint configuration
//		Learners []raft.NodeID
//		Terms    []TraceTerm // of the entries First to Last
//	}
type TraceStatus = record.TraceStatus

// TraceTerm gives the term of the entries from From up to the start of the next TraceTerm.
//
// Definition:
//
//	type TraceTerm struct {
//		From raft.Index
//		Term raft.Term
//	}
type TraceTerm = record.TraceTerm

// TraceLink is one direction of a link.
//
// Definition:
//
//	type TraceLink struct {
//		From raft.NodeID
//		To   raft.NodeID
//	}
type TraceLink = record.TraceLink

// TraceCall is a client's call.
//
// Definition:
//
//	type TraceCall struct {
//		Client  int
//		Write   bool
//		Key     int
//		Value   uint64
//		Outcome string // set once the call has ended
//	}
type TraceCall = record.TraceCall

// The kinds of lines.
const (
	TraceStart  = record.TraceStart // a process starts
	TraceDeath  = record.TraceDeath // a process exits or crashes
	TraceEvent  = record.TraceEvent // an event of the Raft core; What is the name of a raft.EventKind
	TraceState  = record.TraceState // a member's status has changed
	TraceSend   = record.TraceSend
	TraceWay    = record.TraceWay    // the message, or a duplicate, is in flight
	TraceLost   = record.TraceLost   // the message was dropped
	TraceArrive = record.TraceArrive // a message may arrive more than once
	TraceSaved  = record.TraceSaved  // a write is durable
	TraceFault  = record.TraceFault  // one of the run's decisions; Text has its name
	TraceLinks  = record.TraceLinks  // the set of cut links has changed
	TraceBegin  = record.TraceBegin  // a client's call starts
	TraceEnd    = record.TraceEnd    // a client's call ends
	TraceRest   = record.TraceRest   // a state machine is restored from a snapshot
	TraceMended = record.TraceMended // all faults are healed
	TraceFailed = record.TraceFailed // a property is violated; What names it. The last line of such a run
	TraceDone   = record.TraceDone   // the last line of a run that passed
)
