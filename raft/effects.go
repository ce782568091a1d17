package raft

import "fmt"

// Effects is what the host is to do after it has given the core one or more inputs. All of it may be started at
// once and in any order, with three exceptions: Saves of one group must become durable in the order of their Seq,
// messages to one peer should keep their order, and Apply must keep its order.
type Effects struct {
	Save     *Save      // to make durable; then call Persisted(Save.Seq)
	Messages []Envelope // to send, whatever becomes of Save
	Restore  *Restore   // to replace the state machine's state, before Apply; then call Applied
	Apply    []Entry    // committed: to apply in order; then call Applied
	Load     []Load     // entries to read from the log; then call Loaded
	Reads    []ReadReady
	Aborted  []ReadID  // reads whose leadership ended: ask again, or give up
	Send     []NodeID  // peers that need a snapshot; then call SnapshotSent
	Refused  []Refused // proposals that were certainly not appended
	Events   []Event
	// Configuration is the one in force, if that has changed.
	Configuration *ConfigurationAt
	Changes       []ChangeAnswer // to ChangeMembers
	// Stranger reports removal: it is a member that says that this server is no member, by a committed configuration
	// that is not in this server's log. It is zero if there is none. Either this server was removed, and may have been
	// added again since, or its log is empty because it has lost its disk. If no leader speaks to it, it waits in vain.
	Stranger NodeID
	// Vouch confirms the leader's incarnation as a voter knows it, by a committed configuration that is not in this
	// server's log. Its ID is zero if there is none.
	Vouch Vouch
	// AskVersion names learners that do not report their command version. They are not promoted until the host has
	// asked them in another way, and has called ReportMachine.
	AskVersion []NodeID
}

// ChangeAnswer is the response to a change. It says that a change has started, or with Err, a *ChangeError, that it has
// not. The same response may come twice.
type ChangeAnswer struct {
	ID  uint64
	Err error
}

// Save is what must be durable before Persisted(Seq) is called. Entries may start at or below the log's
// end: the first one then replaces the entry at its index and everything after it. A crash before that call may
// keep the hard state without the entries, or with some of the first of them, but not entries without the hard
// state.
type Save struct {
	Seq       uint64
	HardState HardState // always the current one, changed or not
	Entries   []Entry

	// The log starts with entry First, and the entry before it is of BaseTerm. What is before First may be
	// forgotten. With Reset, everything that was in the log before this save is void.
	First    Index
	BaseTerm Term
	Reset    bool
}

// Restore names the snapshot that the state machine is to continue from.
type Restore struct {
	Index Index
	Term  Term
}

// Envelope is a message with its addressee.
type Envelope struct {
	To      NodeID
	Message Message
}

// Load asks for the entries from From on: at most to To and about MaxBytes of them, but at least one. All of them
// are on disk. For names the peer that lacks them, or is zero if the state machine here does.
type Load struct {
	For      NodeID
	From, To Index
	MaxBytes uint64
}

// ReadReady says that the reads of IDs may be served once the state machine has applied Index.
type ReadReady struct {
	IDs   []ReadID
	Index Index
}

// RefuseReason is the reason for a rejection: why a proposal was not appended.
type RefuseReason uint8

const (
	// RefusedNotLeader means that the server that was asked does not lead the proposal's term.
	RefusedNotLeader RefuseReason = iota + 1
	// RefusedOverloaded means that the leader holds as many uncommitted bytes as its limit allows.
	RefusedOverloaded
	// RefusedTransferring means that the leader is transferring leadership: soon there will be a new one, or it goes
	// on.
	RefusedTransferring
)

func (r RefuseReason) String() string {
	switch r {
	case 0:
		return "none"
	case RefusedNotLeader:
		return "not leader"
	case RefusedOverloaded:
		return "overloaded"
	case RefusedTransferring:
		return "transferring"
	}
	return fmt.Sprintf("RefuseReason(%d)", uint8(r))
}

// Refused names rejected proposals that were given in Term and are certainly in no log. With RefusedNotLeader, Term has
// lost its leader, and they can be proposed again in a later term.
type Refused struct {
	Term   Term
	IDs    []uint64
	Reason RefuseReason
}
