package directory

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wal"
)

// A young group may have nothing in the log, or entries but not yet the members, or not this member's data directory. A
// restart would forget the first kind. The others could not vote if they were joined again without the initial members,
// and a majority of such members would wait forever. So Join stores a record of the group (Config.KeepFounders).
//
// A file for each group would cost two fsyncs. The record is in the WAL instead, as the only entry of a group that
// nobody joins:
//
//	id:     0xffff, then the lower 48 bits of the group's id (zeros, if these are all ones)
//	state:  term 1, and a vote of all ones
//	entry:  the group's id u64 | the founders, as a configuration; no members if this host is to be added

const FoundersIDs raft.GroupID = 0xffff << 48

var foundersState = raft.HardState{CurrentTerm: 1, VotedFor: math.MaxUint64}

func FoundersID(of raft.GroupID) raft.GroupID {
	if id := of | FoundersIDs; id != math.MaxUint64 {
		return id
	}
	return FoundersIDs
}

// IsFounders reports whether a WAL record holds a group's initial members, and not a group.
func IsFounders(found wal.Recovered) bool {
	return found.Group >= FoundersIDs && found.HardState == foundersState
}

func FoundersRecord(id raft.GroupID, c raft.Configuration) []byte {
	return raft.AppendConfiguration(binary.LittleEndian.AppendUint64(nil, uint64(id)), c)
}

// FoundersSave writes a record. As a configuration entry it is in the WAL's summary too.
func FoundersSave(at raft.GroupID, record []byte) wal.Save {
	entry := raft.Entry{Index: 1, Term: 1, Type: raft.EntryConfiguration, Data: record}
	return wal.Save{Group: at, HardState: foundersState, Entries: []raft.Entry{entry}}
}

// readFoundersRecord returns the group that the record under an id is of, and its encoded initial members; zero if
// there is no record.
func readFoundersRecord(log recoveredLog, at raft.GroupID) (of raft.GroupID, founders []byte, _ error) {
	if found := log.Group(at); !IsFounders(found) || found.FirstIndex != 1 || found.LastIndex != 1 {
		return 0, nil, nil
	}
	es, err := log.Entries(at, 1, 1, 0)
	if open, ok := log.(*wal.Log); ok && errors.Is(err, wal.ErrCorrupt) && !errors.Is(err, wal.ErrFailed) {
		es, err = []raft.Entry{open.Summary(at).Members}, nil // see rewriteFounders
	}
	if err != nil || len(es[0].Data) < 8 {
		return 0, nil, err
	}
	return raft.GroupID(binary.LittleEndian.Uint64(es[0].Data)), es[0].Data[8:], nil
}

// KeptFounders returns the initial members in a group's record, and whether there is one.
func KeptFounders(log recoveredLog, id raft.GroupID) (c raft.Configuration, found bool, _ error) {
	of, founders, err := readFoundersRecord(log, FoundersID(id))
	if err != nil || of == 0 || of != id { // it may be of another group with the same lower bits
		return c, false, err
	}
	if c, err = raft.DecodeConfiguration(founders); err != nil {
		return c, false, errorf("balsa: read the initial members of group %d: %w", datadir.PublicID(id), err)
	}
	return c, true, nil
}
