package datadir

import (
	"encoding/binary"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

var (
	// FenceFile has the IDs of the old and of the new cluster, u64 each. It applies only while the directory belongs to
	// the old one, so a forced new cluster lifts it.
	FenceFile = File{Name: "fenced", Noun: "a fence", Magic: "BALSAFE1", BodyBytes: 16}
	// AloneFile marks a directory that has bootstrapped a cluster alone, until there is another voter. It has a member
	// ID, u64: zero, or the member of another cluster with the same ID that has connected.
	AloneFile = File{Name: "alone", Noun: "a bootstrap marker", Magic: "BALSAAL1", BodyBytes: 8, Mirror: MirrorDir}
)

// Kind is the state of a data directory. If several apply, it is the first.
type Kind uint8

const (
	// Forked has committed entries that the leader lacks. It may be the only copy, so nothing may replace it.
	Forked Kind = iota + 1
	// Discarding is in the middle of Replace, which has to be called again.
	Discarding
	// Recovering is in the middle of "balsa recover apply", which has to be run again.
	Recovering
	// Unreadable has an identity file that is corrupt, of a later version or of a partial restore: see State.Err.
	Unreadable
	// Restored has no identity yet, but a committed AutoRestore, which Install.Finish completes.
	Restored
	// Restoring has no identity yet, and an AutoRestore that is not committed.
	Restoring
	// Unidentified has a WAL or snapshots, but has lost its identity.
	Unidentified
	// Empty has no member.
	Empty
	// Fenced belongs to a cluster that a recovery has replaced.
	Fenced
	// BootstrappedTwice has started a second cluster with the ID of an existing one.
	BootstrappedTwice
	// Reverted is an older copy of the member's directory.
	Reverted
	// Diverged has a group whose state differs from the majority's.
	Diverged
	// Usable has no marker that keeps it from starting. Its WAL, snapshots and store may still be corrupt.
	Usable
)

// State is the result of Inspect.
type State struct {
	Kind Kind
	Manifest
	Stopped
	Err       error       // of ReadManifest
	Replacing bool        // see ReplacingName
	Plan      string      // if Recovering: the path of the plan
	Successor uint64      // if Fenced: the new cluster
	Witness   raft.NodeID // if BootstrappedTwice: a member of the existing cluster
}

// Inspect reads the metadata of a data directory, which need not exist, and changes nothing. It fails only if the
// directory cannot be listed. A corrupt marker counts as absent here; its reader at the start decides what that means.
func Inspect(fsys vfs.FS, dir string) (s State, _ error) {
	names, err := List(fsys, dir)
	if err != nil {
		return s, err
	}
	s.Replacing = slices.Contains(names, ReplacingName)
	if s.Manifest, s.Err = ReadManifest(fsys, dir); s.Err == nil {
		s.readMarkers(fsys, dir, names)
	}
	switch {
	case len(s.LostWrites) > 0:
		s.Kind = Forked
	case slices.Contains(names, Replacement.Clearing):
		s.Kind = Discarding
	case s.Plan != "":
		s.Kind = Recovering
	case ioError(s.Err) != nil:
		s.Kind = Unreadable
	case s.Err != nil:
		s.Kind, err = kindWithoutIdentity(fsys, dir, names)
	case s.Successor != 0:
		s.Kind = Fenced
	case s.Witness != 0:
		s.Kind = BootstrappedTwice
	case len(s.Reverts) > 0:
		s.Kind = Reverted
	case len(s.Divergences) > 0:
		s.Kind = Diverged
	default:
		s.Kind = Usable
	}
	return s, err
}

func (s *State) readMarkers(fsys vfs.FS, dir string, names []string) {
	le := binary.LittleEndian
	s.Stopped, _ = ReadStopped(fsys, dir, s.Identity)
	if body, err := FenceFile.Read(fsys, dir); err == nil && le.Uint64(body) == s.ClusterID {
		s.Successor = le.Uint64(body[8:])
	}
	if body, err := AloneFile.Read(fsys, dir); err == nil && len(s.Former) == 0 { // a new cluster has a unique ID
		s.Witness = raft.NodeID(le.Uint64(body))
	}
	for _, name := range names {
		if committed, _ := path.Match("recovery-*.*", name); committed {
			if waits, _ := exists(fsys, path.Join(dir, name, IdentityName)); waits {
				s.Plan = path.Join(dir, name, PlanName)
			}
		}
	}
}

func kindWithoutIdentity(fsys vfs.FS, dir string, names []string) (Kind, error) {
	if slices.Contains(names, AutoRestore.Work) {
		staged, err := List(fsys, path.Join(dir, AutoRestore.Work))
		if slices.Contains(staged, path.Base(AutoRestore.Filling)) {
			return Restored, nil
		} else if err != nil || len(staged) > 0 {
			return Restoring, err
		}
	}
	for _, in := range [][2]string{{WALDir, segmentPrefix}, {SnapshotsDir, "snap-"}} {
		files, err := List(fsys, path.Join(dir, in[0]))
		if err != nil || slices.ContainsFunc(files, func(name string) bool { return strings.HasPrefix(name, in[1]) }) {
			return Unidentified, err
		}
	}
	return Empty, nil
}

// Lock locks the data directory against other processes until the result is closed.
func Lock(fsys vfs.FS, dir string) (io.Closer, error) {
	lock, err := fsys.Lock(path.Join(dir, LockName))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, errorf("balsa: the data directory %s is in use: %w", dir, vfs.ErrLocked)
	}
	if err != nil {
		return nil, errorf("balsa: lock the data directory %s: %w", dir, err)
	}
	return lock, nil
}
