package host

import (
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// onlineRepair is the preparer's state of a repair from memory.
type onlineRepair struct {
	snapshotting map[raft.GroupID]bool // see maySnapshot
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
	p.repair.snapshotting = nil
	h.logger.Info("repaired the data directory")
	for _, g := range h.registry.all() {
		g.notify(NoticeRepair, 0, g.repairError())
	}
}

// maySnapshot limits a repair to one snapshot of a group between two calls of Rest. On a full disk each one fails.
func (p *Preparer) maySnapshot(g *Group) bool {
	if p.repair.snapshotting[g.id] || g.snapshots.busy.Load() {
		return false
	}
	if p.repair.snapshotting == nil {
		p.repair.snapshotting = map[raft.GroupID]bool{}
	}
	p.repair.snapshotting[g.id] = true
	snapshots := fspath.Join(p.host.config.Dir, datadir.SnapshotsDir)
	p.host.config.FS.MkdirAll(snapshots) // if that fails, so does the snapshot
	return true
}

// dropUnreadable requests a compaction that removes unreadable entries.
func (p *Preparer) dropUnreadable(r wal.Range, cause error) {
	h := p.host
	switch g, found := h.Group(r.Group), h.log.Group(r.Group); {
	case found.FirstIndex == 0 || found.FirstIndex > r.Last:
	case directory.IsInitialMembers(found):
		p.rewriteInitialMembers(r.Group)
	case g == nil && h.registry.isClaimed(r.Group): // it is being joined, or is leaving
	case g == nil || g.Err() != nil:
		h.fail(cause)
	case g.Status().AppliedIndex >= r.Last && p.maySnapshot(g):
		compactable{group: g, snapshot: true}.request(1)
	}
}

// rewriteInitialMembers replaces an unreadable record of a group's initial members. A record written by 0.2.0 is not in
// the summary, and is dropped: once the group has had a leader, its log has the members too.
func (p *Preparer) rewriteInitialMembers(at raft.GroupID) {
	h := p.host
	h.repairs.Files.Lock() // excludes Remove
	defer h.repairs.Files.Unlock()
	h.joins.writing <- struct{}{} // excludes Join
	defer func() { <-h.joins.writing }()
	if record := h.log.Summary(at).Members.Data; len(record) > 0 {
		h.checkLog(h.log.Append([]wal.Save{directory.InitialMembersSave(at, record)}))
	} else {
		h.checkLog(h.log.Remove(at))
	}
	p.wake()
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

// finishFetches drops the tombstones of groups that have caught up.
func (p *Preparer) finishFetches() {
	h := p.host
	for _, g := range p.inbox.Take(nil) {
		h.repairs.Files.Lock()
		//mutant:true repair-drops-later-tombstone
		if g.Err() == nil { // otherwise Remove may have written another tombstone
			h.repairs.DropTombstone(g.id)
		}
		h.repairs.Files.Unlock()
		if g.Err() == nil && h.repairs.IsPending(g.id) { // the disk has failed; Rest retries
			p.inbox.EnqueueNoWake(g)
			continue
		}
		g.repairErr.Store(nil)
		h.logger.Info("repaired the log from the other members", "group", uint64(g.id))
		g.notify(NoticeRepair, 0, g.repairError())
	}
}
