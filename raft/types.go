package raft

import (
	"fmt"
	"strconv"
)

// NodeID identifies a member of a group. Zero means no member.
//
// It has no String method: applications have built directory names from it with fmt.Sprint, which must not change.
type NodeID uint64

// Hex returns the ID in hexadecimal, as in etcd. All logs, errors and metrics use this form.
func (id NodeID) Hex() string { return strconv.FormatUint(uint64(id), 16) }

// GroupID identifies one replicated log. A Raft belongs to one group, but only its host knows the ID.
type GroupID uint64

// Term numbers the elections; it is Raft's logical clock (§3.3). The first term is 1.
type Term uint64

// Index numbers the entries of a log from 1. Zero is the index before the first entry.
type Index uint64

// EntryType is the type of a log entry.
type EntryType uint8

const (
	// EntryCommand is a client's command: Data goes to the state machine.
	EntryCommand EntryType = iota
	// EntryNoop is the no-op entry with which a new leader commits the entries of earlier terms (§6.4). It has no Data.
	EntryNoop
	// EntryConfiguration is a configuration of the group (§4.1); see AppendConfiguration. It is in force once it
	// is appended.
	EntryConfiguration
)

// Valid reports whether t is a type that this version knows.
func (t EntryType) Valid() bool { return t <= EntryConfiguration }

// Entry is one element of the log. Once appended it is immutable, Data included: the same bytes are shared by
// the log, the messages to peers and the state machine.
type Entry struct {
	Term  Term
	Index Index
	Type  EntryType
	Data  []byte
}

// entryOverhead is added to an entry's Data length in every byte limit, so that empty entries count too.
const entryOverhead = 32

// Size returns the size of the entry for the purpose of byte limits.
func (e Entry) Size() uint64 { return entryOverhead + uint64(len(e.Data)) }

func (e Entry) String() string {
	if e.Type == EntryNoop {
		return fmt.Sprintf("%d:t%d noop", e.Index, e.Term)
	}
	if e.Type == EntryConfiguration {
		if c, err := DecodeConfiguration(e.Data); err == nil {
			return fmt.Sprintf("%d:t%d %v", e.Index, e.Term, c)
		}
	}
	return fmt.Sprintf("%d:t%d %q", e.Index, e.Term, e.Data)
}

// HardState is the figure's persistent state, apart from the log. Its two fields must be persisted atomically: a vote
// that is stored separately from its term could be counted in another term.
type HardState struct {
	CurrentTerm Term
	VotedFor    NodeID // zero if the server has not voted in CurrentTerm
}

// Proposal is a command to be appended to the log. The proposer chooses ID, which is opaque to the core and is echoed
// if the proposal is rejected. Data belongs to the core once the proposal is accepted.
type Proposal struct {
	ID   uint64
	Data []byte
}

// ReadID is the caller's ID for a read, echoed in Effects.Reads. The core never puts it on the wire.
type ReadID uint64

// TermRun is a run of entries with the same Term, from index First up to the next run. The core keeps only this
// run-length encoding for entries that are no longer in memory.
type TermRun struct {
	Term  Term
	First Index
}
