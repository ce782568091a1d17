package undo

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const storeCacheBytes = 32 << 20

// isArchive distinguishes an archive from a snapshot file or a data directory. Any of them may be a path or a file URL.
func isArchive(from string) bool {
	dir, err := archiveurl.Dir(from)
	if err != nil || dir == "" {
		return true
	}
	_, err = os.Stat(filepath.Join(dir, "full"))
	return err == nil
}

// loadArchive replays an archive up to the target.
func (u *Undo) loadArchive(ctx context.Context, b *backupState, openDisk backup.OpenDisk) (*kv.Store, error) {
	options := archiveurl.Options{IdentityFile: u.IdentityFile, Dial: u.Host.SimulatedDial()}
	archive, err := archiveurl.Open(u.From, options)
	if err != nil {
		return nil, badinput.Errorf("%w", err)
	}
	if u.Revision == 0 && u.Time.IsZero() {
		return nil, badinput.Errorf("an archive needs --revision or --time: its newest state includes the mistake")
	}
	disk, err := openDisk("", math.MaxInt64) // the log may add any amount to the full backup
	if err != nil {
		return nil, err
	}
	store, err := kv.Open(disk, storeCacheBytes)
	if err != nil {
		return nil, err
	}
	target := node.ArchiveTarget{History: u.History, Revision: u.Revision, Time: u.Time}
	replayed, err := node.ReplayArchive(ctx, archive, target, storemachine.New(store), nil)
	if err == nil {
		b.origin, err = archive.Objects().WriterOf(ctx, replayed.History)
	}
	if err != nil {
		return nil, errors.Join(archives.Explain(u.Program, err), store.Close())
	}
	u.ArchivedAt = replayed.Time
	return store, nil
}
