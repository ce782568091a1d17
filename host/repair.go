package host

import (
	"errors"
	"io/fs"
	"path"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/dirpin"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wal"
)

// repairError describes the group's repair in progress, or is nil.
func (g *Group) repairError() error {
	if err := g.repairErr.Load(); err != nil {
		return *err
	}
	return valueOf(g.host.corruption.Load())
}

// A running member has its state, and the terms of its log, in memory. So it needs no peer to repair its files: it
// writes a new snapshot, compacts the entries that it cannot read, and lets the WAL evacuate the rest.
//
// That fails only for unreadable entries that it has not applied. Then the host stops, and the next start repairs it.

// startOnlineRepair starts the repair of a corrupt file on a running member. Any part may call it.
func (h *Host) startOnlineRepair(err error) {
	if h.stopIfWiped() {
		return
	}
	h.repairs.ReportCorruption(err)
	err = datadir.Corrupt(err)
	h.corruption.Store(&err)
	for _, g := range h.registry.all() {
		g.notify(NoticeRepair, 0, err)
		if raft.NodeID(g.leader.Load()) == h.config.ID {
			g.Transfer(0) // more of this disk may be corrupt, and peers catch up from the leader's
		}
	}
	h.preparer.wake()
}

// stopIfWiped stops the host if its directory was emptied or exchanged. A repair would leave files without an identity, on
// which no member can start.
func (h *Host) stopIfWiped() bool {
	if h.stopIfDirLost() {
		return true
	}
	_, err := datadir.ReadManifest(h.config.FS, h.config.Dir)
	wiped := errors.Is(err, fs.ErrNotExist)
	if wiped {
		h.haltDeleted(err)
	}
	return wiped
}

func (h *Host) haltDeleted(cause error) {
	h.halt("stopped this member: its data directory was deleted",
		condition.New(condition.Lost, cause, "Mount its volume, or replace this member", ErrCorrupt, ErrReplaced))
}

// pin extends the lock's protection to the WAL's directory, which may be a mount point of its own.
func (h *Host) pin() {
	if lock, ok := h.lock.(dirpin.Pinned); ok {
		lock.Pin(path.Join(h.config.Dir, datadir.WALDir))
	}
}

// stopIfDirLost stops the host if the path of its directory now leads to another one. The file system rejects new files
// there, but writes to the open WAL would still be acknowledged, and the next start would not find them.
func (h *Host) stopIfDirLost() bool {
	lock, ok := h.lock.(dirpin.Pinned)
	if !ok {
		return false
	}
	err := lock.Verify()
	if errors.Is(err, fs.ErrNotExist) {
		h.haltDeleted(err)
	} else if err != nil {
		h.halt("stopped this member: its data directory was exchanged", err)
	}
	return err != nil
}

// repairCorruptSnapshot is startOnlineRepair for a snapshot. Join repairs those of a group that is not running.
func (h *Host) repairCorruptSnapshot(id raft.GroupID, err error) {
	if h.Group(id) != nil {
		h.startOnlineRepair(err)
	}
}

// repairOnline advances the repair, and ends it when no corrupt file is left.
func (p *Preparer) repairOnline() {
	h := p.host
	cause := h.corruption.Load()
	if cause == nil {
		return
	}
	unreadable, pending := h.log.Evacuating()
	for _, r := range unreadable {
		p.dropUnreadable(r, *cause)
	}
	for _, g := range h.registry.all() {
		pending = p.replaceSnapshots(g) || pending
	}
	if pending || !h.corruption.CompareAndSwap(cause, nil) {
		return
	}
	p.snapshotting = nil
	h.logger.Info("repaired the data directory")
	for _, g := range h.registry.all() {
		g.notify(NoticeRepair, 0, g.repairError())
	}
}

// maySnapshot limits a repair to one snapshot of a group between two calls of Rest. On a full disk each one fails.
func (p *Preparer) maySnapshot(g *Group) bool {
	if p.snapshotting[g.id] || g.snapshots.busy.Load() {
		return false
	}
	if p.snapshotting == nil {
		p.snapshotting = map[raft.GroupID]bool{}
	}
	p.snapshotting[g.id] = true
	p.host.config.FS.MkdirAll(path.Join(p.host.config.Dir, datadir.SnapshotsDir)) // if that fails, so does the snapshot
	return true
}

// dropUnreadable requests a compaction that removes unreadable entries.
func (p *Preparer) dropUnreadable(r wal.Range, cause error) {
	h := p.host
	switch g, found := h.Group(r.Group), h.log.Group(r.Group); {
	case found.FirstIndex == 0 || found.FirstIndex > r.Last:
	case directory.IsFounders(found):
		h.rewriteInitialMembers(r.Group)
	case g == nil && h.registry.isClaimed(r.Group): // it is being joined, or is leaving
	case g == nil || g.Err() != nil:
		h.fail(cause)
	case g.Status().AppliedIndex >= r.Last && p.maySnapshot(g):
		compactable{group: g, snapshot: true}.request(1)
	}
}

// rewriteInitialMembers replaces an unreadable record of a group's initial members. A record written by 0.2.0 is not in
// the summary, and is dropped: once the group has had a leader, its log has the members too.
func (h *Host) rewriteInitialMembers(at raft.GroupID) {
	h.repairs.Files.Lock() // excludes Remove
	defer h.repairs.Files.Unlock()
	h.joins.writing <- struct{}{} // excludes Join
	defer func() { <-h.joins.writing }()
	if record := h.log.Summary(at).Members.Data; len(record) > 0 {
		h.checkLog(h.log.Append([]wal.Save{directory.FoundersSave(at, record)}))
	} else {
		h.checkLog(h.log.Remove(at))
	}
	h.preparer.wake()
}

// replaceSnapshots replaces a group's corrupt snapshots, and reports whether that is still in progress.
func (p *Preparer) replaceSnapshots(g *Group) (pending bool) {
	h := p.host
	corrupt, _ := h.snapshots.Corrupt(g.id)
	if len(corrupt) == 0 || g.Err() != nil {
		return false
	}
	if _, _, err := h.snapshots.Latest(g.id); err == nil {
		return h.repairs.RemoveCorrupt(corrupt) != nil
	}
	if p.maySnapshot(g) {
		h.applier.put(applyWork{group: g, corrupt: corrupt[len(corrupt)-1].Index})
	}
	return true
}

// isRepairable reports whether the host can continue after it has failed to read entries: they are committed, and were
// for a peer, which gets a snapshot instead.
func (w loadWork) isRepairable(err error) bool {
	var corrupt *wal.CorruptError
	if errors.Is(err, wal.ErrFailed) || !errors.As(err, &corrupt) {
		return false
	}
	isForPeer := w.load.For != 0
	return isForPeer && corrupt.Lost[0].Last <= w.group.Status().CommitIndex
}
