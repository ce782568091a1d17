package wire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// ErrRecordKind is returned by DecodeRecord for an unknown record kind. The record may be intact, and written by a
// newer version of Balsa. Read it with that version or a later one.
var ErrRecordKind = errors.New("record of a kind that this version cannot read")

// RecordKind is the type of a WAL record. The numbers are stored on disk, and are never reused.
type RecordKind uint8

const (
	// RecordEntries appends entries to a group's log. They replace any entries from the first one's index on.
	RecordEntries RecordKind = 1
	// RecordState sets a group's term and vote. They share a record, so that they are stored atomically.
	RecordState RecordKind = 2
	// RecordFirstIndex sets the first index of a group's log. Earlier entries may be discarded.
	RecordFirstIndex RecordKind = 4
	// RecordGroup is a checkpoint of a group's state, except its entries, which are in other records. It changes
	// nothing.
	RecordGroup RecordKind = 6
	// RecordMoved holds a copy of existing entries, so that their original record can be deleted. It replaces no
	// entries.
	RecordMoved RecordKind = 7
	// RecordRemoved is a tombstone: the host has deleted the group, and its earlier records are obsolete.
	RecordRemoved RecordKind = 8

	// Kinds 3 (a snapshot that replaces the compacted prefix of the log) and 5 (a configuration) are reserved. This
	// version does not write them.
)

// Record is one WAL record.
type Record struct {
	Kind      RecordKind
	Group     raft.GroupID
	HardState raft.HardState // of RecordState and RecordGroup
	Entries   []raft.Entry   // of RecordEntries and RecordMoved: at least one

	// For RecordFirstIndex and RecordGroup: the log's first index, which need not have an entry yet, and the term of
	// the entry before it, which is 0 only if there is none.
	First    raft.Index
	BaseTerm raft.Term
	Last     raft.Index // of RecordGroup: the log's last entry; First-1 if it is empty
	Reset    bool       // of RecordFirstIndex: a snapshot replaced the log, so also discard the entries from First on
}

// AppendEntriesRecord appends an encoded RecordEntries to b. es must not be empty.
//
//	kind u8 = 1 | uvarint group | entries as AppendEntries writes them
func AppendEntriesRecord(b []byte, g raft.GroupID, es []raft.Entry) []byte {
	b = append(b, byte(RecordEntries))
	b = binary.AppendUvarint(b, uint64(g))
	return AppendEntries(b, es)
}

// AppendStateRecord appends an encoded RecordState to b.
//
//	kind u8 = 2 | uvarint group | uvarint term | uvarint vote
func AppendStateRecord(b []byte, g raft.GroupID, s raft.HardState) []byte {
	b = append(b, byte(RecordState))
	b = binary.AppendUvarint(b, uint64(g))
	b = binary.AppendUvarint(b, uint64(s.CurrentTerm))
	return binary.AppendUvarint(b, uint64(s.VotedFor))
}

const flagReset = 1 // the only flag of a RecordFirstIndex

// AppendFirstIndexRecord appends an encoded RecordFirstIndex to b.
//
//	kind u8 = 4 | uvarint group | uvarint first | uvarint base term | flags u8: 1 reset
func AppendFirstIndexRecord(b []byte, g raft.GroupID, first raft.Index, base raft.Term, reset bool) []byte {
	b = append(b, byte(RecordFirstIndex))
	b = binary.AppendUvarint(b, uint64(g))
	b = binary.AppendUvarint(b, uint64(first))
	b = binary.AppendUvarint(b, uint64(base))
	if reset {
		return append(b, flagReset)
	}
	return append(b, 0)
}

// AppendGroupRecord appends r to b, encoded as a RecordGroup.
//
//	kind u8 = 6 | uvarint group | uvarint term | uvarint vote | uvarint first | uvarint base term | uvarint last
func AppendGroupRecord(b []byte, r *Record) []byte {
	b = append(b, byte(RecordGroup))
	b = binary.AppendUvarint(b, uint64(r.Group))
	b = binary.AppendUvarint(b, uint64(r.HardState.CurrentTerm))
	b = binary.AppendUvarint(b, uint64(r.HardState.VotedFor))
	b = binary.AppendUvarint(b, uint64(r.First))
	b = binary.AppendUvarint(b, uint64(r.BaseTerm))
	return binary.AppendUvarint(b, uint64(r.Last))
}

// AppendMovedRecord appends an encoded RecordMoved to b. es must not be empty.
//
//	kind u8 = 7 | uvarint group | entries as AppendEntries writes them
func AppendMovedRecord(b []byte, g raft.GroupID, es []raft.Entry) []byte {
	b = append(b, byte(RecordMoved))
	b = binary.AppendUvarint(b, uint64(g))
	return AppendEntries(b, es)
}

// AppendRemovedRecord appends an encoded RecordRemoved to b.
//
//	kind u8 = 8 | uvarint group
func AppendRemovedRecord(b []byte, g raft.GroupID) []byte {
	b = append(b, byte(RecordRemoved))
	return binary.AppendUvarint(b, uint64(g))
}

// DecodeRecord decodes the record at the front of b and returns the rest. The entries' Data alias b. Its errors wrap
// ErrMalformed or ErrRecordKind.
func DecodeRecord(b []byte) (r Record, rest []byte, err error) {
	if len(b) == 0 {
		return Record{}, nil, fmt.Errorf("%w: a record ends before its kind", ErrMalformed)
	}
	r.Kind, b = RecordKind(b[0]), b[1:]
	decode := recordDecoder(r.Kind)
	if decode == nil {
		return Record{}, nil, fmt.Errorf("%w: kind %d", ErrRecordKind, r.Kind)
	}
	group, b, err := uvarint(b, "record group")
	if err != nil {
		return Record{}, nil, err
	}
	r.Group = raft.GroupID(group)
	if rest, err = decode(b, &r); err != nil {
		return Record{}, nil, err
	}
	return r, rest, nil
}

// recordDecoder returns the decoder for the fields after the group, or nil for an unknown kind.
func recordDecoder(k RecordKind) func(b []byte, r *Record) (rest []byte, err error) {
	switch k {
	case RecordEntries, RecordMoved:
		return decodeRecordEntries
	case RecordState:
		return decodeHardState
	case RecordFirstIndex:
		return decodeFirstIndex
	case RecordGroup:
		return decodeGroup
	case RecordRemoved:
		return func(b []byte, _ *Record) ([]byte, error) { return b, nil }
	}
	return nil
}

func decodeRecordEntries(b []byte, r *Record) (rest []byte, err error) {
	if r.Entries, rest, err = Entries(b); err == nil && len(r.Entries) == 0 {
		err = fmt.Errorf("%w: record of no entries", ErrMalformed)
	}
	return rest, err
}

func decodeHardState(b []byte, r *Record) (rest []byte, err error) {
	term, b, err := uvarint(b, "term")
	if err != nil {
		return nil, err
	}
	vote, b, err := uvarint(b, "vote")
	if err != nil {
		return nil, err
	}
	r.HardState = raft.HardState{CurrentTerm: raft.Term(term), VotedFor: raft.NodeID(vote)}
	return b, nil
}

// decodeBase reads a log's first index and base term.
func decodeBase(b []byte, r *Record) (rest []byte, err error) {
	first, b, err := uvarint(b, "first index")
	if err != nil {
		return nil, err
	}
	base, b, err := uvarint(b, "base term")
	if err != nil {
		return nil, err
	}
	if first == 0 || (first == 1) != (base == 0) {
		return nil, fmt.Errorf("%w: a log cannot have first index %d with base term %d", ErrMalformed, first, base)
	}
	r.First, r.BaseTerm = raft.Index(first), raft.Term(base)
	return b, nil
}

func decodeFirstIndex(b []byte, r *Record) (rest []byte, err error) {
	b, err = decodeBase(b, r)
	if err != nil {
		return nil, err
	}
	if len(b) == 0 || b[0] > flagReset {
		return nil, fmt.Errorf("%w: missing or unknown flags in a first-index record", ErrMalformed)
	}
	r.Reset = b[0] == flagReset
	return b[1:], nil
}

func decodeGroup(b []byte, r *Record) (rest []byte, err error) {
	b, err = decodeHardState(b, r)
	if err == nil {
		b, err = decodeBase(b, r)
	}
	if err != nil {
		return nil, err
	}
	last, b, err := uvarint(b, "last index")
	if err != nil {
		return nil, err
	}
	if r.Last = raft.Index(last); r.Last < r.First-1 {
		return nil, fmt.Errorf("%w: a log cannot span entries %d..%d", ErrMalformed, r.First, r.Last)
	}
	return b, nil
}
