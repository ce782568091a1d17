package memberdir

import (
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// InstallMigration moves a migration's committed files into the member directory, after etcd's files have left it.
func (d Dirs) InstallMigration() error { return d.failStop(Dirs.installMigration) }

func (d Dirs) installMigration() error {
	isFlat, err := datadir.HasFlatMember(d.FS, d.Data)
	if err != nil {
		return err
	}
	//mutant:false half-done-flat-migration-abandoned
	if isFlat || datadir.IsPresent(d.FS, d.flat(datadir.MoveName)) { // 0.6.0 and earlier install beside member/
		return d.Move()
	}
	nested, err := datadir.Acquire(d.FS, d.nested(""))
	if err != nil {
		return err
	}
	defer nested.Release()
	return inOrder(
		func() error { return d.Link(nested.Dir) },
		func() error { return datadir.BlockEtcd(d.FS, nested.Dir) },
		func() error { return d.migration().Fill(nested.Dir) },
		d.stamp,
		d.removeMigrationFiles)
}

// CleanUpMigration removes what a migration leaves if it is interrupted after it has installed the member in dir.
func (d Dirs) CleanUpMigration(dir string) error {
	if dir == d.Data || !d.hasCommittedFiles() {
		return nil
	}
	own, errOwn := datadir.ReadManifest(d.FS, dir)
	left, errLeft := datadir.ReadManifest(d.FS, d.flat(datadir.Migration.Filling))
	isInstalled := errOwn == nil && (errors.Is(errLeft, fs.ErrNotExist) || left.Identity == own.Identity)
	if !isInstalled {
		return nil
	}
	return d.removeMigrationFiles()
}

// finishFlatMigration installs the files that an earlier release has not moved into the data directory yet.
func (d Dirs) finishFlatMigration() error {
	if !d.hasCommittedFiles() {
		return nil
	}
	if err := d.migration().Fill(d.nested("")); err != nil {
		return err
	}
	return d.migration().RemoveWork()
}

func (d Dirs) hasCommittedFiles() bool {
	committed := d.flat(datadir.Migration.Filling)
	isLeftOver := datadir.IsPresent(d.FS, committed) && datadir.HasOnlyOwnFiles(d.FS, committed)
	return isLeftOver || datadir.IsMigrating(d.FS, d.Data)
}

func (d Dirs) removeMigrationFiles() error {
	return inOrder(d.removeFlatFiles, d.migration().RemoveWork)
}

func (d Dirs) migration() datadir.Install {
	return datadir.Install{FS: d.FS, Dir: d.Data, Layout: datadir.Migration}
}

// RemoveDB removes the directory of etcd's db, or Balsa's placeholder. Any other file in it moves to keep.
func (d Dirs) RemoveDB(keep string) error {
	snap := d.nested(datadir.SnapDir)
	names, err := datadir.ListBesidePlaceholder(d.FS, snap)
	if err != nil && !errors.Is(err, oserr.NotDir) { // the placeholder of a flat directory is a file
		return err
	}
	for _, name := range names {
		if err := datadir.Move(d.FS, fspath.Join(snap, name), fspath.Join(keep, name)); err != nil {
			return err
		}
	}
	return datadir.RemoveAll(d.FS, snap)
}
