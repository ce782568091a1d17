package repair

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
)

// RepairMetadata repairs the metadata files at a start, before any of them is read.
func (d *Dir) RepairMetadata() error {
	if err := d.dropStaleCopies(); err != nil {
		return err
	}
	return d.healMetadata(true, d.ReportCorruption)
}

// eachMirrored calls do for each file that has a mirror copy.
func (d *Dir) eachMirrored(tombstones bool, do func(f *datadir.File, dir string) error) error {
	var names []string
	for _, dir := range []string{datadir.RemovedDir, fspath.Join(datadir.MirrorDir, datadir.RemovedDir)} {
		if tombstones {
			some, err := datadir.List(d.config.FS, fspath.Join(d.config.Dir, dir))
			if err != nil {
				return err
			}
			names = append(names, some...)
		}
	}
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return strings.HasSuffix(name, ".new") })
	for _, name := range names {
		if err := do(directory.TombstoneFile(name), d.removedDir()); err != nil {
			return err
		}
	}
	// The epoch is last, because it signals to dropStaleCopies that there is work left.
	//mutant:earlier epoch-copy-dropped-first
	for _, f := range datadir.Files() {
		if err := do(f, d.config.Dir); err != nil {
			return err
		}
	}
	return nil
}

// healMetadata restores each metadata file from its copy, and each copy from its original.
func (d *Dir) healMetadata(tombstones bool, report func(error)) error {
	return d.eachMirrored(tombstones, func(f *datadir.File, dir string) error {
		d.Files.Lock()
		defer d.Files.Unlock()
		return f.Heal(d.config.FS, dir, report)
	})
}

// dropStaleCopies removes the WAL's summary and the copies of metadata files after a rollback to a release that does
// not update them. A repair from those would forget votes.
func (d *Dir) dropStaleCopies() error {
	fsys := d.config.FS
	//mutant:true stale-summary-used
	if stale, err := datadir.RanWithoutMirror(fsys, d.config.Dir); !stale {
		return err
	}
	if err := wal.RemoveSummary(fsys, fspath.Join(d.config.Dir, datadir.SummaryName)); err != nil {
		return err
	}
	return d.eachMirrored(true, func(f *datadir.File, dir string) error { return f.DropCopy(fsys, dir) })
}
