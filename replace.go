package balsa

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/vfs"
)

// Replace replaces the lost or unusable data directory of a stopped member or host with an empty one. Call it on that
// server, with the Config for Open or OpenHost, and then open the member with empty state machines. It keeps its ID,
// catches up as a learner, and becomes a voter again if it was one. A host is replaced in all of its groups.
// Config.AutoReplace does the same without a call.
//
// Replace blocks until a quorum of the other members has committed the replacement, or ctx ends. They wait while the
// old directory is still in use. The error wraps ErrNoLeader if no peer is configured and none connects.
//
// Only then does Replace move everything in config.Dir to its subdirectory corrupt/replaced, including the files of an
// OnDiskStateMachine. The operating system's own files, such as lost+found, stay. Of what an earlier replacement has
// left there, Replace deletes only Balsa's files. The others move to corrupt/replaced-N, until you delete them.
func Replace(ctx context.Context, config Config) error {
	config = config.withAbsoluteDir().withDefaults()
	return replace(ctx, config, config.FS, datadir.OfStateMachine)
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
		stored, err := host.ReadIdentity(config.FS, config.Dir)
		if err != nil {
			return errorf("balsa: the cluster of %s is unknown: set Config.Join, or open an empty directory with "+
				"Config.AutoReplace: %w", config.Dir, err)
		}
		config.Join = stored.ClusterID
	}
	id := host.Identity{ClusterID: config.Cluster(), Member: config.ID, Incarnation: newRand().Uint64() | 1}
	wasRenamed, err := datadir.Checked(config.FS, func(files vfs.FS) bool {
		former, _ := host.ReadFormer(files, config.Dir) // the identity may be missing or corrupt
		return slices.Contains(former, id.ClusterID)
	})
	if wasRenamed {
		return fmt.Errorf("balsa: the cluster of %s was restored or forced, and has a new ID: to replace this member, "+
			"set Config.Join instead of Config.Members", config.Dir)
	}
	if err != nil && !errors.Is(err, fs.ErrPermission) { // the data directory may be beside another user's
		return errorf("balsa: %s was not replaced: make it readable, or use an empty directory: %w", config.Dir, err)
	}
	err = datadir.Replace(locking, config.Dir, datadir.Identity(id), others,
		func() error { return node.RequestReplacement(ctx, config.node(), id) })
	if err == nil {
		config.Logger.Warn("replaced the data directory; any former contents are in its subdirectory corrupt/replaced",
			"data-dir", config.Dir)
	}
	return err
}
