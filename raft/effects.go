package raft

import "fmt"

// Effects is the core's output, like etcd's Ready: the work that the host must do after one or more inputs. All of it
// may be started immediately and in any order, with three exceptions: the Saves of a group must become durable in Seq
// order, messages to one peer should stay in order, and Apply must stay in order.
type Effects struct {
	Save     *Save      // to make durable; then call Persisted(Save.Seq)
	Messages []Envelope // to send, without waiting for Save
	Restore  *Restore   // to replace the state machine's state, before Apply; then call Applied
	Apply    []Entry    // committed: to apply in order; then call Applied
	Load     []Load     // entries to read from the log; then call Loaded
	Reads    []ReadReady
	Aborted  []ReadID  // reads aborted by a leader change: retry or give up
	Send     []NodeID  // peers that need a snapshot; then call SnapshotSent
	Refused  []Refused // proposals that were certainly not appended
	Events   []Event
	// Configuration is the configuration in force, or nil if it has not changed.
	Configuration *ConfigurationAt
	Changes       []ChangeAnswer // responses to ChangeMembers
	// Stranger reports removal: it is the ID of a member that has a committed configuration without this server, which
	// is not in this server's log. It is zero otherwise. Either this server was removed, and may have been added again
	// since, or its log is empty because it has lost its disk. Unless a leader contacts it, it would wait forever.
	Stranger NodeID
	// Vouch is the leader's incarnation as reported by a voter, from a committed configuration that is not in this
	// server's log. Its ID is zero if there is no report.
	Vouch Vouch
}

// ChangeAnswer is the response to a membership change. Err is nil if the change has started, and a *ChangeError if it
// was rejected. The same response may be delivered twice.
type ChangeAnswer struct {
	ID  uint64
	Err error
}

// Save is the state that must be durable before Persisted(Seq) is called. Entries may overlap the log: the first one
// then replaces the entry at its index and all later entries. A crash before that call may keep the hard state alone or
// with a prefix of the entries, but must not keep entries without the hard state.
type Save struct {
	Seq       uint64
	HardState HardState // always the current one, changed or not
	Entries   []Entry

	// First is the first index of the log, and BaseTerm the term of the entry before it. Earlier entries may be
	// discarded. With Reset, all entries of earlier saves are discarded.
	First    Index
	BaseTerm Term
	Reset    bool
}

// Restore identifies the snapshot from which to restore the state machine.
type Restore struct {
	Index Index
	Term  Term
}

// Envelope is a message and its destination.
type Envelope struct {
	To      NodeID
	Message Message
}

// Load requests the entries From..To from disk, limited to about MaxBytes but at least one entry. For is the peer that
// needs them, or zero for the local state machine.
type Load struct {
	For      NodeID
	From, To Index
	MaxBytes uint64
}

// ReadReady reports that the reads in IDs may be served once the state machine has applied Index.
type ReadReady struct {
	IDs   []ReadID
	Index Index
}

// RefuseReason is the reason why a proposal was rejected.
type RefuseReason uint8

const (
	// RefusedNotLeader means that the receiver is not the leader of the proposal's term.
	RefusedNotLeader RefuseReason = iota + 1
	// RefusedOverloaded means that the leader has reached its limit of uncommitted bytes.
	RefusedOverloaded
	// RefusedTransferring means that a leadership transfer is in progress. It will soon complete or be aborted.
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

// Refused lists proposals of Term that were rejected, and so are certainly in no log. With RefusedNotLeader, Term has
// lost its leader, and they can be proposed again in a later term.
type Refused struct {
	Term   Term
	IDs    []uint64
	Reason RefuseReason
}
