package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa/vfs"
)

// FenceFile has the IDs of the old and of the new cluster, u64 each. It applies only while the directory belongs to the
// old one, so a forced new cluster lifts it.
var FenceFile = File{Name: "fenced", Noun: "a fence", Magic: "BALSAFE1", BodyBytes: 16}

// Fence records that successor has replaced cluster.
func Fence(fsys vfs.FS, dir string, cluster, successor uint64) error {
	le := binary.LittleEndian
	return FenceFile.Write(fsys, dir, le.AppendUint64(le.AppendUint64(nil, cluster), successor))
}

// CheckFence returns an error that wraps ErrFenced if dir is fenced in the given cluster.
func CheckFence(fsys vfs.FS, dir string, cluster uint64) error {
	body, err := FenceFile.Read(fsys, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || binary.LittleEndian.Uint64(body) != cluster:
		return err
	}
	return FencedError(dir, cluster, binary.LittleEndian.Uint64(body[8:]))
}

// SetAside empties a Fenced or BootstrappedTwice directory, and returns the subdirectory that has its files. No
// replacement deletes that. After a crash the directory is Empty, or still of its kind.
func SetAside(fsys vfs.FS, s State) (kept string, _ error) {
	marker, joins := FenceFile, s.Successor
	if s.Kind == BootstrappedTwice {
		marker, joins = AloneFile, s.ClusterID
	}
	// With the incarnation, the files of two directories are never merged.
	old := fmt.Sprintf("before-%x-%x", joins, s.Incarnation)
	in := Install{fsys, s.Dir, Layout{Old: old, Stay: []string{IdentityName, marker.Name}}}
	if err := HealIdentity(fsys, s.Dir); err != nil { // its mirror is about to move
		return "", err
	}
	if err := in.Clear(); err != nil {
		return "", err
	}
	if err := RemoveAll(fsys, in.path(IdentityName)); err != nil { // first, or the member could start without its files
		return "", err
	}
	return in.path(old), RemoveAll(fsys, in.path(marker.Name))
}
