// Package restore creates a server's data directory from a snapshot file, another data directory, a backup archive or
// the survivor of a recovery.
//
// It builds the store once, in a subdirectory that keeps any server from starting:
//
//  1. The source is loaded into the store. The store is told that a new history is due, and is closed.
//  2. The store is reopened and compared with what was loaded. All of it is read back as a snapshot, which verifies
//     every block's checksum. The snapshot's bytes depend only on the state, and determine the cluster ID.
//  3. The origin is recorded, all files are synced, and datadir.Install moves them into place.
//
// Nothing in the subdirectory has to be durable before step 3: after a crash it is deleted, whatever it contains.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/vfs"
)

// Options configure a restore. The zero value suits a server with default settings and clients of the old cluster.
type Options struct {
	Continuation
	// Above is the highest revision that clients may have seen, if an archive records it. Without a Raise, see Bump.
	Above int64
	// WithoutUsers drops the users and roles, and disables authentication.
	WithoutUsers bool
	// UsersFrom is for FromArchive.
	UsersFrom UsersFrom
	// Check, if set, sees the state of the source cluster, with its members. An error fails the restore.
	Check func(*kv.Store) error
	// Verifying, if set, reports how many bytes have been read back, and an estimate of the total.
	Verifying func(done, total int64)
	// Drill gives the cluster an ID with which it never uploads to an archive.
	Drill bool
	// Named: see datadir.RestoredByName.
	Named bool
	// WALDir is the server's --wal-dir. It must not have a WAL.
	WALDir string
	// PlaceholderDB is the server's --placeholder-db.
	PlaceholderDB bool
	// Staged means that config.Dir is the caller's own temporary directory, which the caller installs.
	Staged bool

	soleCopy bool // ignore fullSnapshotBytesMax, for tests
}

// Result describes a restored data directory.
type Result struct {
	Cluster uint64
	Content
	Raised int64             // what was added to the revision, before the new cluster adds more
	From   node.ReplayResult // set by FromArchive
	// NewestUsersErr is why FromArchive has taken the last readable users for the newest ones.
	NewestUsersErr error
}

// fullSnapshotBytesMax is the size up to which the directory gets a full snapshot instead of the store. That takes
// little time, and the member then has a second copy, from which it can repair its store.
const fullSnapshotBytesMax = 32 << 20

// A source loads a state into a store that it opens with w. After an error it leaves nothing open.
type source func(w *workspace) (*kv.Store, error)

// job is a restore in progress.
type job struct {
	Options
	workspace
	files    vfs.FS // makes the result durable
	result   Result
	store    *kv.Store // set by fill, and closed by readBack
	soleCopy bool      // the directory gets the store, and a snapshot without the keys
	// needsSnapshot prevents that at any size. A survivor of a recovery has no peer to repair its store from.
	needsSnapshot bool
}

// Bump returns what takes a revision well above another. That is zero if the clock will do so. Otherwise it is a
// multiple of a large number, so that members that are restored one after the other get the same result, although the
// archive grows.
func Bump(revision, above int64) int64 {
	const step = revclock.Margin
	if above == 0 || revclock.Covers(time.Now(), above) {
		return 0
	}
	return (max(above-revision+step/2, 0)/step + 1) * step
}

// build creates a complete data directory in config.Dir, which is temporary.
func build(ctx context.Context, config node.Config, o Options, load source) (Result, error) {
	j := &job{Options: o, workspace: workspace{ctx: ctx, dir: config.Dir}, files: cmp.Or(config.FS, vfs.OS())}
	return j.run(load, func(unsynced vfs.FS, s node.InitialState) error {
		config.FS = unsynced
		return node.InitDataDir(config, s)
	})
}

// run loads the state, has initDir create the rest of the data directory, and makes all of it durable.
func (j *job) run(load source, initDir func(unsynced vfs.FS, s node.InitialState) error) (Result, error) {
	if err := j.files.MkdirAll(j.dir); err != nil { // syncTree does not sync the parents
		return Result{}, fmt.Errorf("create the data directory: %w", err)
	}
	unsynced := nosyncfs.OS()
	var rejected error
	err := initDir(unsynced, node.InitialState{Write: j.readBack, Install: func() (bool, error) {
		rejected = j.fill(load)
		return j.soleCopy, rejected
	}})
	if err != nil {
		return Result{}, cmp.Or(context.Cause(j.ctx), rejected, err)
	}
	if err := j.identify(unsynced); err != nil {
		return Result{}, err
	}
	return j.result, syncTree(j.files, j.dir)
}

// identify records the new cluster's ID and origin.
func (j *job) identify(fsys vfs.FS) (err error) {
	r := &j.result
	r.Cluster, _, err = balsa.DataDirOwner(j.dir)
	if err != nil {
		return err
	}
	if j.Drill {
		j.previousIDs, j.cluster = []uint64{r.Cluster}, lineage.Drill(r.Cluster)
	}
	if j.cluster != 0 {
		r.Cluster, err = j.cluster, host.Succeed(fsys, j.dir, j.previousIDs, j.cluster)
	}
	if j.Named {
		j.origin.Kind = datadir.RestoredByName
	}
	return errors.Join(err, j.origin.Write(fsys, j.dir, r.Cluster))
}

// fill builds the store, and reopens it.
func (j *job) fill(load source) error {
	store, err := load(&j.workspace)
	if err != nil {
		return err
	}
	want, err := j.prepare(store)
	err = errors.Join(err, store.Close(), osfile.RemoveAll(j.path(scratchDir)))
	if err != nil {
		return err
	}
	reopened, err := j.reopen()
	if err != nil {
		return err
	}
	if err := want.compare(reopened); err != nil {
		return errors.Join(err, reopened.Close())
	}
	j.store, j.result.Content = reopened, want.Content
	j.soleCopy = !j.needsSnapshot && (j.Options.soleCopy || reopened.Size() > fullSnapshotBytesMax)
	return nil
}

// prepare turns the source's state into that of a new cluster.
func (j *job) prepare(store *kv.Store) (summary, error) {
	if j.Check != nil {
		if err := j.Check(store); err != nil {
			return summary{}, err
		}
	}
	if j.WithoutUsers {
		store.ForgetUsers()
	}
	revision, _ := store.Revision()
	j.origin.Kind, j.origin.Revision = cmp.Or(j.origin.Kind, datadir.FromBackup), uint64(revision)
	if !j.IsExactCopy {
		j.Raise = cmp.Or(j.Raise, Bump(revision, j.Above))
		j.result.Raised = j.Raise
	}
	return detach(store, j.Continuation)
}

// readBack writes the store as a snapshot, and closes it.
func (j *job) readBack(w io.Writer) error {
	if j.store == nil { // InitDataDir also calls it after an error
		return nil
	}
	var syncing sync.WaitGroup
	var errSync error
	if j.soleCopy {
		syncing.Go(func() { errSync = syncOpenStore(j.files, j.path(storeDir)) })
	}
	r := j.snapshot(j.store, j.Verifying)
	_, err := io.CopyBuffer(w, r, make([]byte, pipeBytes))
	r.Close()
	syncing.Wait()
	err = errors.Join(err, errSync, j.store.Close())
	if err != nil || !j.soleCopy {
		return errors.Join(err, j.clear())
	}
	return nil
}
