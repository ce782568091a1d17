package instance

import (
	"cmp"
	"context"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// loadBackupPolicy must precede the start of the node.
func (r *run) loadBackupPolicy() (err error) {
	flags := r.BackupFlags
	if flags.Archives == nil {
		if r.Archive == nil {
			return nil
		}
		flags.Interval, flags.Retention = r.Archive.FullInterval, r.Archive.Retention
	}
	dir, _ := filepath.Abs(r.Dir)
	inode, _, _ := osfile.Inode(r.MemberDir) // a change time would not outlast a chown
	place := backuppolicy.Place{PeerAddress: r.AdvertisePeer, Dir: dir, Inode: inode}
	r.BackupPolicy, err = backups.LoadPolicy(backups.PolicyConfig{
		Flags: flags, Archive: r.Archive, Complete: r.completeArchive, Replica: r.Replica,
		FS: r.files, Dir: r.filesDir, Place: place, Logger: r.Logger,
	})
	return err
}

// completeArchive adds the server's defaults.
func (r *run) completeArchive(a node.Archive) *node.Archive {
	a.LogInterval = r.BackupLogInterval()
	a.LogBytesMax = cmp.Or(a.LogBytesMax, r.Disk.Tightest(0).ArchiveLogBytes())
	a.Settings.OnLoss = func(ctx context.Context, end archive.Point) error { return r.newHistory.OnLoss(ctx, end) }
	return &a
}

// isClientWrite defines what a recovery can lose: a change of keys, leases, users, roles or authentication. A kind of
// command that is not listed here counts as one.
func isClientWrite(command []byte, sameRevision bool) bool {
	var c kv.Command
	if err := c.UnmarshalBinary(command); err != nil {
		return true
	}
	isExpiry := c.LeaseRevoke != nil && c.LeaseRevoke.Keeper != 0
	switch {
	case c.Publish != nil, c.PeerURLs != nil, c.Forget != nil, c.KeepLeases != nil, c.Alarm != nil, c.Compact != nil,
		c.NewHistory != nil:
		return false
	case c.Put != nil, c.DeleteRange != nil, c.Txn != nil, isExpiry:
		return !sameRevision
	case c.Auth != nil:
		return c.Auth.Op != auth.SetTokenKey
	}
	return true
}
