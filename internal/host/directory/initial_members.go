package directory

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// A new group may have an empty log, or entries that do not yet record the members or this member's incarnation. A
// restart would forget a group with an empty log. The others could not vote if they were joined again without the
// initial members, and a majority of such members would wait forever. So Join stores a record of the group's initial
// members (Config.KeepInitialMembers).
//
// A file for each group would cost two fsyncs. The record is in the WAL instead, as the only entry of a pseudo-group
// that is never joined:
//
//	id:     0xffff, then the lower 48 bits of the group's id (zeros, if these are all ones)
//	state:  term 1, and a vote of all ones
//	entry:  the group's id u64 | the initial members, as a configuration; none if this host is to be added

const InitialMembersIDs raft.GroupID = 0xffff << 48

var recordState = raft.HardState{CurrentTerm: 1, VotedFor: math.MaxUint64}

func InitialMembersID(of raft.GroupID) raft.GroupID {
	if id := of | InitialMembersIDs; id != math.MaxUint64 {
		return id
	}
	return InitialMembersIDs
}

// IsInitialMembers reports whether a WAL record holds a group's initial members, and not a group.
func IsInitialMembers(found wal.Recovered) bool {
	return found.Group >= InitialMembersIDs && found.HardState == recordState
}

func InitialMembersRecord(id raft.GroupID, c raft.Configuration) []byte {
	return raft.AppendConfiguration(binary.LittleEndian.AppendUint64(nil, uint64(id)), c)
}

// InitialMembersSave returns the save that writes a record of initial members. As a configuration entry it is in the
// WAL's summary too.
func InitialMembersSave(at raft.GroupID, record []byte) wal.Save {
	entry := raft.Entry{Index: 1, Term: 1, Type: raft.EntryConfiguration, Data: record}
	return wal.Save{Group: at, HardState: recordState, Entries: []raft.Entry{entry}}
}

// readMembersRecord returns the group and the encoded initial members in the record stored under the ID at. The group
// is zero if there is no record.
func readMembersRecord(log recoveredLog, at raft.GroupID) (group raft.GroupID, members []byte, _ error) {
	if found := log.Group(at); !IsInitialMembers(found) || found.FirstIndex != 1 || found.LastIndex != 1 {
		return 0, nil, nil
	}
	es, err := log.Entries(at, 1, 1, 0)
	if open, ok := log.(*wal.Log); ok && errors.Is(err, wal.ErrCorrupt) && !errors.Is(err, wal.ErrFailed) {
		es, err = []raft.Entry{open.Summary(at).Members}, nil // see host's rewriteInitialMembers
	}
	if err != nil || len(es[0].Data) < 8 {
		return 0, nil, err
	}
	return raft.GroupID(binary.LittleEndian.Uint64(es[0].Data)), es[0].Data[8:], nil
}

// ReadInitialMembers returns a group's stored initial members, and whether it has a record.
func ReadInitialMembers(log recoveredLog, id raft.GroupID) (c raft.Configuration, found bool, _ error) {
	of, members, err := readMembersRecord(log, InitialMembersID(id))
	if err != nil || of == 0 || of != id { // it may belong to another group with the same lower bits
		return c, false, err
	}
	c, err = raft.DecodeConfiguration(members)
	if err != nil {
		return c, false, errorf("balsa: read the initial members of group %d: %w", datadir.PublicID(id), err)
	}
	return c, true, nil
}
