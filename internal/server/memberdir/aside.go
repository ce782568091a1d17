package memberdir

import (
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// SetAsideSwapped makes way for the restore in a directory that is Swapped. It returns where the old files are.
func (d Dirs) SetAsideSwapped(s datadir.State) (name string, err error) {
	if !s.IsOverwritten {
		return d.SetAsideFlat()
	}
	name = newReplacedName()
	err = inOrder(
		func() error { return d.checkWALFree(s.Dir, fspath.Join(s.Dir, datadir.WALDir)) },
		func() error { return datadir.MoveOverwritten(d.FS, s.Dir, d.Data) },
		func() error { return d.replaceOldDB(s.Dir) },
		func() error { return datadir.Rename(d.FS, d.flat(datadir.PartialName), d.flat(name)) })
	if err != nil {
		return "", fmt.Errorf("move the old files in %s aside: %w; the next start resumes the move", s.Dir, err)
	}
	return name, nil
}

// replaceOldDB keeps the restored member in dir from rejecting the old member's placeholder, which the copy of a
// restore without one has not overwritten.
func (d Dirs) replaceOldDB(dir string) error {
	if has, err := datadir.Exists(d.FS, datadir.DBPath(d.Data)); !has {
		return err
	}
	return datadir.StampPlaceholder(d.FS, dir, d.PlaceholderDB)
}

// SetAsideFlat makes way for a restore that was swapped into a flat directory. It returns where the old files are.
func (d Dirs) SetAsideFlat() (name string, err error) {
	if err := d.aside().Clear(); err != nil {
		return "", err
	}
	if err := d.removeFlatFiles(); err != nil {
		return "", err
	}
	name, err = d.nameOldFiles()
	_ = d.FS.Remove(d.flat(datadir.Migration.Work)) // it is harmless if it stays
	return name, err
}

// SetAsideAll makes way for the migration of etcd's files, if an earlier member or migration has left any of its own.
// It returns where those are, or "".
func (d Dirs) SetAsideAll() (name string, err error) {
	if has, err := d.hasOldFiles(); !has || err != nil {
		return "", err
	}
	err = inOrder(
		func() error { return d.ClearNested(datadir.EtcdRestore) },
		func() error { return d.ClearFlat(datadir.EtcdRestore) },
		d.setAsideEtcdFiles,
		d.setAsideEtcdWAL)
	if err != nil {
		return "", err
	}
	return d.nameOldFiles()
}

func (d Dirs) hasOldFiles() (bool, error) {
	names := []string{d.nested(datadir.IdentityName), d.flat(datadir.EtcdRestore.Old), d.flat(datadir.EtcdFilesDir)}
	if d.WAL != "" {
		if has, err := datadir.HasWAL(d.FS, d.WAL); has || err != nil {
			return has, err
		}
		names = append(names, fspath.Join(d.WAL, datadir.EtcdFilesDir))
	}
	for _, name := range names {
		if has, err := datadir.Exists(d.FS, name); has || err != nil {
			return has, err
		}
	}
	return datadir.HasFlatMember(d.FS, d.Data)
}

func (d Dirs) aside() datadir.Install {
	return datadir.Install{FS: d.FS, Dir: d.Data, Layout: datadir.EtcdRestore}
}

// ClearFlat moves the files of a flat member to l.Old, if the data directory has one.
func (d Dirs) ClearFlat(l datadir.Layout) error {
	isFlat, err := datadir.HasFlatMember(d.FS, d.Data)
	//mutant:false 2 operators-files-set-aside
	if err != nil || !isFlat {
		return err
	}
	return datadir.Install{FS: d.FS, Dir: d.Data, Layout: l}.Clear()
}

// ClearNested moves Balsa's files from the member directory and --wal-dir to l.Old in the data directory.
func (d Dirs) ClearNested(l datadir.Layout) error {
	dir, old := d.nested(""), d.flat(l.Old)
	wals := []string{d.nested(datadir.WALDir)}
	if d.WAL != "" {
		wals = append(wals, d.WAL)
	}
	for _, wal := range wals {
		if err := d.checkWALFree(dir, wal); err != nil {
			return err
		}
	}
	in := datadir.Install{FS: d.FS, Dir: dir, Layout: datadir.Layout{Old: fspath.Join("..", l.Old)}}
	if err := errors.Join(d.FS.MkdirAll(dir), in.Clear()); err != nil {
		return err
	}
	for _, wal := range wals {
		oldWAL := fspath.Join(old, datadir.WALDir)
		err := errors.Join(datadir.MoveFiles(d.FS, wal, oldWAL, fspath.Base(datadir.Segments)),
			datadir.RemoveAll(d.FS, fspath.Join(wal, datadir.WALPlaceholderName)),
			datadir.RemoveAll(d.FS, fspath.Join(wal, datadir.WALOwnerName)))
		if err != nil {
			return err
		}
	}
	return errors.Join(datadir.RemoveAll(d.FS, d.nested(datadir.StampName)),
		datadir.RemoveAll(d.FS, d.flat(datadir.StampName)))
}

// setAsideEtcdFiles moves what an earlier migration has kept in the data directory.
func (d Dirs) setAsideEtcdFiles() error {
	kept := d.flat(datadir.EtcdFilesDir)
	if has, err := datadir.Exists(d.FS, kept); !has {
		return err
	}
	return datadir.Move(d.FS, kept, d.flat(fspath.Join(datadir.EtcdRestore.Old, datadir.EtcdFilesDir)))
}

// setAsideEtcdWAL moves what an earlier migration has kept in --wal-dir.
func (d Dirs) setAsideEtcdWAL() error {
	if d.WAL == "" {
		return nil
	}
	kept := fspath.Join(d.WAL, datadir.EtcdFilesDir)
	if has, err := datadir.Exists(d.FS, kept); !has {
		return err
	}
	return datadir.Move(d.FS, kept, d.flat(fspath.Join(datadir.EtcdRestore.Old, datadir.EtcdFilesDir, datadir.WALDir)))
}

func (d Dirs) nameOldFiles() (name string, err error) {
	old := d.flat(datadir.EtcdRestore.Old)
	d.removeFlatWAL(fspath.Join(old, datadir.WALDir))
	name = newReplacedName()
	return name, datadir.Rename(d.FS, old, d.flat(name))
}

func newReplacedName() string {
	return datadir.ReplacedPrefix + time.Now().UTC().Format("20060102-150405.000")
}
