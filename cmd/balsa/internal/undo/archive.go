package undo

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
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
func (u *undo) loadArchive(ctx context.Context, b *backupState, openDisk backup.OpenDisk) (*kv.Store, error) {
	options := archiveurl.Options{IdentityFile: u.identity, Dial: u.app.Env.SimulatedDial()}
	archive, err := archiveurl.Open(u.from, options)
	if err != nil {
		return nil, cli.InputError("%w", err)
	}
	if u.revision == 0 && u.at.IsZero() {
		return nil, cli.InputError("an archive needs --revision or --time: its newest state includes the mistake")
	}
	disk, err := openDisk("", math.MaxInt64) // the log may add any amount to the full backup
	if err != nil {
		return nil, err
	}
	store, err := kv.Open(disk, storeCacheBytes)
	if err != nil {
		return nil, err
	}
	target := node.ArchiveTarget{History: u.history, Revision: u.revision, Time: u.at}
	replayed, err := node.ReplayArchive(ctx, archive, target, storemachine.New(store), nil)
	if err == nil {
		b.origin, err = archive.Objects().WriterOf(ctx, replayed.History)
	}
	if err != nil {
		return nil, errors.Join(archives.Explain(u.app.Program, err), store.Close())
	}
	u.archivedAt = replayed.Time
	return store.Store, nil
}
