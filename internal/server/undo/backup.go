package undo

import (
	"cmp"
	"context"
	"os"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const pageBytes = 1 << 20

// backupState is a loaded backup.
type backupState struct {
	store    *kv.Store
	revision int64          // the target
	origin   lineage.Record // as much as the backup records of its cluster
}

// readBackup is readSource for --from.
func (u *Undo) readBackup(ctx context.Context) error {
	b := &backupState{}
	load := func(openDisk backup.OpenDisk) (*kv.Store, error) {
		defer u.Progress.Clear()
		u.Progress.Show("reading the backup")
		if isArchive(u.From) {
			return u.loadArchive(ctx, b, openDisk)
		}
		return u.loadSnapshot(b, openDisk)
	}
	return offline.WithStore(ctx, load, func(store *kv.Store) error {
		newest, compacted := store.Revision()
		b.store, b.revision = store, cmp.Or(u.Revision, newest)
		if b.revision > newest || b.revision < compacted {
			return badinput.Errorf("the backup has only revisions %d to %d: choose one of them, or another backup",
				max(1, compacted), newest)
		}
		u.Report.Revision = b.revision
		if err := u.checkOrigin(ctx, b); err != nil {
			return err
		}
		return b.scan(ctx, u.Keys, u.addSelected(&u.old))
	})
}

// loadSnapshot loads a snapshot file or a data directory.
func (u *Undo) loadSnapshot(b *backupState, openDisk backup.OpenDisk) (*kv.Store, error) {
	path, _ := archiveurl.Dir(u.From) // isArchive has validated it
	if _, err := os.Stat(path); err != nil {
		return nil, badinput.Errorf("--from: %w: pass an archive URL, a snapshot file or a data directory", err)
	}
	if !u.Time.IsZero() || u.IdentityFile != "" || u.History != "" {
		return nil, badinput.Errorf("%s is not an archive, so --time, --identity and --history do not apply: use "+
			"--revision, or omit it for the newest revision in the backup", path)
	}
	store, info, err := backup.Read(path, backup.Options{WithoutUsers: true, OpenDisk: openDisk})
	if err != nil {
		return nil, err
	}
	b.origin = originOf(path, info)
	if info.Kind == backup.EtcdFile && !info.Verified {
		b.origin = lineage.Record{} // a file that names its cluster was saved with a checksum
		u.warn("%s has no checksum: unless it is a copy of etcd's db file, it is truncated", path)
	}
	for _, doubt := range info.Doubts(path) {
		u.warn("%s", doubt)
	}
	return store, nil
}

// originOf returns what a snapshot or a data directory records of its cluster. After an error that is nothing, which
// checkOrigin does not take for proof.
func originOf(path string, info backup.Info) lineage.Record {
	switch info.Kind {
	case backup.BalsaDir:
		dir, _ := node.InspectDataDir(node.Config{Dir: path})
		var incarnations []uint64
		for _, m := range dir.Members {
			incarnations = append(incarnations, m.Incarnation)
		}
		return lineage.OfCluster(dir.Cluster, incarnations)
	case backup.EtcdFile:
		if db, err := etcddata.OpenDB(path); err == nil {
			defer db.Close()
			return lineage.OfCluster(db.Source.Cluster, db.Source.Incarnations)
		}
	}
	return lineage.Record{}
}

func (b *backupState) scan(ctx context.Context, keys KeyRange, visit func(*kv.KeyValue) error) error {
	for ctx.Err() == nil {
		page, err := b.store.Page(kv.RangeRequest{Key: keys.Key, RangeEnd: keys.End, Revision: b.revision}, pageBytes)
		for i := 0; i < len(page.KVs) && err == nil; i++ {
			err = visit(&page.KVs[i])
		}
		if err != nil || !page.More {
			return err
		}
		keys.Key = keyAfter(page.KVs[len(page.KVs)-1].Key)
	}
	return interrupt.ErrNothingDone
}
