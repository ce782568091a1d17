package host

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

// repairSnapshots deals with a group's corrupt and missing snapshots before it is recovered. An older snapshot will do
// if the log reaches back to it. Otherwise the log cannot be applied, and the member starts over without it.
func (g *Group) repairSnapshots(founders raft.Configuration) error {
	h := g.host
	had := h.log.Summary(g.id)
	log := logState(had.Recovered)
	usable, err := g.verifySnapshots(log.First - 1)
	if err != nil {
		return err
	}
	corrupt, cause := h.snapshots.Corrupt(g.id)
	newest, ok, err := h.snapshots.Latest(g.id)
	if errors.Is(err, snapshot.ErrUnsupported) || cause == nil && usable {
		return nil
	}
	cause = cmp.Or(cause, checkGap(h.config.Dir, log, newest, ok))
	// A snapshot that was received counts as acknowledged before the log is reset to it.
	received := err != nil && !holds(log, corrupt[len(corrupt)-1])
	if !usable {
		if usable, err = g.restoreFromMirror(log); err != nil {
			return err
		}
		corrupt, _ = h.snapshots.Corrupt(g.id) // the copy may have replaced one
	}
	former := h.promisesOf(had)
	members := former.Members
	if len(members.Members) == 0 {
		members = founders
	}
	loses := !usable || received
	if loses && h.isAlone(members) {
		return errLastCopy(cause)
	}
	h.reportCorruption(cause)
	if loses {
		if err := h.markRepairing(g.id, former); err != nil {
			return err
		}
	}
	if !usable {
		return h.setLogAside(had.Recovered)
	}
	return h.removeCorrupt(corrupt)
}

// verifySnapshots reads the snapshots that a log can follow which starts after base, and reports whether there is an
// intact one, or none is needed. To find corruption during the restore would leave the state machine half restored.
func (g *Group) verifySnapshots(base raft.Index) (usable bool, _ error) {
	g.recovering = true
	defer func() { g.recovering = false }()
	for _, m := range slices.Backward(g.host.snapshots.List(g.id)) {
		if m.Index < base {
			break
		}
		switch err := g.verify(g.host.snapshots, m); {
		case errors.Is(err, snapshot.ErrCorrupt):
		case err != nil || !m.Small: // chooseSnapshot goes back no further than to a full one
			return true, err
		default:
			usable = true
		}
	}
	return usable || base == 0, nil
}

func (h *Host) removeCorrupt(corrupt []snapshot.Meta) (err error) {
	for _, m := range corrupt {
		err = errors.Join(err, h.snapshots.Remove(m))
	}
	return errors.Join(err, h.config.FS.SyncDir(path.Join(h.config.Dir, datadir.SnapshotsDir)))
}

// asideDir has the log of a group that has lost its snapshot, until the group is repaired. Its last entries may be the
// only copies.
func (h *Host) asideDir(id raft.GroupID) string {
	return path.Join(h.config.Dir, datadir.EvidenceDir, "group-"+removedName(id))
}

// setLogAside moves a group's log and snapshots to asideDir. Its tombstone is durable.
func (h *Host) setLogAside(had wal.Recovered) error {
	fsys, dir := h.config.FS, h.asideDir(had.Group)
	if err := errors.Join(h.beginRepair(), h.removeAsideLog(dir)); err != nil {
		return err
	}
	aside, err := wal.Open(fsys, dir, h.oldWALOptions(dir))
	if err == nil {
		err = errors.Join(copyLogs(aside, h.log, []wal.Recovered{had}), aside.Close())
	}
	// The snapshots go first: a start would take an outdated one without a log for the whole state.
	if err == nil {
		err = h.setSnapshotsAside(had.Group)
	}
	if err == nil {
		err = errors.Join(h.deleteSnapshots(had.Group), fsys.SyncDir(path.Join(h.config.Dir, datadir.SnapshotsDir)))
	}
	if err == nil {
		err = h.log.Remove(had.Group)
	}
	if err != nil {
		return errorf("balsa: move the log of group %d to %s: %w", datadir.PublicID(had.Group), dir, err)
	}
	return nil
}

// removeAsideLog removes what an interrupted setLogAside has copied, but not the snapshots that it has moved.
func (h *Host) removeAsideLog(dir string) error {
	names, err := datadir.List(h.config.FS, dir)
	for _, name := range names {
		if !strings.HasPrefix(name, "snap-") {
			err = errors.Join(err, h.config.FS.Remove(path.Join(dir, name)))
		}
	}
	return err
}

func (h *Host) setSnapshotsAside(id raft.GroupID) error {
	dir := path.Join(h.config.Dir, datadir.SnapshotsDir)
	names, err := datadir.List(h.config.FS, dir)
	for _, name := range names {
		if err == nil && strings.HasPrefix(name, "snap-"+removedName(id)) && path.Ext(name) == "" {
			err = datadir.Move(h.config.FS, path.Join(dir, name), path.Join(h.asideDir(id), name))
		}
	}
	return err
}

// dropAside removes asideDir, but keeps its newest snapshot as evidence.
func (h *Host) dropAside(id raft.GroupID) {
	dir := h.asideDir(id)
	names, _ := datadir.List(h.config.FS, dir)
	for _, name := range names {
		if strings.HasPrefix(name, "snap-") {
			h.config.FS.Rename(path.Join(dir, name), h.snapshotEvidence()) // if that fails, it is removed
		}
	}
	h.removeEvidence(dir)
}

func (h *Host) snapshotEvidence() string {
	return path.Join(h.config.Dir, datadir.EvidenceDir, "snapshot")
}

func (h *Host) oldWALOptions(dir string) wal.Options {
	id := cmp.Or(h.config.Log.ID, h.Identity().Incarnation)
	return wal.Options{ID: id, SegmentBytes: finishSegmentBytes, Summary: path.Join(dir, whenRebuilt)}
}
