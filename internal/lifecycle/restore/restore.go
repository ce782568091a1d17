// Package restore creates a server's data directory from a snapshot file, another data directory or a backup archive.
//
// It builds the disk store once, where the server will open it:
//
//  1. balsa.RestoreFolder locks the directory and marks it as restoring, so that no server starts in it.
//  2. The source is loaded into the store. The revision is bumped, and the store is synced and closed.
//  3. The store is reopened and compared with what was loaded. All of it is read back as a snapshot, which verifies
//     every block's checksum. The snapshot's bytes depend only on the state, and determine the cluster ID.
//  4. The mark is removed.
package restore

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Options configure a restore. The zero value suits a server with default settings and clients of the old cluster.
type Options struct {
	// Raise is added to the revision, and all earlier revisions are compacted. Zero means backup.RaiseDefault.
	Raise int64
	// KeepRevisions keeps the revisions and the history instead.
	KeepRevisions bool
	// WithoutUsers drops the users and roles, and disables authentication.
	WithoutUsers bool
	// Memory is for a server that cannot use the disk store as the only copy, such as one with --store memory. The
	// directory gets a full snapshot instead.
	Memory bool
	// Check, if set, sees the state of the source cluster, with its members. An error fails the restore.
	Check func(*kv.Store) error
	// Verifying, if set, reports how many bytes have been read back, and an estimate of the total.
	Verifying func(done, total int64)

	soleCopy bool // ignore portableBytesMax, for tests
}

// Result describes a restored data directory.
type Result struct {
	Cluster uint64
	Content
	From balsa.Replayed // set by FromArchive
}

// portableBytesMax is the size up to which the directory gets a full snapshot even without Options.Memory. That takes
// little time, and a server can then start with either --store.
const portableBytesMax = 32 << 20

// A source loads a state into a store that it opens with w. After an error it leaves nothing open.
type source func(w *workspace) (kv.DurableStore, error)

// job is a restore in progress.
type job struct {
	Options
	workspace
	content  Content
	store    kv.DurableStore // reopened by install, and closed by readBack
	soleCopy bool
}

func run(ctx context.Context, config balsa.Config, o Options, load source) (Result, error) {
	j := &job{Options: o, workspace: workspace{ctx: ctx, dir: config.Dir}}
	undo := prepareUndo(config.Dir)
	var rejected error
	err := balsa.RestoreFolder(config, balsa.State{Write: j.readBack, Install: func() (bool, error) {
		if rejected = j.install(load); rejected == nil {
			return j.soleCopy, nil
		}
		// After an interruption the mark stays, or a service manager could start an empty cluster here.
		if j.clear() == nil && ctx.Err() == nil {
			undo()
		}
		return false, rejected
	}})
	switch {
	case err != nil && ctx.Err() != nil:
		return Result{}, context.Cause(ctx)
	case rejected != nil:
		return Result{}, rejected
	case err != nil:
		return Result{}, err
	}
	cluster, _, err := balsa.FolderOwner(config.Dir)
	return Result{Cluster: cluster, Content: j.content}, errors.Join(err, datadir.BlockEtcd(vfs.OS(), config.Dir))
}

// install builds the store, and reopens it.
func (j *job) install(load source) error {
	if err := j.clear(); err != nil {
		return err
	}
	store, err := load(&j.workspace)
	if err != nil {
		return err
	}
	want, err := j.detach(store)
	if err = errors.Join(err, store.Close(), os.RemoveAll(j.path(scratchDir))); err != nil {
		return err
	}
	if store, err = j.reopen(); err != nil {
		return err
	}
	if err := want.compare(store.Store); err != nil {
		return errors.Join(err, store.Close())
	}
	j.store, j.content = store, want.Content
	j.soleCopy = !j.Memory && (j.Options.soleCopy || store.Size() > portableBytesMax)
	return nil
}

// detach turns the source's state into that of a new cluster.
func (j *job) detach(store kv.DurableStore) (summary, error) {
	if j.Check != nil {
		if err := j.Check(store.Store); err != nil {
			return summary{}, err
		}
	}
	if j.WithoutUsers {
		store.ForgetUsers()
	}
	if j.Raise == 0 {
		j.Raise = backup.RaiseDefault
	}
	if !j.KeepRevisions {
		if err := store.Raise(j.Raise); err != nil {
			return summary{}, err
		}
	}
	store.Detach()
	return summarize(store.Store)
}

// readBack writes the store as a snapshot, and closes it.
func (j *job) readBack(w io.Writer) error {
	if j.store.Store == nil { // RestoreFolder also calls it after an error
		return nil
	}
	r := j.snapshot(j.store, j.Verifying)
	_, err := io.CopyBuffer(w, r, make([]byte, pipeBytes))
	r.Close()
	if err = errors.Join(err, j.store.Close()); err != nil || !j.soleCopy {
		return errors.Join(err, j.clear())
	}
	return nil
}

// prepareUndo returns a function that removes what RestoreFolder creates before it calls Install. It keeps what exists
// now, such as the mark of an earlier attempt.
func prepareUndo(dir string) (undo func()) {
	missing := func(path string) bool {
		_, err := os.Lstat(path)
		return errors.Is(err, os.ErrNotExist)
	}
	var created []string
	for _, name := range []string{
		filepath.Join(datadir.MirrorDir, datadir.IdentityName), datadir.MirrorDir,
		datadir.IdentityName, datadir.LockName,
	} {
		if path := filepath.Join(dir, name); missing(path) {
			created = append(created, path)
		}
	}
	for dir = filepath.Clean(dir); missing(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		created = append(created, dir)
	}
	return func() {
		for _, path := range created {
			_ = os.Remove(path) // the next restore accepts what is left
		}
	}
}
