package datadir

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// The files "history" and "stopped" are used to detect reverted data directories. Each starts with the identity of its
// directory, and counts as empty under any other. So a forced new cluster or a restore clears both atomically.

var (
	historyFile = File{Name: "history", Noun: "a history", Magic: "BALSAHI1", BodyBytes: 4 << 20, Varies: true}
	stoppedFile = File{
		Name: "stopped", Noun: "a stop marker", Magic: "BALSAST1", BodyBytes: 4 << 20, Varies: true,
	}
)

// RevertEvidence is the content of the file "history": what a member keeps outside its WAL so that it and its peers can
// detect a directory that was reverted to an older copy. Package internal/host/revert has the rules. Losing it weakens
// the detection of a revert, and of a lost WAL.
type RevertEvidence struct {
	Starts  []Start     // oldest first
	Peers   []PeerStamp // in the order of their first stamps
	Commits []Commit    // ascending by group

	Fingerprints []lineage.Fingerprint // oldest first
}

// Start is a start of the member. It wrote the WAL batches after Position, up to the Position of the next one.
type Start struct{ Position, ID uint64 }

// PeerStamp is the highest stamp that a peer has sent from one data directory.
type PeerStamp struct {
	Peer        raft.NodeID
	Incarnation uint64
	stamp.Stamp
}

// Commit is an entry that the member knew to be committed in the term KnownIn.
type Commit struct {
	Group         raft.GroupID
	Index         raft.Index
	Term, KnownIn raft.Term
}

// Stopped records why the member, or some of its groups, must not start again.
type Stopped struct {
	Reverts     []Revert // at most one
	LostWrites  []LostWrite
	Divergences []Divergence
}

// Divergence is a group whose state machine applied the entries (After, Last] differently from a majority.
type Divergence struct {
	Group       raft.GroupID
	After, Last raft.Index
}

// Revert records that Peer has seen the WAL at Position, and that the data directory is missing that batch. Position
// zero records that Peer lists another directory or key for this member.
type Revert struct {
	Peer     raft.NodeID
	Position uint64
}

// LostWrite records that Leader is missing some of the entries up to Committed.
type LostWrite struct {
	Group     raft.GroupID
	Leader    raft.NodeID
	Committed raft.Index
}

// ReadRevertEvidence returns the evidence in dir. It is empty if there is none, or on an error.
func ReadRevertEvidence(fsys vfs.FS, dir string, id Identity) (RevertEvidence, error) {
	return readLists(&historyFile, fsys, dir, id, decodeRevertEvidence)
}

func decodeRevertEvidence(r *listReader) RevertEvidence {
	return RevertEvidence{
		nextList[Start](r), nextList[PeerStamp](r), nextList[Commit](r), nextList[lineage.Fingerprint](r),
	}
}

// Write durably replaces the evidence in dir.
func (h RevertEvidence) Write(fsys vfs.FS, dir string, id Identity) error {
	return historyFile.Write(fsys, dir, h.appendTo(id.body()))
}

func (h RevertEvidence) appendTo(b []byte) []byte {
	b = appendList(appendList(b, h.Starts), h.Peers)
	return appendList(appendList(b, h.Commits), h.Fingerprints)
}

// ReadStopped returns the stop marker in dir. It is empty if there is none, or on an error.
func ReadStopped(fsys vfs.FS, dir string, id Identity) (Stopped, error) {
	return readLists(&stoppedFile, fsys, dir, id, decodeStopped)
}

func decodeStopped(r *listReader) Stopped {
	return Stopped{nextList[Revert](r), nextList[LostWrite](r), nextList[Divergence](r)}
}

// Write durably replaces the stop marker in dir.
func (s Stopped) Write(fsys vfs.FS, dir string, id Identity) error {
	return stoppedFile.Write(fsys, dir, s.appendTo(id.body()))
}

func (s Stopped) appendTo(b []byte) []byte {
	return appendList(appendList(appendList(b, s.Reverts), s.LostWrites), s.Divergences)
}

var errMalformed = Corrupt(errors.New("the file is corrupt"))

func readLists[T any](f *File, fsys vfs.FS, dir string, id Identity, decode func(*listReader) T) (empty T, _ error) {
	body, err := f.Read(fsys, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return empty, nil
	case errors.Is(err, ErrCorrupt):
		return empty, errMalformed // without the advice to replace the member
	case err != nil || len(body) < identityBytes || identityOf(body) != id:
		return empty, err
	}
	r := listReader{rest: body[identityBytes:]}
	if v := decode(&r); r.isDone() {
		return v, nil
	}
	return empty, errMalformed
}

// appendList appends a count u32, and the fields of each item as u64.
func appendList[T any](b []byte, items []T) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(items)))
	b, _ = binary.Append(b, binary.LittleEndian, items) // fails only for types without a fixed size
	return b
}

type listReader struct {
	rest  []byte
	short bool
}

func (r *listReader) isDone() bool { return !r.short && len(r.rest) == 0 }

func nextList[T any](r *listReader) []T {
	size := binary.Size(new(T))
	if len(r.rest) < 4 || binary.LittleEndian.Uint32(r.rest) > uint32((len(r.rest)-4)/size) {
		r.short = true
		return nil
	}
	items := make([]T, binary.LittleEndian.Uint32(r.rest))
	binary.Decode(r.rest[4:], binary.LittleEndian, items) // the size was checked
	r.rest = r.rest[4+len(items)*size:]
	return items
}
