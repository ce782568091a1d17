package repair

import (
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// The newest metadata-only snapshot of each group has a mirror copy. Without that small file, an intact log and an
// intact state machine are useless.

// snapshotMirror returns the store of the copies, and opens it at the first call.
func (d *Dir) snapshotMirror() (_ *snapshot.Store, err error) {
	d.opening.Lock()
	defer d.opening.Unlock()
	if d.mirror == nil {
		options := snapshot.Options{ClusterID: d.host.Identity().ClusterID, PreviousIDs: d.previousIDs}
		d.mirror, err = snapshot.Open(d.config.FS, d.snapshotMirrorDir(), options)
	}
	return d.mirror, err
}

func (d *Dir) snapshotMirrorDir() string {
	return fspath.Join(d.config.Dir, datadir.MirrorDir, datadir.SnapshotsDir)
}

// MirrorSnapshot copies a group's newest snapshot if it has only metadata. An intact copy is kept.
func (d *Dir) MirrorSnapshot(id raft.GroupID) {
	m, _, _ := d.snapshots.Latest(id)
	if !m.Small {
		return
	}
	mirror, err := d.snapshotMirror()
	if err == nil && mirror.Verify(m) != nil {
		err = errors.Join(d.config.FS.MkdirAll(d.snapshotMirrorDir()), copySnapshot(mirror, d.snapshots, m),
			mirror.Prune(id, m.Index))
	}
	// The snapshotter and the scrubber may run this concurrently.
	if err != nil && !errors.Is(err, snapshot.ErrBusy) && !errors.Is(err, snapshot.ErrExists) {
		d.logger.Warn("failed to copy the snapshot", "group", uint64(id), "error", err)
	}
}

// restoreFromMirror restores a snapshot from its copy, and reports whether the log continues from that.
func (d *Dir) restoreFromMirror(g Group, log raft.LogState) (bool, error) {
	if !g.MetadataOnly {
		return false, nil
	}
	mirror, err := d.snapshotMirror()
	if err != nil {
		return false, err
	}
	m, ok, _ := mirror.Latest(g.ID)
	if !ok || m.Index+1 < log.First || !directory.Holds(log, m) {
		return false, nil
	}
	err = copySnapshot(d.snapshots, mirror, m)
	if errors.Is(err, snapshot.ErrCorrupt) {
		return false, nil
	}
	return err == nil, err
}

// removeMirrored removes the copy of a group's snapshot, if there is one.
func (d *Dir) removeMirrored(id raft.GroupID) error {
	if names, err := datadir.List(d.config.FS, d.snapshotMirrorDir()); len(names) == 0 {
		return err
	}
	mirror, err := d.snapshotMirror()
	if err != nil {
		return err
	}
	return mirror.RemoveGroup(id)
}

func copySnapshot(to, from *snapshot.Store, m snapshot.Meta) error {
	r, err := from.Read(m)
	if err != nil {
		return err
	}
	defer r.Close()
	w, err := to.Create(r.Meta())
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := io.Copy(w, r); err != nil {
		return err
	}
	return w.Commit()
}

// SetClusterID is called once Host.Identity has a new cluster ID.
func (d *Dir) SetClusterID(cluster uint64) {
	d.opening.Lock()
	defer d.opening.Unlock()
	if d.mirror != nil {
		d.mirror.SetClusterID(cluster)
	}
}
