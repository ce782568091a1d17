package restore

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// FromArchive creates the data directory config.Dir from a point in an archive. If it cannot reach that point, it
// leaves nothing behind, and returns the error of balsa.ReplayArchive. See also ErrUsersUndecided.
func FromArchive(
	ctx context.Context, config node.Config, a *node.Archive, t node.ArchiveTarget, o Options,
) (Result, error) {
	var from node.ReplayResult
	var newestUsersErr error
	result, err := run(ctx, config, o, func(w *workspace) (_ *kv.Store, err error) {
		var store *kv.Store
		store, from, err = w.replay(a, t)
		w.origin = archive.OriginAt(from.History, archive.Point(from.ArchivePoint))
		if err != nil || o.WithoutUsers {
			return store, err
		}
		users := usersCheck{workspace: w, archive: a, target: t, from: from, store: store}
		if err := users.run(o.UsersFrom); err != nil {
			return nil, errors.Join(err, store.Close())
		}
		newestUsersErr = users.stoppedBy
		return store, nil
	})
	result.From, result.NewestUsersErr = from, newestUsersErr
	return result, err
}

// Addresses returns the peer addresses of a new cluster's members, for archive.Restorer.
func Addresses(config node.Config) (all []string) {
	for _, m := range config.Members {
		all = append(all, m.Address)
	}
	return all
}

func (w *workspace) replay(a *node.Archive, t node.ArchiveTarget) (*kv.Store, node.ReplayResult, error) {
	store, err := w.open()
	if err != nil {
		return store, node.ReplayResult{}, err
	}
	from, err := node.ReplayArchive(w.ctx, a, t, storemachine.New(store), nil)
	if err != nil {
		return nil, from, errors.Join(err, store.Close())
	}
	return store, from, nil
}

// Trial is a point of an archive in a temporary store, with its original revisions. The caller closes the store.
type Trial struct {
	Store *kv.Store
	From  node.ReplayResult
	Content
}

// Try restores a point of an archive into the empty directory dir.
func Try(ctx context.Context, dir string, a *node.Archive, t node.ArchiveTarget) (*Trial, error) {
	store, from, err := (&workspace{ctx: ctx, dir: dir}).replay(a, t)
	if err != nil {
		return nil, err
	}
	s, err := summarize(store)
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return &Trial{store, from, s.Content}, nil
}

// HashKV compacts the store at a revision, unless it is compacted further, and hashes it. HashKV depends on the last
// compaction, and a running cluster may have compacted since the restored point.
func (t *Trial) HashKV(compacted int64) (kv.HashKVResponse, error) {
	if compacted > t.Compacted {
		t.Store.ForgetUsers() // authentication or an alarm would reject the command
		t.Store.Detach()
		err := t.Store.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
			c := kv.Command{Compact: &kv.CompactRequest{Revision: compacted}}
			yield(balsa.NewEntry[kv.Command, kv.Response](0, 0, c, nil))
		})
		if err != nil {
			return kv.HashKVResponse{}, err
		}
	}
	return t.Store.HashKV(0)
}
