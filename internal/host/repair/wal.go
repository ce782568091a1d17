package repair

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/revert"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
)

func (d *Dir) walDir() string { return fspath.Join(d.config.Dir, datadir.WALDir) }

// OpenLog opens the WAL, after a rebuild if it is corrupt or missing. previousIDs are the directory's previous cluster
// IDs.
func (d *Dir) OpenLog(o wal.Options, missing bool, snapshots *snapshot.Store, previousIDs []uint64) (*wal.Log, error) {
	d.logID, d.snapshots, d.previousIDs = o.ID, snapshots, previousIDs
	var err error
	d.log, err = d.openLog(o, missing)
	return d.log, err
}

func (d *Dir) openLog(options wal.Options, missing bool) (*wal.Log, error) {
	fsys := d.config.FS
	options.Corrupt, options.Evidence = d.host.RepairOnline, fspath.Join(d.config.Dir, datadir.EvidenceDir, "segment")
	summary, err := directory.UnfinishedRebuild(fsys, d.config.Dir)
	switch {
	case err != nil || summary != "":
	//mutant:false deleted-wal-starts-empty
	case missing: // without a summary, wal.Open would start a new log, and this member would vote with it
		summary, err = d.startRebuild(options, directory.MissingWAL(d.config.Dir))
	default:
		log, cause := wal.Open(fsys, d.walDir(), options)
		if !errors.Is(cause, wal.ErrCorrupt) {
			return log, cause
		}
		summary, err = d.startRebuild(options, cause)
	}
	if err != nil {
		return nil, err
	}
	if err := d.rebuild(options, summary, 0); err != nil {
		return nil, errorf("balsa: rebuild the WAL from %s: %w", fspath.Dir(summary), directory.MarkCorrupt(err))
	}
	return wal.Open(fsys, d.walDir(), options)
}

// startRebuild decides whether a corrupt WAL can be repaired. If so, it writes the old WAL's summary, and returns that
// file's name.
func (d *Dir) startRebuild(o wal.Options, cause error) (summary string, _ error) {
	fsys := d.config.FS
	old, err := wal.Salvage(fsys, d.walDir(), o)
	if err != nil {
		return "", err
	}
	plans, err := d.planRebuild(old)
	if err != nil {
		return "", err
	}
	losesEntries := slices.ContainsFunc(plans, func(p rebuildPlan) bool { return p.tombstone.Repair })
	hasPeer := slices.ContainsFunc(plans, func(p rebuildPlan) bool { return d.hasPeer(p) })
	needsPeer := losesEntries || !old.Summarized
	isLastCopy := len(plans) > 0 && !hasPeer
	switch {
	case needsPeer && isLastCopy:
		return "", errLastCopy(cause)
	case !old.Summarized:
		return "", datadir.PromisesLost(cause)
	}
	d.ReportCorruption(cause)
	return d.commitRebuild(old)
}

// commitRebuild writes the old WAL's summary, after which every start continues the rebuild.
func (d *Dir) commitRebuild(old *wal.Salvaged) (summary string, _ error) {
	fsys := d.config.FS
	_, dir, err := directory.OldWALs(fsys, d.config.Dir)
	if err == nil {
		err = fsys.MkdirAll(dir)
	}
	if err != nil {
		return "", err
	}
	summary = fspath.Join(dir, directory.WhileMoving)
	return summary, old.WriteSummary(summary)
}

// rebuild moves the segments next to their summary, and builds the new WAL. Its position is beyond seen.
func (d *Dir) rebuild(o wal.Options, summary string, seen uint64) error {
	fsys, dir := d.config.FS, fspath.Dir(summary)
	advance := func(to string) error {
		from := summary
		summary = fspath.Join(dir, to)
		return errors.Join(fsys.Rename(from, summary), fsys.SyncDir(dir))
	}
	if err := errors.Join(d.startRepair(), fsys.MkdirAll(d.walDir())); err != nil {
		return err
	}
	if fspath.Base(summary) == directory.WhileMoving {
		//mutant:later rebuild-starts-before-the-move
		if err := d.clearWAL(dir); err != nil {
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
	//mutant:false rebuild-hides-revert
	if old.Complete {
		if err := revert.EndAt(fsys, d.config.Dir, datadir.Identity(d.host.Identity()), old.Position()); err != nil {
			return err
		}
	}
	if err := d.buildWAL(old, o, seen); err != nil {
		return err
	}
	return advance(directory.WhenRebuilt)
}

// clearWAL moves the WAL's segments to a directory, or deletes them if that is "".
func (d *Dir) clearWAL(to string) error {
	fsys := d.config.FS
	names, err := fsys.List(d.walDir())
	for _, name := range names {
		switch from := fspath.Join(d.walDir(), name); {
		case err != nil || !strings.HasPrefix(name, "wal-") || datadir.IsForeign(d.walDir(), name):
		case to == "" || strings.HasSuffix(name, ".tmp"):
			err = fsys.Remove(from)
		default:
			err = datadir.Move(badsector.Zeroed(fsys, nil), from, fspath.Join(to, name)) // it may have to copy
		}
	}
	return errors.Join(err, fsys.SyncDir(d.walDir()))
}

// buildWAL writes the tombstones and the new WAL.
func (d *Dir) buildWAL(old *wal.Salvaged, o wal.Options, seen uint64) error {
	plans, err := d.planRebuild(old)
	if err := errors.Join(err, d.clearWAL(""), wal.RemoveSummary(d.config.FS, o.Summary)); err != nil {
		return err
	}
	var logs []wal.Recovered
	for _, p := range plans {
		logs = append(logs, p.Recovered)
		//mutant:false repaired-member-forgets-lost-entries
		if p.tombstone.Repair {
			//mutant:false tombstone-error-ignored
			if err := d.markRepairing(p.Group, p.tombstone); err != nil {
				return err
			}
		}
	}
	log, err := old.Successor(d.walDir(), o, seen)
	if err != nil {
		return err
	}
	err = directory.CopyLogs(log, directory.WithInitialMembers{Salvaged: old}, logs)
	for i := 0; i < len(logs) && err == nil; i++ {
		err = log.NoteMembers(logs[i].Group, old.Group(logs[i].Group).Members)
	}
	return errors.Join(err, log.Close())
}

// pruneOldWALs removes all old WALs but the newest. It is called when no group needs their entries.
func (d *Dir) pruneOldWALs() {
	dirs, _, _ := directory.OldWALs(d.config.FS, d.config.Dir)
	for _, dir := range dirs[:max(len(dirs)-1, 0)] {
		d.removeEvidence(dir)
	}
}

func (d *Dir) removeEvidence(dir string) {
	if err := directory.RemoveFiles(d.config.FS, dir); err != nil {
		d.logger.Warn("failed to remove the files of a completed repair", "error", err)
	}
	d.config.FS.Remove(dir) // not every file system can remove a directory
}

func (d *Dir) oldWALOptions(dir string) wal.Options {
	return wal.Options{ID: d.logID, SegmentBytes: directory.FinishSegmentBytes,
		Summary: fspath.Join(dir, directory.WhenRebuilt)}
}
