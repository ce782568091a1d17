package directory

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	rejoinedSuffix = ".joined"
)

func RemovedName(id raft.GroupID) string { return fmt.Sprintf("%016x", uint64(id)) }

func RejoinedName(id raft.GroupID) string { return RemovedName(id) + rejoinedSuffix }

// ReadRemoved returns the groups that were removed from the data directory dir, and those that were joined again since.
// A group that is in both lists was removed once more, and counts as removed.
func ReadRemoved(fsys vfs.FS, dir string) (removed, rejoined []raft.GroupID, err error) {
	names, err := fsys.List(fspath.Join(dir, datadir.RemovedDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, errorf("balsa: list removed groups: %w", err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".new") { // a temporary file that a crash has left: see datadir.File
			continue
		}
		list := &removed
		number, joined := strings.CutSuffix(name, rejoinedSuffix)
		if joined {
			list = &rejoined
		}
		id, err := strconv.ParseUint(number, 16, 64)
		if err != nil || RemovedName(raft.GroupID(id)) != number {
			return nil, nil, fmt.Errorf("balsa: %s is not a valid tombstone file name",
				fspath.Join(dir, datadir.RemovedDir, name))
		}
		*list = append(*list, raft.GroupID(id))
	}
	return removed, rejoined, nil
}

// Tombstone is what a host keeps of a removed group: the term, vote and last entry that its member has reported to the
// others. If the group is joined again, the new member honors them (raft/rejoin.go).
type Tombstone struct {
	raft.HardState
	raft.Former
	Repair bool // the log was corrupt, so the state machine may be ahead of it
}

// TombstoneFile describes a group's tombstone on disk: current term, vote, index and term of the last entry, all u64,
// and then the last configuration, encoded as in a log entry, or nothing.
func TombstoneFile(name string) *datadir.File {
	return &datadir.File{
		Name: name, Noun: "a tombstone", Magic: "BALSARM1", BodyBytes: tombstoneBytes + 64<<10, Varies: true,
		Mirror: fspath.Join("..", datadir.MirrorDir, datadir.RemovedDir),
	}
}

const (
	tombstoneBytes = 4 * 8
	repairMagic    = "BALSARP1" // marks the tombstone of a repair
)

func (r *Tombstone) IsEmpty() bool { return r.HardState == raft.HardState{} && r.LastIndex == 0 }

// Advance records that the member's log or snapshot ended with the given entry.
func (r *Tombstone) Advance(last raft.Index, term raft.Term) {
	if term > r.LastTerm || term == r.LastTerm && last > r.LastIndex {
		r.LastIndex, r.LastTerm = last, term
	}
}

func (r *Tombstone) Body() []byte {
	b := binary.LittleEndian.AppendUint64(nil, uint64(r.CurrentTerm))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.VotedFor))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.LastIndex))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.LastTerm))
	if len(r.Members.Members) > 0 {
		b = raft.AppendConfiguration(b, r.Members)
	}
	return b
}

func (r *Tombstone) Write(fsys vfs.FS, dir, name string) error {
	file := TombstoneFile(name)
	if r.Repair {
		file.Magic = repairMagic
	}
	return file.Write(fsys, dir, r.Body())
}

func ReadTombstone(fsys vfs.FS, dir, name string) (r Tombstone, err error) {
	file := TombstoneFile(name)
	b, err := file.Read(fsys, dir)
	r.Repair = errors.Is(err, datadir.ErrCorrupt) && !errors.Is(err, datadir.ErrChecksum)
	if r.Repair {
		file.Magic = repairMagic
		b, err = file.Read(fsys, dir)
	}
	if err != nil {
		return r, err
	}
	if len(b) < tombstoneBytes {
		return r, TombstoneFile(name).WrapError(dir, errors.New("it is truncated"))
	}
	r.CurrentTerm = raft.Term(binary.LittleEndian.Uint64(b))
	r.VotedFor = raft.NodeID(binary.LittleEndian.Uint64(b[8:]))
	r.LastIndex = raft.Index(binary.LittleEndian.Uint64(b[16:]))
	r.LastTerm = raft.Term(binary.LittleEndian.Uint64(b[24:]))
	b = b[tombstoneBytes:]
	if len(b) > 0 {
		r.Members, err = raft.DecodeConfiguration(b)
		if err != nil {
			return r, TombstoneFile(name).WrapError(dir, err)
		}
	}
	return r, nil
}

// Merge adds a later term, vote and last entry.
func (r *Tombstone) Merge(now Tombstone) {
	mayHaveVotedSince := now.CurrentTerm == r.CurrentTerm && r.VotedFor == 0
	if now.CurrentTerm > r.CurrentTerm || mayHaveVotedSince {
		r.HardState = now.HardState
	}
	// The configuration of a shorter log may predate this member's addition, and it would then not vote.
	r.Advance(now.LastIndex, now.LastTerm)
	if r.LastIndex == now.LastIndex && r.LastTerm == now.LastTerm && len(now.Members.Members) > 0 {
		r.Members = now.Members
	}
}
