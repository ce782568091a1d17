package offline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// WithStore calls use with the store that load returns, and then removes its temporary files. If ctx is done first, it
// does not wait for load.
func WithStore(ctx context.Context, load func(backup.OpenDisk) (*kv.Store, error), use func(*kv.Store) error) error {
	return WithTempDisks(context.WithoutCancel(ctx), func(openDisk backup.OpenDisk) error {
		var store *kv.Store
		loaded := make(chan error, 1)
		go func() {
			var err error
			store, err = load(openDisk)
			loaded <- err
		}()
		select {
		case <-ctx.Done():
			return interrupt.ErrNothingDone
		case err := <-loaded:
			if err != nil {
				return err
			}
		}
		defer store.Close()
		return use(store)
	})
}

// WithDir calls do with a locked data directory, and returns when do returns or ctx is done. Unless TMPDIR is set,
// temporary files are next to the path beside, if that is not empty.
func WithDir(ctx context.Context, env Env, path, beside string, do func(*Dir) error) error {
	temp := &tempDir{beside: beside}
	if temp.make() != nil { // a container may have no /tmp
		temp.beside = path
	}
	if err := temp.make(); err != nil {
		// Without %w: the advice for that cause is about the data directory.
		return fmt.Errorf("%v: set TMPDIR to a writable directory", err)
	}
	return withTempDir(ctx, temp, func() error {
		d, err := Open(path, temp.dir)
		switch {
		case errors.Is(err, fs.ErrNotExist) && etcddata.IsDir(path):
			return badinput.Errorf(`%s is etcd's data directory: if its migration cannot complete, run "balsa migrate `+
				`rollback"`, path)
		case errors.Is(err, fs.ErrNotExist):
			return badinput.Errorf("%s has no data of a member: pass the member's --data-dir", path)
		case errors.Is(err, balsa.ErrLocked):
			return badinput.Errorf("%s is in use: stop its member first", path)
		case err != nil:
			return err
		}
		defer d.Close()
		defer env.Progress.Clear()
		d.Progress = env.Progress.Step
		return do(d)
	})
}

// WithTempDir calls do with an empty directory in TMPDIR, and removes that when do returns or ctx is done.
func WithTempDir(ctx context.Context, do func(dir string) error) error {
	temp := &tempDir{}
	if err := temp.make(); err != nil {
		return fmt.Errorf("%v: set TMPDIR to a writable directory", err)
	}
	return withTempDir(ctx, temp, func() error { return do(temp.dir) })
}

// WithTempDisks is WithTempDir for a backup.Read. It creates the directory only if the keys do not fit in memory.
func WithTempDisks(ctx context.Context, do func(backup.OpenDisk) error) error {
	temp := &tempDir{}
	return withTempDir(ctx, temp, func() error { return do(temp.openDisk) })
}
