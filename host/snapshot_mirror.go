package host

import (
	"errors"
	"io"
	"path"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// The newest metadata-only snapshot of each group is kept twice. Without that small file, an intact log and an intact
// state machine are of no use.

// snapshotMirror returns the store of the copies, and opens it at the first call.
func (h *Host) snapshotMirror() (_ *snapshot.Store, err error) {
	h.opening.Lock()
	defer h.opening.Unlock()
	if h.mirror == nil {
		options := snapshot.Options{ClusterID: h.Identity().ClusterID, Former: h.former}
		h.mirror, err = snapshot.Open(h.config.FS, h.snapshotMirrorDir(), options)
	}
	return h.mirror, err
}

func (h *Host) snapshotMirrorDir() string {
	return path.Join(h.config.Dir, datadir.MirrorDir, datadir.SnapshotsDir)
}

// mirrorSnapshot copies a group's newest snapshot if it has only metadata. An intact copy is kept.
func (h *Host) mirrorSnapshot(id raft.GroupID) {
	m, _, _ := h.snapshots.Latest(id)
	if !m.Small {
		return
	}
	mirror, err := h.snapshotMirror()
	if err == nil && mirror.Verify(m) != nil {
		err = errors.Join(h.config.FS.MkdirAll(h.snapshotMirrorDir()), copySnapshot(mirror, h.snapshots, m),
			mirror.Prune(id, m.Index))
	}
	// The snapshotter and the scrubber may both be here.
	if err != nil && !errors.Is(err, snapshot.ErrBusy) && !errors.Is(err, snapshot.ErrExists) {
		h.logger.Warn("failed to copy the snapshot", "group", uint64(id), "error", err)
	}
}

// restoreFromMirror restores a snapshot from its copy, and reports whether the log continues from that.
func (g *Group) restoreFromMirror(log raft.LogState) (bool, error) {
	if _, ok := g.machine.(SoleKeeper); !ok {
		return false, nil
	}
	mirror, err := g.host.snapshotMirror()
	if err != nil {
		return false, err
	}
	m, ok, _ := mirror.Latest(g.id)
	if !ok || m.Index+1 < log.First || !holds(log, m) {
		return false, nil
	}
	if err = copySnapshot(g.host.snapshots, mirror, m); errors.Is(err, snapshot.ErrCorrupt) {
		return false, nil
	}
	return err == nil, err
}

// removeMirrored removes the copy of a group's snapshot, if there is one.
func (h *Host) removeMirrored(id raft.GroupID) error {
	if names, err := datadir.List(h.config.FS, h.snapshotMirrorDir()); len(names) == 0 {
		return err
	}
	mirror, err := h.snapshotMirror()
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
