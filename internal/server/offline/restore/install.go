package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/vfs"
)

// manualDir returns the directory that exists while a command restores into dir.
func manualDir(dir string) string { return filepath.Join(dir, datadir.Restore.Work, "manual") }

// CheckNoManual returns an error if a command is restoring into a data directory, or was interrupted.
func CheckNoManual(dir string) error {
	if isMissing(manualDir(dir)) {
		return nil
	}
	return fmt.Errorf("a restore by a command into %s has not completed: run it again, or delete %s", dir,
		manualDir(dir))
}

// run creates the data directory config.Dir. If the source is rejected, it leaves the directory as it was.
func run(ctx context.Context, config node.Config, o Options, load source) (Result, error) {
	if o.Staged {
		return build(ctx, config, o, load)
	}
	dirs := memberdir.Dirs{FS: vfs.OS(), Data: config.Dir, WAL: o.WALDir, PlaceholderDB: o.PlaceholderDB}
	dir, err := datadir.MemberDir(dirs.FS, dirs.Data)
	if errors.As(err, new(*os.PathError)) { // says more than "not empty", as in "not a directory"
		return Result{}, err
	}
	if err != nil {
		return Result{}, &TargetError{err}
	}
	in := datadir.Install{FS: dirs.FS, Dir: dir, Layout: datadir.Restore}
	undo := prepareUndo(in.Dir)
	if err := cmp.Or(checkEmpty(in), checkEmptyBeside(dirs, dir)); err != nil { // locking would create a file
		return Result{}, &TargetError{err}
	}
	if err := in.FS.MkdirAll(in.Dir); err != nil {
		return Result{}, fmt.Errorf("create the data directory: %w", err)
	}
	lock, err := datadir.Lock(in.FS, in.Dir)
	if errors.Is(err, balsa.ErrLocked) {
		return Result{}, &TargetError{err}
	}
	if err != nil {
		return Result{}, err
	}
	defer lock.Close()
	config.Dir = filepath.Join(manualDir(in.Dir), "new")
	if err := markStarted(in, config.Dir); err != nil {
		return Result{}, err
	}
	result, err := build(ctx, config, o, load)
	if err != nil {
		// After an interruption the directory stays marked, or a service manager could start an empty cluster here.
		if osfile.RemoveAll(config.Dir) == nil && ctx.Err() == nil {
			undo()
		}
		return Result{}, err
	}
	return result, Install(dirs, dir, config.Dir)
}

// Install makes the restored directory built the contents of the member directory dir, which the caller has locked.
func Install(dirs memberdir.Dirs, dir, built string) error {
	in := datadir.Install{FS: dirs.FS, Dir: dir, Layout: datadir.Restore}
	if err := dirs.Link(dir); err != nil {
		return err
	}
	if err := datadir.ListRestoredFiles(in.FS, built); err != nil {
		return err
	}
	if err := in.Commit(built); err != nil {
		return err
	}
	if err := in.Finish(); err != nil {
		return err
	}
	return datadir.StampPlaceholder(in.FS, dir, dirs.PlaceholderDB)
}

// markStarted marks the directory as being restored, and removes what an earlier attempt has left.
func markStarted(in datadir.Install, built string) error {
	if err := in.Finish(); err != nil { // the earlier attempt was complete
		return err
	}
	if err := checkEmpty(in); err != nil {
		return &TargetError{err}
	}
	if err := errors.Join(in.FS.MkdirAll(manualDir(in.Dir)), osfile.RemoveAll(built)); err != nil {
		return err
	}
	if !hasPartial(in) {
		return nil
	}
	return in.Clear(scratchDir)
}

// hasPartial reports whether a restore by 0.3.0, which restores in place, was interrupted.
func hasPartial(in datadir.Install) bool {
	_, err := datadir.ReadManifest(in.FS, in.Dir)
	hasMoved := errors.Is(err, os.ErrNotExist) // an identity that cannot be read may be a complete member's
	return errors.Is(err, datadir.ErrPartialRestore) || hasMoved && !isMissing(filepath.Join(in.Dir, in.Old))
}

func checkEmpty(in datadir.Install) error {
	if committed, err := in.IsCommitted(); err != nil || committed || hasPartial(in) {
		return err
	}
	if cluster, member, err := balsa.DataDirOwner(in.Dir); err == nil {
		return fmt.Errorf("%s is the data directory of member %s of cluster %x, and was not changed: %w",
			in.Dir, member.Hex(), cluster, balsa.ErrDataDirNotEmpty)
	}
	isPlaceholder := func(name string) bool {
		return datadir.IsNested(in.FS, in.Dir) && (name == datadir.SnapDir || name == datadir.StampName)
	}
	return checkOnly(in.FS, in.Dir, func(name string) bool { return name == in.Work || isPlaceholder(name) })
}

// checkEmptyBeside checks the data directory around the member directory dir. It accepts the old files that Balsa keeps
// there, because etcd's directory is empty once member/ is deleted.
func checkEmptyBeside(dirs memberdir.Dirs, dir string) error {
	if dir == dirs.Data {
		return nil
	}
	return checkOnly(dirs.FS, dirs.Data, func(name string) bool {
		isKept := name == datadir.EtcdFilesDir || strings.HasPrefix(name, datadir.ReplacedPrefix)
		isLinked := datadir.IsSameDir(filepath.Join(dirs.Data, name), filepath.Join(dir, name))
		return name == datadir.EtcdDir || isKept || isLinked ||
			datadir.IsSameDir(filepath.Join(dirs.Data, name), dirs.WAL)
	})
}

func checkOnly(fsys vfs.FS, dir string, isAllowed func(name string) bool) error {
	names, err := datadir.Contents(fsys, dir)
	for _, name := range names {
		if !isAllowed(name) {
			return fmt.Errorf("%s contains %q: %w", dir, name, balsa.ErrDataDirNotEmpty)
		}
	}
	return err
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, os.ErrNotExist)
}

// prepareUndo returns a function that removes what run creates. It keeps what exists now, such as an earlier mark.
func prepareUndo(dir string) (undo func()) {
	var created []string
	if lock := filepath.Join(dir, datadir.LockName); isMissing(lock) {
		created = append(created, lock)
	}
	for dir = manualDir(dir); isMissing(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		created = append(created, dir)
	}
	return func() {
		for _, path := range created {
			_ = osfile.Remove(path) // the next restore accepts what is left
		}
	}
}
