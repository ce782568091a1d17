package host

import (
	"errors"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Restore makes dir the data directory of a member that bootstraps from a backup: see Bootstrap. An invalid header is
// an error before anything is changed. An invalid body leaves a directory in which no member can start.
//
// Restore takes the state and its log position from the backup. Set the other fields of bootstrap as for Bootstrap.
func Restore(fsys vfs.FS, dir string, bootstrap BootstrapData, from io.Reader) (Backup, Identity, error) {
	r, err := ReadBackup(from)
	if err != nil {
		return Backup{}, Identity{}, err
	}
	startFrom(&bootstrap, r.Backup, r)
	id, err := Bootstrap(fsys, dir, bootstrap)
	return r.Backup, id, err
}

// startFrom takes the state and its index from a backup.
func startFrom(b *BootstrapData, backup Backup, state io.Reader) {
	b.Index, b.Term, b.WithSessions = restoredIndex(b, backup.Index), backup.Term, true
	b.State = func(w io.Writer) error {
		_, err := io.Copy(w, state)
		return err
	}
}

// RestoreGroup bootstraps a new group from a backup, with this host as its only member. The group can then be joined,
// and other members added. Its ID must never have been used on any host: nothing else distinguishes it from the group
// that was backed up. After an error the group does not exist.
func (h *Host) RestoreGroup(id raft.GroupID, from io.Reader) (Backup, error) {
	r, err := ReadBackup(from)
	if err != nil {
		return Backup{}, err
	}
	if err := h.registry.claim(id); err != nil {
		return Backup{}, err
	}
	defer h.registry.release(id)
	if slices.Contains(h.Stored(), id) {
		return Backup{}, errorf("%w: group %d", ErrGroupExists, datadir.PublicID(id))
	}
	self := raft.Member{ID: h.config.ID, Suffrage: raft.Voter, Incarnation: h.Identity().Incarnation}
	initial := BootstrapData{Group: id, Members: raft.Configuration{Members: []raft.Member{self}}, Rand: h.config.Rand}
	startFrom(&initial, r.Backup, &directory.InterruptibleReader{From: r, Interrupted: h.registry.err})
	initial.Check = func(written io.Reader) error {
		_, err := io.Copy(io.Discard, &directory.InterruptibleReader{From: written, Interrupted: h.registry.err})
		return err
	}
	if _, err := directory.WriteSnapshot(&initial, h.snapshots); err != nil {
		err = errors.Join(err, h.snapshots.RemoveGroup(id)) // the snapshot remains if only its verification failed
		return r.Backup, errorf("balsa: restore group %d: %w", datadir.PublicID(id), err)
	}
	return r.Backup, nil
}

// ErrGroupExists is wrapped by the error of RestoreGroup if the data directory has data of the group.
var ErrGroupExists = errors.New("balsa: the group already exists on this host")

// indexJumpMax bounds how far the indexes of a restored cluster are ahead of its backup's. It is far below the maximum
// lag of a joining member (raft.indexLeapMax).
const indexJumpMax = 1 << 37

// restoredIndex returns the index at which a cluster starts if it is restored from index i of another cluster.
//
// The old cluster kept running after the backup, and assigned the indexes after i to entries that are not in the
// backup. An application may have given those out, as versions or as IDs. So the new cluster starts at an index that
// the old one cannot have reached: half of indexJumpMax is a week at 100,000 entries per second. For the same reason,
// two clusters restored from one backup should start at different indexes. The members of one cluster must agree, so
// the offset is derived from the cluster ID.
func restoredIndex(b *BootstrapData, i raft.Index) raft.Index {
	seed := b.ClusterID
	if len(b.Members.Members) == 1 {
		seed = b.Rand.Uint64()
	}
	return i + indexJumpMax/2 + raft.Index(seed%(indexJumpMax/2))
}
