package host

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"sync"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wal"
)

// A young group may have nothing in the log, or entries but not yet the members, or not this member's data directory. A
// restart would forget the first kind. The others could not vote if they were joined again without the founders, and a
// majority of such members would wait forever. So Join stores a record of the group (Config.KeepFounders).
//
// A file for each group would cost two fsyncs. The record is in the WAL instead, as the only entry of a group that
// nobody joins:
//
//	id:     0xffff, then the lower 48 bits of the group's id (zeros, if these are all ones)
//	state:  term 1, and a vote of all ones
//	entry:  the group's id u64 | the founders, as a configuration; no members if this host is to be added

const foundersIDs raft.GroupID = 0xffff << 48

var foundersState = raft.HardState{CurrentTerm: 1, VotedFor: math.MaxUint64}

func foundersID(of raft.GroupID) raft.GroupID {
	if id := of | foundersIDs; id != math.MaxUint64 {
		return id
	}
	return foundersIDs
}

// isFounders reports whether what the log has is no group, but the founders of one.
func isFounders(found wal.Recovered) bool {
	return found.Group >= foundersIDs && found.HardState == foundersState
}

// groupFounders returns the founders that a group is joined with: the given ones, or else the stored ones. record is
// for saveFounders; nil if there is nothing to save.
func (h *Host) groupFounders(id raft.GroupID, given raft.Configuration) (c raft.Configuration, record []byte, _ error) {
	if !h.config.KeepFounders || id >= foundersIDs {
		return given, nil, nil
	}
	kept, found, err := keptFounders(h.log, id)
	switch {
	case kept.Change == bootstrapped.Change && len(kept.Members) == 0:
		return raft.Configuration{}, nil, err
	case err != nil || found && len(given.Members) == 0:
		return kept, nil, err
	case h.hasEntries(id):
		return given, nil, nil
	}
	if record = foundersRecord(id, given); found && bytes.Equal(record, foundersRecord(id, kept)) {
		record = nil
	}
	return given, record, nil
}

func foundersRecord(id raft.GroupID, c raft.Configuration) []byte {
	return raft.AppendConfiguration(binary.LittleEndian.AppendUint64(nil, uint64(id)), c)
}

// foundersSave writes a record. As a configuration entry it is in the WAL's summary too.
func foundersSave(at raft.GroupID, record []byte) wal.Save {
	entry := raft.Entry{Index: 1, Term: 1, Type: raft.EntryConfiguration, Data: record}
	return wal.Save{Group: at, HardState: foundersState, Entries: []raft.Entry{entry}}
}

// joinQueue is group commit for the records of Join. It bypasses the writer, because a simulator calls Join between
// two steps. It holds one record for each call that waits.
type joinQueue struct {
	turn chan struct{} // holds a token while a batch is written

	mu   sync.Mutex
	next *joinBatch // nil if no record waits
}

type joinBatch struct {
	saves []wal.Save
	done  chan struct{}
	err   error // written before done is closed
}

// saveFounders makes a group's record durable, unless it is nil.
func (h *Host) saveFounders(id raft.GroupID, record []byte) error {
	if record == nil {
		return nil
	}
	q := &h.joins
	b := q.add(foundersSave(foundersID(id), record))
	select {
	case <-b.done:
	case q.turn <- struct{}{}:
		if q.take(b) {
			b.err = h.log.Append(b.saves)
			close(b.done)
			h.preparer.poke()
		}
		<-q.turn
	}
	return b.err
}

func (q *joinQueue) add(s wal.Save) *joinBatch {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == nil {
		q.next = &joinBatch{done: make(chan struct{})}
	}
	q.next.saves = append(q.next.saves, s)
	return q.next
}

// take closes b to further records. It reports false if an earlier turn has written b.
func (q *joinQueue) take(b *joinBatch) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	waits := q.next == b
	if waits {
		q.next = nil
	}
	return waits
}

// readFoundersRecord returns the group that the record under an id is of, and its encoded founders; zero if there is no
// record.
func readFoundersRecord(log recoveredLog, at raft.GroupID) (of raft.GroupID, founders []byte, _ error) {
	if found := log.Group(at); !isFounders(found) || found.FirstIndex != 1 || found.LastIndex != 1 {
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

// keptFounders returns the founders in a group's record, and whether there is one.
func keptFounders(log recoveredLog, id raft.GroupID) (c raft.Configuration, found bool, _ error) {
	of, founders, err := readFoundersRecord(log, foundersID(id))
	if err != nil || of == 0 || of != id { // it may be of another group with the same lower bits
		return c, false, err
	}
	if c, err = raft.DecodeConfiguration(founders); err != nil {
		return c, false, errorf("balsa: read the initial members of group %d: %w", datadir.PublicID(id), err)
	}
	return c, true, nil
}

func (h *Host) forgetFounders(id raft.GroupID) error {
	if _, found, err := keptFounders(h.log, id); !found {
		return err
	}
	return h.log.Remove(foundersID(id))
}
