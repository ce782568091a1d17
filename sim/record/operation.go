package record

import (
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Outcome is how an operation ended for its client.
type Outcome uint8

const (
	// OutcomeUnknown says that a write may have taken effect, or may still do so. A History has no reads with this
	// outcome.
	OutcomeUnknown Outcome = iota
	// OutcomeApplied says that a write took effect, or that a read returned Value.
	OutcomeApplied
	// OutcomeRefused says that a write took no effect and never will.
	OutcomeRefused
)

func (o Outcome) String() string { return [...]string{"unknown", "applied", "refused"}[o] }

// Operation is what a client did to a register: a write of a value that no other write of the run has, or a read.
type Operation struct {
	Client  int
	Member  raft.NodeID // the member that was asked
	Key     int
	Write   bool
	Value   uint64 // of a read, zero: the register was never written
	Call    uint64 // Call and Return are numbers of events, and order the operations of a run
	Return  uint64 // Never if the outcome is unknown, because the effect may come at any time
	Outcome Outcome
	Index   raft.Index // of an applied write, its log index; of a read, the last entry that its response reflects
}

// Never is the Return of an operation whose end is not known.
const Never = ^uint64(0)

// Call is what the record has of a client's call. The client goes on filling it in while the call is in flight. So
// a story, which is told at the end, knows how each call has ended.
type Call struct {
	Operation
	Ended   bool
	Err     error      // of a write that has ended
	Control bool       // it writes nothing: a session starts or ends
	Leaving bool       // a session ends
	Level   plan.Level // of a read
	Floor   raft.Index // of a read: what it must reflect
	Session raft.Index // the session of its command; zero: none
	Serial  uint64     // the command's number in the session
}

func (op *Call) String() string {
	if op.Write {
		return fmt.Sprintf("the write %d=%d on n%d", op.Key, op.Value, op.Member)
	}
	return fmt.Sprintf("a read of %d on n%d", op.Key, op.Member)
}

// Subject is what a failure is about that names the call.
func (op *Call) Subject() Subject {
	s := Subject{
		Members: []raft.NodeID{op.Member}, Entries: []EntryAt{{Index: op.Index}}, Keys: []int{op.Key}, call: op,
	}
	if op.Write {
		s.Values = []uint64{op.Value}
	}
	return s
}

// demand says what a client asks for.
func demand(op *Call) string {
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

// end says how a call has ended.
func (op *Call) end() string {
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

// reason is the part of an error that the outcome does not say.
func reason(err error) string {
	if err == nil {
		return "its member has died"
	}
	text := err.Error()
	for _, said := range []error{host.ErrNotCommitted, host.ErrUnknownOutcome} {
		if errors.Is(err, said) {
			text = strings.TrimPrefix(strings.TrimPrefix(text, said.Error()), ": ")
		}
	}
	if text == "" {
		return "it was not waited for any longer"
	}
	return strings.ReplaceAll(text, "balsa: ", "")
}

// vain reports whether a call has no effect and no response, and never will have one.
func (op *Call) vain() bool {
	return op.Outcome == OutcomeRefused || op.Ended && !op.Write && op.Outcome != OutcomeApplied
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

// why says why a call was in vain, without the numbers that differ from one call to the next.
func (op *Call) why() string {
	if !op.Write {
		return "it was not waited for any longer"
	}
	text, _, _ := strings.Cut(reason(op.Err), ":")
	return text
}
