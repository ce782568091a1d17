package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/vfs"
)

func Replace(ctx context.Context, config Config) error {
	config = config.withAbsoluteDir().withDefaults()
	return replace(ctx, config, config.FS, datadir.OfStateMachine)
}

// ReplaceLocked is Replace for a server, which has locked the directory. It keeps the operator's files, such as
// certificates.
func ReplaceLocked(ctx context.Context, config Config, dir *datadir.Locked) error {
	config.Dir = dir.Dir
	return replace(ctx, config.withDefaults(), dir, datadir.OfOperator)
}

// replace locks the data directory through locking. config has its defaults filled in.
func replace(ctx context.Context, config Config, locking vfs.FS, others datadir.Owner) error {
	if err := errors.Join(ctx.Err(), config.validate()); err != nil {
		return err
	}
	dir, err := datadir.Find(config.FS, config.Dir)
	if err != nil {
		return errorf("balsa: %w", err)
	}
	config.Dir = dir
	if config.anyCluster() {
		if config.Join, err = findCluster(ctx, config); err != nil {
			return err
		}
	}
	id := host.Identity{ClusterID: config.Cluster(), Member: config.ID, Incarnation: newRand().Uint64() | 1}
	wasRenamed, err := datadir.Checked(config.FS, func(files vfs.FS) bool {
		previous, _ := host.ReadPreviousIDs(files, config.Dir) // the identity may be missing or corrupt
		return slices.Contains(previous, id.ClusterID)
	})
	if wasRenamed {
		return fmt.Errorf("balsa: the cluster of %s was restored or forced, and has a new ID: to replace this member, "+
			"set Config.Join instead of Config.Members", config.Dir)
	}
	if err != nil && !errors.Is(err, fs.ErrPermission) { // the data directory may be beside another user's
		return errorf("balsa: %s was not replaced: make it readable, or use an empty directory: %w", config.Dir, err)
	}
	err = datadir.Replace(locking, config.Dir, datadir.Identity(id), others,
		func() error { return process.RequestReplacement(ctx, config.process(), id) })
	if err == nil {
		config.Logger.Warn("replaced the data directory; any former contents are in its subdirectory corrupt/replaced",
			"data-dir", config.Dir)
	}
	return err
}

// TryReplace is a dry run of ReplaceLocked: see process.TryReplacement. config needs Join and PeerKeys.
func TryReplace(ctx context.Context, config Config) error {
	id := host.Identity{ClusterID: config.Cluster(), Member: config.ID}
	return process.TryReplacement(ctx, config.withDefaults().process(), id)
}

// findCluster returns the cluster of a member whose Config names none: that of its directory or, if the identity is
// lost, the first one that dials it.
func findCluster(ctx context.Context, config Config) (uint64, error) {
	stored, err := host.ReadIdentity(config.FS, config.Dir)
	switch {
	case err == nil:
		return stored.ClusterID, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, datadir.ErrCorrupt):
		return process.AwaitCluster(ctx, config.process())
	}
	return 0, errorf("balsa: %s was not replaced: make it readable, or use an empty directory: %w", config.Dir, err)
}
