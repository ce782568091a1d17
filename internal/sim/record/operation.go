package record

import (
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Outcome is how an operation ended for its client.
type Outcome uint8

const (
	// OutcomeUnknown says that a write may have taken effect, or may still do so. A History has no reads with this
	// outcome.
	OutcomeUnknown Outcome = iota
	// OutcomeApplied says that a write took effect, or that a read returned Value.
	OutcomeApplied
	// OutcomeRejected says that a write was rejected: it took no effect and never will.
	OutcomeRejected
)

func (o Outcome) String() string { return [...]string{"unknown", "applied", "refused"}[o] }

// Operation is a client's operation on a register: a write of a value that is unique in the run, or a read.
type Operation struct {
	Client  int
	Member  raft.NodeID // the member that received the call
	Key     int
	Write   bool
	Value   uint64 // for a read, 0 means that the register was never written
	Call    uint64 // Call and Return are event numbers, which order the operations of a run
	Return  uint64 // Never if the outcome is unknown, because the effect may come at any time
	Outcome Outcome
	Index   raft.Index // an applied write's log index, or the last entry that a read reflects
}

// Never is the Return of an operation whose end is not known.
const Never = ^uint64(0)

// Call is the record of a client's call. The client keeps updating it while the call is in flight. So the story, which
// is written at the end, knows the outcome of each call.
type Call struct {
	Operation
	Ended   bool
	Err     error      // the error of a completed write
	Control bool       // it starts or ends a session, and writes nothing
	Leaving bool       // it ends a session
	Level   plan.Level // a read's consistency level
	Floor   raft.Index // the minimum index that a read must reflect
	Session raft.Index // the command's session, or 0
	Serial  uint64     // the command's number in the session
}

func (op *Call) String() string {
	if op.Write {
		return fmt.Sprintf("the write %d=%d on n%d", op.Key, op.Value, op.Member)
	}
	return fmt.Sprintf("a read of %d on n%d", op.Key, op.Member)
}

// Subject returns the subject of a failure that names the call.
func (op *Call) Subject() Subject {
	s := Subject{
		Members: []raft.NodeID{op.Member}, Entries: []EntryAt{{Index: op.Index}}, Keys: []int{op.Key}, call: op,
	}
	if op.Write {
		s.Values = []uint64{op.Value}
	}
	return s
}

// describeRequest describes what a client asks for.
func describeRequest(op *Call) string {
	switch {
	case op.Leaving:
		return "to end its session"
	case op.Control:
		return "for a session"
	case op.Session != 0:
		return fmt.Sprintf("to put %d=%d (command %d of session %d)", op.Key, op.Value, op.Serial, op.Session)
	case op.Write:
		return fmt.Sprintf("to put %d=%d", op.Key, op.Value)
	}
	return fmt.Sprintf("to read %d (%v, at least as of %d)", op.Key, op.Level, op.Floor)
}

// short names a call in one or two words.
func (op *Call) short() string {
	switch {
	case op.Control:
		return "session"
	case op.Write:
		return fmt.Sprintf("put %d=%d", op.Key, op.Value)
	}
	return fmt.Sprintf("read of %d", op.Key)
}

// result describes the outcome of a call.
func (op *Call) result() string {
	switch {
	case op.Outcome == OutcomeApplied && op.Write:
		return fmt.Sprintf("applied at %d", op.Index)
	case op.Outcome == OutcomeApplied:
		return fmt.Sprintf("%d, as of %d", op.Value, op.Index)
	case !op.Write:
		return "no answer"
	}
	return op.Outcome.String() + ": " + reason(op.Err)
}

// reason returns the part of an error's text that the outcome does not already convey.
func reason(err error) string {
	if err == nil {
		return "its member has died"
	}
	text := err.Error()
	for _, sentinel := range []error{host.ErrNotCommitted, host.ErrUnknownOutcome} {
		if errors.Is(err, sentinel) {
			text = strings.TrimPrefix(strings.TrimPrefix(text, sentinel.Error()), ": ")
		}
	}
	if text == "" {
		return "it was not waited for any longer"
	}
	return strings.ReplaceAll(text, "balsa: ", "")
}

// isNoOp reports whether a call was rejected, or is a read that ended without a response.
func (op *Call) isNoOp() bool {
	return op.Outcome == OutcomeRejected || op.Ended && !op.Write && op.Outcome != OutcomeApplied
}

// kind names the kind of a call in one word.
func (op *Call) kind() string {
	switch {
	case op.Control:
		return "session"
	case op.Write:
		return "put"
	}
	return "read"
}

// cause says why a call failed, without the numbers that differ between calls.
func (op *Call) cause() string {
	if !op.Write {
		return "it was not waited for any longer"
	}
	text, _, _ := strings.Cut(reason(op.Err), ":")
	return text
}
