package host

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"path"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
)

// tombstone is what a host keeps of a removed group: the term, vote and last entry that its member has promised to the
// others. If the group is joined again, the new member honours them (raft/former.go).
type tombstone struct {
	raft.HardState
	raft.Former
	repair bool // the log was corrupt, so the state machine may be ahead of it
}

// tombstoneFile describes a group's tombstone on disk: current term, vote, index and term of the last entry, all u64,
// and then the last configuration, encoded as in a log entry, or nothing.
func tombstoneFile(name string) *datadir.File {
	return &datadir.File{
		Name: name, Noun: "a tombstone", Magic: "BALSARM1", BodyBytes: tombstoneBytes + 64<<10, Varies: true,
		Mirror: path.Join("..", datadir.MirrorDir, datadir.RemovedDir),
	}
}

const (
	tombstoneBytes = 4 * 8
	repairMagic    = "BALSARP1" // of the tombstone of a repair
)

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
	file := tombstoneFile(name)
	if r.repair {
		file.Magic = repairMagic
	}
	return file.Write(fsys, dir, r.body())
}

func readTombstone(fsys vfs.FS, dir, name string) (r tombstone, err error) {
	file := tombstoneFile(name)
	b, err := file.Read(fsys, dir)
	if r.repair = errors.Is(err, ErrCorrupt) && !errors.Is(err, datadir.ErrChecksum); r.repair {
		file.Magic = repairMagic
		b, err = file.Read(fsys, dir)
	}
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
	r.merge(h.promisesOf(h.log.Summary(id)))
	return r, nil
}

// promisesOf returns the tombstone of a log and the group's snapshots.
func (h *Host) promisesOf(had wal.Summary) (r tombstone) {
	log := logState(had.Recovered)
	r.HardState = log.HardState
	r.advance(log.Last, log.LastTerm())
	r.advance(h.snapshots.End(had.Group)) // it may be newer than the log, and was acknowledged all the same
	if r.CurrentTerm < r.LastTerm {       // see resetTo
		r.HardState = raft.HardState{CurrentTerm: r.LastTerm}
	}
	// Without them the member asks nobody, and waits for a leader.
	r.Members, _ = raft.DecodeConfiguration(h.lastMembers(had).Data)
	return r
}

// noteMembers gives the WAL's summary a configuration that only a snapshot has. A member that loses the snapshot would
// otherwise vote by the initial members, and ask those for its entries.
func (h *Host) noteMembers(id raft.GroupID) error {
	return h.log.NoteMembers(id, h.lastMembers(h.log.Summary(id)))
}

// lastMembers returns the last configuration in a log and the group's snapshots.
func (h *Host) lastMembers(had wal.Summary) raft.Entry {
	members, log := had.Members, logState(had.Recovered)
	if n := len(had.Configurations); n > 0 && members.Index == 0 { // a later one was truncated
		if es, err := h.log.Entries(had.Group, had.Configurations[n-1], had.Configurations[n-1], 0); err == nil {
			members = es[0]
		}
	}
	m, ok, _ := h.snapshots.Latest(had.Group)
	if ok && (m.Index >= members.Index || m.Index >= log.First && !holds(log, m)) {
		return raft.Entry{Index: m.Index, Data: m.Configuration}
	}
	return members
}

// merge adds what the member has promised since.
func (r *tombstone) merge(now tombstone) {
	if now.CurrentTerm > r.CurrentTerm || now.CurrentTerm == r.CurrentTerm && r.VotedFor == 0 {
		r.HardState = now.HardState
	}
	// The members of a shorter log may be from before this one was added, and it would not vote.
	r.advance(now.LastIndex, now.LastTerm)
	if r.LastIndex == now.LastIndex && r.LastTerm == now.LastTerm && len(now.Members.Members) > 0 {
		r.Members = now.Members
	}
}

// markRepairing durably writes the tombstone of a group that is about to lose entries.
func (h *Host) markRepairing(id raft.GroupID, now tombstone) error {
	h.repairs.files.RLock()
	defer h.repairs.files.RUnlock()
	fsys, dir := h.config.FS, h.removedDir()
	r, err := readTombstone(fsys, dir, rejoinedName(id))
	if errors.Is(err, fs.ErrNotExist) {
		err = fsys.MkdirAll(dir)
	}
	if err != nil {
		return err
	}
	r.merge(now)
	r.repair = true
	if err := r.write(fsys, dir, rejoinedName(id)); err != nil {
		return err
	}
	h.registry.noteRemoved(id, true)
	h.repairs.setPending(id, true)
	return nil
}
