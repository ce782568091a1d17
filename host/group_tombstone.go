package host

import (
	"encoding/binary"
	"errors"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// remains is what stays of a member whose group was removed from this host: its promises to the other members. If the
// group is joined again, the new member keeps them (raft/former.go).
type remains struct {
	raft.HardState
	raft.Former
}

// remainsFile describes the file with the remains of a group: current term, vote, index and term of the last entry, all
// u64, and the last configuration, encoded as in an entry of the log, or nothing.
func remainsFile(name string) *smallFile {
	return &smallFile{
		name: name, noun: "a removed group's", magic: "BALSARM1", bodyBytes: remainsBytes + 64<<10, varies: true,
	}
}

const remainsBytes = 4 * 8

func (r *remains) isNothing() bool { return r.HardState == raft.HardState{} && r.LastIndex == 0 }

// reach takes in that the member's log ended with an entry, or that it had a snapshot that does.
func (r *remains) reach(last raft.Index, term raft.Term) {
	if term > r.LastTerm || term == r.LastTerm && last > r.LastIndex {
		r.LastIndex, r.LastTerm = last, term
	}
}

func (r *remains) body() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(r.CurrentTerm))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.VotedFor))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.LastIndex))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.LastTerm))
	if len(r.Members.Members) > 0 {
		b = raft.AppendConfiguration(b, r.Members)
	}
	return b
}

func (r *remains) write(fsys vfs.FS, dir, name string) error {
	return remainsFile(name).write(fsys, dir, r.body())
}

func readRemains(fsys vfs.FS, dir, name string) (r remains, err error) {
	b, err := remainsFile(name).read(fsys, dir)
	if err != nil {
		return r, err
	}
	if len(b) < remainsBytes {
		return r, remainsFile(name).wrong(dir, errors.New("it is cut short"))
	}
	r.CurrentTerm = raft.Term(binary.LittleEndian.Uint64(b))
	r.VotedFor = raft.NodeID(binary.LittleEndian.Uint64(b[8:]))
	r.LastIndex = raft.Index(binary.LittleEndian.Uint64(b[16:]))
	r.LastTerm = raft.Term(binary.LittleEndian.Uint64(b[24:]))
	if b = b[remainsBytes:]; len(b) > 0 {
		if r.Members, err = raft.DecodeConfiguration(b); err != nil {
			return r, remainsFile(name).wrong(dir, err)
		}
	}
	return r, nil
}

// remainsOf returns what is to stay of the member that the data folder has of a group. The group is not joined.
func (h *Host) remainsOf(id raft.GroupID) (r remains, err error) {
	if rejoined, _ := h.directory.wasRemoved(id); rejoined {
		if r, err = readRemains(h.config.FS, h.removedDir(), rejoinedName(id)); err != nil {
			return r, err
		}
	}
	log := logState(h.log.Group(id))
	if log.HardState != (raft.HardState{}) { // else the member has changed nothing since it came back
		r.HardState = log.HardState
	}
	var now remains
	now.reach(log.Last, log.LastTerm())
	now.reach(h.snapshots.End(id)) // it may be newer than the log, and was acknowledged all the same
	r.reach(now.LastIndex, now.LastTerm)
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
