package host

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

func (h *Host) walDir() string { return path.Join(h.config.Dir, datadir.WALDir) }

// openLog opens the WAL, after a rebuild if it is corrupt or missing.
func (h *Host) openLog(missing bool) (*wal.Log, error) {
	fsys, options := h.config.FS, h.config.logOptions(h.Identity().Incarnation)
	options.Corrupt, options.Evidence = h.startOnlineRepair, path.Join(h.config.Dir, datadir.EvidenceDir, "segment")
	summary, err := directory.UnfinishedRebuild(fsys, h.config.Dir)
	switch {
	case err != nil || summary != "":
	//mutant:false deleted-wal-starts-empty
	case missing: // without a summary, wal.Open would start a new log, and this member would vote with it
		summary, err = h.startRebuild(options, directory.MissingWAL(h.config.Dir))
	default:
		log, cause := wal.Open(fsys, h.walDir(), options)
		if !errors.Is(cause, wal.ErrCorrupt) {
			return log, cause
		}
		summary, err = h.startRebuild(options, cause)
	}
	if err != nil {
		return nil, err
	}
	if err := h.rebuild(options, summary); err != nil {
		return nil, errorf("balsa: rebuild the WAL from %s: %w", path.Dir(summary), directory.MarkCorrupt(err))
	}
	return wal.Open(fsys, h.walDir(), options)
}

// startRebuild decides whether a corrupt WAL can be repaired. If so, it writes the old WAL's summary, and returns that
// file's name.
func (h *Host) startRebuild(o wal.Options, cause error) (summary string, _ error) {
	fsys := h.config.FS
	old, err := wal.Salvage(fsys, h.walDir(), o)
	if err != nil {
		return "", err
	}
	plans, err := h.planRebuild(old)
	if err != nil {
		return "", err
	}
	losesEntries := slices.ContainsFunc(plans, func(p rebuildPlan) bool { return p.tombstone.Repair })
	hasPeer := slices.ContainsFunc(plans, func(p rebuildPlan) bool { return h.hasPeer(p) })
	switch {
	case (losesEntries || !old.Summarized) && !hasPeer && len(plans) > 0:
		return "", errLastCopy(cause)
	case !old.Summarized:
		return "", datadir.PromisesLost(cause)
	}
	h.reportCorruption(cause)
	_, dir, err := directory.OldWALs(fsys, h.config.Dir)
	if err == nil {
		err = fsys.MkdirAll(dir)
	}
	if err != nil {
		return "", err
	}
	summary = path.Join(dir, directory.WhileMoving)
	return summary, old.WriteSummary(summary)
}

func (h *Host) hasPeer(p rebuildPlan) bool {
	return !directory.IsFounders(p.Recovered) && !h.isAlone(p.tombstone.Members)
}

// isAlone reports whether this member is the only one. An empty configuration means the initial one.
func (h *Host) isAlone(c raft.Configuration) bool {
	if len(c.Members) == 0 {
		c, _ = datadir.Founders(h.config.FS, h.config.Dir, c)
	}
	return len(c.Members) == 1 && c.Members[0].ID == h.config.ID
}

// rebuildPlan is the part of a group's log that is copied to the new WAL, and the group's tombstone.
type rebuildPlan struct {
	wal.Recovered
	tombstone directory.Tombstone // Repair is set if entries are lost
}

func (h *Host) planRebuild(old *wal.Salvaged) (plans []rebuildPlan, _ error) {
	removed, _, err := directory.ReadRemoved(h.config.FS, h.config.Dir)
	for _, summary := range old.Groups() {
		_, gone := slices.BinarySearch(removed, summary.Group)
		switch lost := old.Lost(summary.Group); {
		case gone:
		case !directory.IsFounders(summary.Recovered):
			plans = append(plans, h.planGroup(summary, lost, old.Complete))
		case len(lost) == 0 || summary.Members.Index == 1:
			plans = append(plans, rebuildPlan{Recovered: summary.Recovered})
		}
	}
	return plans, err
}

func (h *Host) planGroup(summary wal.Summary, lost []wal.Range, complete bool) rebuildPlan {
	p := rebuildPlan{Recovered: summary.Recovered, tombstone: h.tombstoneFrom(summary)}
	var newest snapshot.Meta
	newest.Index, newest.Term = h.snapshots.End(summary.Group)
	if s := directory.LogState(summary.Recovered); newest.Index >= s.First && !directory.Holds(s, newest) {
		s, lost = directory.ResetTo(s, newest), nil
		p.HardState, p.FirstIndex, p.BaseTerm, p.LastIndex = s.HardState, s.First, s.BaseTerm, s.Last
	}
	for _, r := range lost {
		if r.First <= newest.Index { // the snapshot replaces these entries
			p.FirstIndex = min(r.Last, newest.Index) + 1
			p.BaseTerm, _ = summary.Term(p.FirstIndex - 1)
		}
		if r.Last > newest.Index {
			p.LastIndex, p.tombstone.Repair = max(r.First-1, newest.Index), true
			break
		}
	}
	if !complete {
		p.tombstone.Advance(raft.UnknownIndex, p.tombstone.CurrentTerm)
		p.tombstone.Repair = true
	}
	return p
}

// rebuild moves the segments next to their summary, and builds the new WAL.
func (h *Host) rebuild(o wal.Options, summary string) error {
	fsys, dir := h.config.FS, path.Dir(summary)
	advance := func(to string) error {
		from := summary
		summary = path.Join(dir, to)
		return errors.Join(fsys.Rename(from, summary), fsys.SyncDir(dir))
	}
	if err := errors.Join(h.startRepair(), fsys.MkdirAll(h.walDir())); err != nil {
		return err
	}
	if path.Base(summary) == directory.WhileMoving {
		if err := h.clearWAL(dir); err != nil {
			return err
		}
		if err := advance(directory.WhileRebuilding); err != nil {
			return err
		}
	}
	old, err := wal.Salvage(fsys, dir, wal.Options{ID: o.ID, Summary: summary})
	if err != nil {
		return err
	}
	if !old.Summarized {
		return datadir.PromisesLost(fmt.Errorf("%s is corrupt", summary))
	}
	if old.Complete {
		if err := h.endHistoryAt(old.Position()); err != nil {
			return err
		}
	}
	if err := h.buildWAL(old, o); err != nil {
		return err
	}
	return advance(directory.WhenRebuilt)
}

// clearWAL moves the WAL's segments to a directory, or deletes them if that is "".
func (h *Host) clearWAL(to string) error {
	fsys := h.config.FS
	names, err := fsys.List(h.walDir())
	for _, name := range names {
		switch from := path.Join(h.walDir(), name); {
		case err != nil || !strings.HasPrefix(name, "wal-"):
		case to == "" || strings.HasSuffix(name, ".tmp"):
			err = fsys.Remove(from)
		default:
			err = datadir.Move(fsys, from, path.Join(to, name))
		}
	}
	return errors.Join(err, fsys.SyncDir(h.walDir()))
}

// buildWAL writes the tombstones and the new WAL.
func (h *Host) buildWAL(old *wal.Salvaged, o wal.Options) error {
	plans, err := h.planRebuild(old)
	if err := errors.Join(err, h.clearWAL(""), wal.RemoveSummary(h.config.FS, o.Summary)); err != nil {
		return err
	}
	var logs []wal.Recovered
	for _, p := range plans {
		//mutant:false repaired-member-forgets-lost-entries
		if logs = append(logs, p.Recovered); p.tombstone.Repair {
			if err := h.markRepairing(p.Group, p.tombstone); err != nil {
				return err
			}
		}
	}
	log, err := old.Successor(h.walDir(), o)
	if err != nil {
		return err
	}
	err = directory.CopyLogs(log, directory.WithFounders{Salvaged: old}, logs)
	for i := 0; i < len(logs) && err == nil; i++ {
		err = log.NoteMembers(logs[i].Group, old.Group(logs[i].Group).Members)
	}
	return errors.Join(err, log.Close())
}

// pruneOldWALs removes all old WALs but the newest. It is called when no group needs their entries.
func (h *Host) pruneOldWALs() {
	dirs, _, _ := directory.OldWALs(h.config.FS, h.config.Dir)
	for _, dir := range dirs[:max(len(dirs)-1, 0)] {
		h.removeEvidence(dir)
	}
}

func (h *Host) removeEvidence(dir string) {
	if err := directory.RemoveFiles(h.config.FS, dir); err != nil {
		h.logger.Warn("failed to remove the files of a completed repair", "error", err)
	}
	h.config.FS.Remove(dir) // not every file system can remove a directory
}

// repairSnapshots handles a group's corrupt and missing snapshots before it is recovered. An older snapshot suffices if
// the log reaches back to it. Otherwise the log cannot be applied, and the member starts over without it.
func (g *Group) repairSnapshots(initial raft.Configuration) error {
	h := g.host
	summary := h.log.Summary(g.id)
	log := directory.LogState(summary.Recovered)
	usable, err := g.verifySnapshots(log.First - 1)
	if err != nil {
		return err
	}
	corrupt, cause := h.snapshots.Corrupt(g.id)
	newest, ok, err := h.snapshots.Latest(g.id)
	if errors.Is(err, snapshot.ErrUnsupported) || cause == nil && usable {
		return nil
	}
	cause = cmp.Or(cause, directory.CheckGap(h.config.Dir, log, newest, ok))
	// A snapshot that was received counts as acknowledged before the log is reset to it.
	received := err != nil && !directory.Holds(log, corrupt[len(corrupt)-1])
	if !usable {
		if usable, err = g.restoreFromMirror(log); err != nil {
			return err
		}
		corrupt, _ = h.snapshots.Corrupt(g.id) // the copy may have replaced one
	}
	tombstone := h.tombstoneFrom(summary)
	members := tombstone.Members
	if len(members.Members) == 0 {
		members = initial
	}
	loses := !usable || received
	if loses && h.isAlone(members) {
		return errLastCopy(cause)
	}
	h.reportCorruption(cause)
	if loses {
		if err := h.markRepairing(g.id, tombstone); err != nil {
			return err
		}
	}
	if !usable {
		return h.setLogAside(summary.Recovered)
	}
	return h.removeCorrupt(corrupt)
}

// verifySnapshots reads the snapshots at or after base, the index before the log's first entry. It reports whether one
// is intact, or none is needed. Finding corruption during the restore would leave the state machine half restored.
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

// asideDir holds the log of a group that has lost its snapshot, until the group is repaired. Its last entries may be
// the only copies.
func (h *Host) asideDir(id raft.GroupID) string {
	return path.Join(h.config.Dir, datadir.EvidenceDir, "group-"+directory.RemovedName(id))
}

// setLogAside moves a group's log and snapshots to asideDir. Its tombstone must already be durable.
func (h *Host) setLogAside(log wal.Recovered) error {
	fsys, dir := h.config.FS, h.asideDir(log.Group)
	if err := errors.Join(h.startRepair(), h.removeAsideLog(dir)); err != nil {
		return err
	}
	aside, err := wal.Open(fsys, dir, h.oldWALOptions(dir))
	if err == nil {
		err = errors.Join(directory.CopyLogs(aside, h.log, []wal.Recovered{log}), aside.Close())
	}
	// Move the snapshots first: a start would mistake an outdated snapshot without a log for the whole state.
	if err == nil {
		err = h.setSnapshotsAside(log.Group)
	}
	if err == nil {
		err = errors.Join(h.deleteSnapshots(log.Group), fsys.SyncDir(path.Join(h.config.Dir, datadir.SnapshotsDir)))
	}
	if err == nil {
		err = h.log.Remove(log.Group)
	}
	if err != nil {
		return errorf("balsa: move the log of group %d to %s: %w", datadir.PublicID(log.Group), dir, err)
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
		if err == nil && strings.HasPrefix(name, "snap-"+directory.RemovedName(id)) && path.Ext(name) == "" {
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
	return wal.Options{ID: id, SegmentBytes: directory.FinishSegmentBytes,
		Summary: path.Join(dir, directory.WhenRebuilt)}
}
