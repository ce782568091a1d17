package host

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wal"
)

// A WAL that is corrupt at a start moves to corrupt/wal-N, and a new one is built from each group's entries up to the
// first that is lost. The entries after that stay readable in the old one, because they may be the last copies.
//
// The old WAL gets its summary first. The name of that file says how far the rebuild is, so a start after a crash
// resumes it.
const (
	whileMoving     = "summary.moving"     // some segments may still be in the directory wal
	whileRebuilding = "summary.rebuilding" // the directory wal has a part of the new WAL
	whenRebuilt     = "summary"

	oldWALFormat = "wal-%08d"
)

// oldWALs returns the directories of former WALs, the newest last.
func oldWALs(fsys vfs.FS, dir string) (dirs []string, next string, _ error) {
	names, err := fsys.List(path.Join(dir, datadir.EvidenceDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", err
	}
	last := 0
	for _, name := range names {
		var n int
		if _, err := fmt.Sscanf(name, oldWALFormat, &n); err == nil && name == fmt.Sprintf(oldWALFormat, n) {
			dirs, last = append(dirs, path.Join(dir, datadir.EvidenceDir, name)), n
		}
	}
	return dirs, path.Join(dir, datadir.EvidenceDir, fmt.Sprintf(oldWALFormat, last+1)), nil
}

// unfinishedRebuild returns the summary of a rebuild that was interrupted, or "".
func unfinishedRebuild(fsys vfs.FS, dir string) (string, error) {
	dirs, _, err := oldWALs(fsys, dir)
	if len(dirs) == 0 {
		return "", err
	}
	old := dirs[len(dirs)-1]
	// A power loss must not bring back an earlier name after this process has acted on the current one.
	if err := fsys.SyncDir(old); err != nil {
		return "", err
	}
	names, err := fsys.List(old)
	for _, name := range []string{whileRebuilding, whileMoving} {
		if slices.Contains(names, name) {
			return path.Join(old, name), nil
		}
	}
	return "", err
}

func (h *Host) walDir() string { return path.Join(h.config.Dir, datadir.WALDir) }

// openLog opens the WAL, after a rebuild if it is corrupt.
func (h *Host) openLog() (*wal.Log, error) {
	fsys, options := h.config.FS, h.config.logOptions(h.Identity().Incarnation)
	options.Corrupt, options.Evidence = h.foundOnline, path.Join(h.config.Dir, datadir.EvidenceDir, "segment")
	summary, err := unfinishedRebuild(fsys, h.config.Dir)
	if err == nil && summary == "" {
		log, cause := wal.Open(fsys, h.walDir(), options)
		if !errors.Is(cause, wal.ErrCorrupt) {
			return log, cause
		}
		summary, err = h.beginRebuild(options, cause)
	}
	if err != nil {
		return nil, err
	}
	if err := h.rebuild(options, summary); err != nil {
		return nil, errorf("balsa: rebuild the WAL from %s: %w", path.Dir(summary), markCorrupt(err))
	}
	return wal.Open(fsys, h.walDir(), options)
}

// beginRebuild decides whether a corrupt WAL can be repaired. If so it writes the old WAL's summary, and returns its
// name.
func (h *Host) beginRebuild(o wal.Options, cause error) (summary string, _ error) {
	fsys := h.config.FS
	old, err := wal.Salvage(fsys, h.walDir(), o)
	if err != nil {
		return "", err
	}
	plans, err := h.planRebuild(old)
	if err != nil {
		return "", err
	}
	lacks := slices.ContainsFunc(plans, func(p rebuildPlan) bool { return p.former.repair })
	hasPeer := slices.ContainsFunc(plans, func(p rebuildPlan) bool { return h.hasPeer(p) })
	switch {
	case (lacks || !old.Summarized) && !hasPeer && len(plans) > 0:
		return "", errLastCopy(cause)
	case !old.Summarized:
		return "", datadir.PromisesLost(cause)
	}
	h.reportCorruption(cause)
	_, dir, err := oldWALs(fsys, h.config.Dir)
	if err == nil {
		err = fsys.MkdirAll(dir)
	}
	if err != nil {
		return "", err
	}
	summary = path.Join(dir, whileMoving)
	return summary, old.WriteSummary(summary)
}

func (h *Host) hasPeer(p rebuildPlan) bool {
	return !isFounders(p.Recovered) && !h.isAlone(p.former.Members)
}

// isAlone reports whether this member is the only one. An empty configuration stands for the cluster's first.
func (h *Host) isAlone(c raft.Configuration) bool {
	if len(c.Members) == 0 {
		c, _ = datadir.Founders(h.config.FS, h.config.Dir, c)
	}
	return len(c.Members) == 1 && c.Members[0].ID == h.config.ID
}

// rebuildPlan is the part of a group's log that the new WAL gets, and what the group had.
type rebuildPlan struct {
	wal.Recovered
	former tombstone // with repair if that is more
}

func (h *Host) planRebuild(old *wal.Salvaged) (plans []rebuildPlan, _ error) {
	removed, _, err := readRemoved(h.config.FS, h.config.Dir)
	for _, had := range old.Groups() {
		_, gone := slices.BinarySearch(removed, had.Group)
		switch lost := old.Lost(had.Group); {
		case gone:
		case !isFounders(had.Recovered):
			plans = append(plans, h.planGroup(had, lost, old.Complete))
		case len(lost) == 0 || had.Members.Index == 1:
			plans = append(plans, rebuildPlan{Recovered: had.Recovered})
		}
	}
	return plans, err
}

func (h *Host) planGroup(had wal.Summary, lost []wal.Range, complete bool) rebuildPlan {
	p := rebuildPlan{Recovered: had.Recovered, former: h.promisesOf(had)}
	var newest snapshot.Meta
	newest.Index, newest.Term = h.snapshots.End(had.Group)
	if s := logState(had.Recovered); newest.Index >= s.First && !holds(s, newest) {
		s, lost = resetTo(s, newest), nil
		p.HardState, p.FirstIndex, p.BaseTerm, p.LastIndex = s.HardState, s.First, s.BaseTerm, s.Last
	}
	for _, r := range lost {
		if r.First <= newest.Index { // the snapshot replaces these entries
			p.FirstIndex = min(r.Last, newest.Index) + 1
			p.BaseTerm, _ = had.Term(p.FirstIndex - 1)
		}
		if r.Last > newest.Index {
			p.LastIndex, p.former.repair = max(r.First-1, newest.Index), true
			break
		}
	}
	if !complete {
		p.former.advance(raft.UnknownIndex, p.former.CurrentTerm)
		p.former.repair = true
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
	if err := errors.Join(h.beginRepair(), fsys.MkdirAll(h.walDir())); err != nil {
		return err
	}
	if path.Base(summary) == whileMoving {
		if err := h.clearWAL(dir); err != nil {
			return err
		}
		if err := advance(whileRebuilding); err != nil {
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
	return advance(whenRebuilt)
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
		if logs = append(logs, p.Recovered); p.former.repair {
			if err := h.markRepairing(p.Group, p.former); err != nil {
				return err
			}
		}
	}
	log, err := old.Successor(h.walDir(), o)
	if err != nil {
		return err
	}
	err = copyLogs(log, withFounders{old}, logs)
	for i := 0; i < len(logs) && err == nil; i++ {
		err = log.NoteMembers(logs[i].Group, old.Group(logs[i].Group).Members)
	}
	return errors.Join(err, log.Close())
}

// withFounders reads the records of initial members from the summary. No peer has those.
type withFounders struct{ *wal.Salvaged }

// Entries implements entrySource.
func (s withFounders) Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error) {
	if had := s.Group(g); isFounders(had.Recovered) && had.Members.Index == 1 {
		return foundersSave(g, had.Members.Data).Entries, nil
	}
	return s.Salvaged.Entries(g, from, to, bytesMax)
}

// entrySource is a WAL, intact or salvaged.
type entrySource interface {
	Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error)
}

// copyLogs writes the given part of each group's log to an empty WAL.
func copyLogs(to *wal.Log, from entrySource, logs []wal.Recovered) error {
	const batchBytes = 1 << 20
	var batch []wal.Save
	var size uint64
	for _, l := range logs {
		batch = append(batch, wal.Save{
			Group: l.Group, HardState: l.HardState, First: l.FirstIndex, BaseTerm: l.BaseTerm, Reset: true,
		})
		for next := l.FirstIndex; next <= l.LastIndex; {
			es, err := from.Entries(l.Group, next, l.LastIndex, batchBytes)
			if err != nil {
				return err
			}
			batch = append(batch, wal.Save{Group: l.Group, HardState: l.HardState, Entries: es})
			for i := range es {
				next, size = next+1, size+es[i].Size()
			}
			if size >= batchBytes {
				if err := to.Append(batch); err != nil {
					return err
				}
				batch, size = nil, 0
			}
		}
	}
	return to.Append(batch)
}

// pruneOldWALs removes all former WALs but the newest. It is called when no group needs their entries.
func (h *Host) pruneOldWALs() {
	dirs, _, _ := oldWALs(h.config.FS, h.config.Dir)
	for _, dir := range dirs[:max(len(dirs)-1, 0)] {
		h.removeEvidence(dir)
	}
}

func (h *Host) removeEvidence(dir string) {
	if err := removeFiles(h.config.FS, dir); err != nil {
		h.logger.Warn("failed to remove the files of a completed repair", "error", err)
	}
	h.config.FS.Remove(dir) // not every file system can remove a directory
}
