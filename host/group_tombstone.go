package host

import (
	"encoding/binary"
	"errors"

	"github.com/balsa-raft/balsa/host/internal/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// tombstone is what a host keeps of a removed group: the term, vote and last entry that its member has promised to the
// others. If the group is joined again, the new member honours them (raft/former.go).
type tombstone struct {
	raft.HardState
	raft.Former
}

// tombstoneFile describes a group's tombstone on disk: current term, vote, index and term of the last entry, all u64,
// and then the last configuration, encoded as in a log entry, or nothing.
func tombstoneFile(name string) *datadir.File {
	return &datadir.File{
		Name: name, Noun: "a tombstone", Magic: "BALSARM1", BodyBytes: tombstoneBytes + 64<<10, Varies: true,
	}
}

const tombstoneBytes = 4 * 8

func (r *tombstone) isEmpty() bool { return r.HardState == raft.HardState{} && r.LastIndex == 0 }

// advance records that the member's log or snapshot ended with the given entry.
func (r *tombstone) advance(last raft.Index, term raft.Term) {
	if term > r.LastTerm || term == r.LastTerm && last > r.LastIndex {
		r.LastIndex, r.LastTerm = last, term
	}
}

func (r *tombstone) body() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(r.CurrentTerm))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.VotedFor))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.LastIndex))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.LastTerm))
	if len(r.Members.Members) > 0 {
		b = raft.AppendConfiguration(b, r.Members)
	}
	return b
}

func (r *tombstone) write(fsys vfs.FS, dir, name string) error {
	return tombstoneFile(name).Write(fsys, dir, r.body())
}

func readTombstone(fsys vfs.FS, dir, name string) (r tombstone, err error) {
	b, err := tombstoneFile(name).Read(fsys, dir)
	if err != nil {
		return r, err
	}
	if len(b) < tombstoneBytes {
		return r, tombstoneFile(name).WrapError(dir, errors.New("it is truncated"))
	}
	r.CurrentTerm = raft.Term(binary.LittleEndian.Uint64(b))
	r.VotedFor = raft.NodeID(binary.LittleEndian.Uint64(b[8:]))
	r.LastIndex = raft.Index(binary.LittleEndian.Uint64(b[16:]))
	r.LastTerm = raft.Term(binary.LittleEndian.Uint64(b[24:]))
	if b = b[tombstoneBytes:]; len(b) > 0 {
		if r.Members, err = raft.DecodeConfiguration(b); err != nil {
			return r, tombstoneFile(name).WrapError(dir, err)
		}
	}
	return r, nil
}

// tombstoneOf computes the tombstone of a group from the data directory. The group is not joined.
func (h *Host) tombstoneOf(id raft.GroupID) (r tombstone, err error) {
	if rejoined, _ := h.registry.wasRemoved(id); rejoined {
		if r, err = readTombstone(h.config.FS, h.removedDir(), rejoinedName(id)); err != nil {
			return r, err
		}
	}
	log := logState(h.log.Group(id))
	if log.HardState != (raft.HardState{}) { // else the member has changed nothing since it came back
		r.HardState = log.HardState
	}
	var now tombstone
	now.advance(log.Last, log.LastTerm())
	now.advance(h.snapshots.End(id)) // it may be newer than the log, and was acknowledged all the same
	r.advance(now.LastIndex, now.LastTerm)
	if r.CurrentTerm < r.LastTerm { // see resetTo
		r.HardState = raft.HardState{CurrentTerm: r.LastTerm}
	}
	if r.LastIndex != now.LastIndex || r.LastTerm != now.LastTerm {
		return r, nil // the members of a shorter log may be from before this one was added, and it would not vote
	}
	if d, err := readGroup(h.config.Dir, id, h.log, h.snapshots); err == nil && len(d.Configuration.Members) > 0 {
		r.Members = d.Configuration.Configuration // without them the member asks nobody, and waits for the leader
	}
	return r, nil
}
