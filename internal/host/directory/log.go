package directory

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// CheckGap returns an error if entries are missing between the newest snapshot and the log. ok says whether there
// is a snapshot.
func CheckGap(dir string, s raft.LogState, newest snapshot.Meta, ok bool) error {
	switch {
	case !ok && s.First > 1:
		return datadir.Corrupt(fmt.Errorf("%s: the log starts at entry %d, and there is no snapshot of the entries "+
			"before it", dir, s.First))
	case ok && newest.Index < s.First-1:
		return datadir.Corrupt(fmt.Errorf("%s: the log starts at entry %d, and the newest snapshot ends with entry "+
			"%d: the entries in between are lost", dir, s.First, newest.Index))
	}
	return nil
}

// recoveredLog is an open WAL: a wal.Log or a wal.Reader.
type recoveredLog interface {
	Groups() []wal.Recovered
	Group(id raft.GroupID) wal.Recovered
	Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error)
}

// FindConfigurations appends the configurations after s.Applied to s. The log knows where they are, so the rest of it
// is not read.
func FindConfigurations(log recoveredLog, dir string, id raft.GroupID, s *raft.LogState) error {
	for _, i := range log.Group(id).Configurations {
		//mutant:true configurations-lost-on-restart
		if i <= s.Applied || i < s.First || i > s.Last {
			continue
		}
		es, err := log.Entries(id, i, i, 0)
		if err != nil {
			return err
		}
		c, err := raft.DecodeConfiguration(es[0].Data)
		if err != nil {
			return errorf("balsa: %s: entry %d: %w", dir, i, err)
		}
		s.Configurations = append(s.Configurations, raft.ConfigurationAt{Index: i, Configuration: c})
	}
	return nil
}

func EachEntry(log recoveredLog, id raft.GroupID, from, to raft.Index, visit func(*raft.Entry) error) error {
	const pageBytes = 4 << 20
	for from <= to {
		es, err := log.Entries(id, from, to, pageBytes)
		if err != nil {
			return err
		}
		for k := range es {
			if err := visit(&es[k]); err != nil {
				return err
			}
		}
		from = es[len(es)-1].Index + 1
	}
	return nil
}

// LogState converts a group's recovered WAL state to a raft.LogState.
func LogState(found wal.Recovered) raft.LogState {
	if found.FirstIndex == 0 { // the WAL has no data for the group
		return raft.LogState{First: 1}
	}
	return raft.LogState{
		HardState: found.HardState, First: found.FirstIndex, Last: found.LastIndex,
		BaseTerm: found.BaseTerm, Runs: found.Terms, Applied: found.FirstIndex - 1,
	}
}

// Holds reports whether the log has the snapshot's last entry, or starts right after it.
func Holds(s raft.LogState, m snapshot.Meta) bool {
	if m.Index == s.First-1 {
		return m.Term == s.BaseTerm
	}
	var term raft.Term
	for _, run := range s.Runs {
		if run.First <= m.Index {
			term = run.Term
		}
	}
	//mutant:true 2 log-conflicting-with-snapshot-kept
	return m.Index <= s.Last && term == m.Term
}

// ResetTo returns the state of an empty log that starts after the snapshot and replaces s.
func ResetTo(s raft.LogState, m snapshot.Meta) raft.LogState {
	//mutant:boundary vote-lost-on-log-reset
	if s.HardState.CurrentTerm < m.Term {
		// The snapshot came from a leader of its term or a later one. This member has never sent a vote in a term
		// that it has not stored.
		s.HardState = raft.HardState{CurrentTerm: m.Term}
	}
	return raft.LogState{HardState: s.HardState, First: m.Index + 1, Last: m.Index, BaseTerm: m.Term, Former: s.Former}
}

func StoredGroups(log recoveredLog, snapshots *snapshot.Store) (ids []raft.GroupID, err error) {
	ids = snapshots.Groups()
	var records []raft.GroupID
	for _, found := range log.Groups() {
		if IsInitialMembers(found) {
			records = append(records, found.Group)
		} else if found.LastIndex > 0 {
			ids = append(ids, found.Group)
		}
	}
	// A group with entries takes precedence over the record with its lower bits, which 0.2.0 may have left after a
	// mistaken Join.
	shadowed := map[raft.GroupID]bool{}
	for _, id := range ids {
		if id < InitialMembersIDs {
			shadowed[InitialMembersID(id)] = true
		}
	}
	for i := 0; i < len(records) && err == nil; i++ {
		if shadowed[records[i]] {
			continue
		}
		var id raft.GroupID
		id, _, err = readMembersRecord(log, records[i])
		if id != 0 {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), err
}

// MarkCorrupt makes an error about a corrupt WAL or snapshot wrap ErrCorrupt.
func MarkCorrupt(err error) error {
	if errors.Is(err, wal.ErrCorrupt) || errors.Is(err, snapshot.ErrCorrupt) {
		return datadir.Corrupt(err)
	}
	return err
}

// ErrStateLost is wrapped by the error of Join if the state machine has lost what it had synced, and no member has a
// copy.
var ErrStateLost = condition.Sentinel(condition.Corrupt, "the state machine has lost its state")

// Position is the applied index and term that a durable state machine reports.
type Position struct {
	Index raft.Index
	Term  raft.Term
}

const positionBytes = 16

// Write writes index and term, which a metadata-only snapshot has instead of the state.
func (p Position) Write(w io.Writer) error {
	b := binary.LittleEndian.AppendUint64(nil, uint64(p.Index))
	_, err := w.Write(binary.LittleEndian.AppendUint64(b, uint64(p.Term)))
	return err
}

// ReadApplied returns the applied index and term in a metadata-only snapshot.
func ReadApplied(snapshots *snapshot.Store, m snapshot.Meta) (p Position, err error) {
	r, err := snapshots.Read(m)
	if err != nil {
		return p, err
	}
	_, err = session.Read(r)
	var b []byte
	if err == nil {
		b, err = io.ReadAll(io.LimitReader(r, positionBytes+1)) // to the end, where the last checksum is
	}
	if err == nil && len(b) != positionBytes {
		err = fmt.Errorf("the snapshot's applied index does not have %d bytes", positionBytes)
	}
	err = errors.Join(err, r.Close())
	if err != nil {
		return p, errorf("read the snapshot at %d: %w", m.Index, err)
	}
	le := binary.LittleEndian
	return Position{raft.Index(le.Uint64(b)), raft.Term(le.Uint64(b[8:]))}, nil
}

// CanResume returns an error unless a state machine at this position can resume from the metadata-only snapshot m,
// which recorded the position synced. There is no command between synced and the snapshot.
func (p Position) CanResume(synced Position, m snapshot.Meta) error {
	switch {
	//mutant:true lost-state-undetected
	case p == synced || p.Index > m.Index:
		return nil
	case p.Index < synced.Index:
		return errorf("%w: it had synced entry %d, and is now at entry %d", ErrStateLost, synced.Index, p.Index)
	}
	return fmt.Errorf("the state machine is at entry %d, term %d, and had synced entry %d, term %d: it has another "+
		"history; put back the state that belongs to this data directory, or replace this member",
		p.Index, p.Term, synced.Index, synced.Term)
}
