package autorestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	pollInterval = 200 * time.Millisecond
	// listenTime is longer than a peer's backoff between two dials, and than the interval between two uploads.
	listenTime = 2500 * time.Millisecond
	// recheckInterval is how often the archive is read again while it is empty, or members have prepared
	// different states.
	recheckInterval = 5 * time.Second
)

const startEmpty = "start without --backup-auto-restore, and once with --unsafe-bootstrap"

// restorer runs the protocol for one member.
type restorer struct {
	Config
	log          *slog.Logger
	self         node.Config       // this member's configuration in the restored cluster
	members      []settings.Member // including this one
	dirs         memberdir.Dirs
	staging      staging
	waiter       *waiting.Waiter
	prepared     atomic.Uint64 // the cluster ID to report
	archiveState atomic.Uint64

	archiveReadAt time.Time
}

func newRestorer(ctx context.Context, c Config) (*restorer, error) {
	fresh := *c.Settings
	fresh.JoinEndpoints, fresh.Existing = nil, false
	self, err := fresh.RestoreConfig()
	members := fresh.InitialIdentity().Members
	dirs := memberdir.Dirs{FS: vfs.OS(), Data: self.Dir, WAL: c.WALDir}
	if err == nil {
		self.Dir, err = datadir.MemberDir(dirs.FS, dirs.Data)
	}
	return &restorer{
		Config: c, log: c.Logger, self: self, members: members, dirs: dirs, staging: staging(self.Dir),
		waiter: c.Ports.NewWaiter(ctx),
	}, err
}

// run returns a member of a surviving cluster, or nil if the archive is empty or has been restored.
func (r *restorer) run(ctx context.Context) (survivor *peer, err error) {
	if err := r.waiter.ServePeers(r.serve); err != nil {
		return nil, err
	}
	defer r.waiter.ClosePeers()
	for {
		peers := r.queryAll(ctx)
		staged := r.staging.cluster()
		// A volume may have been mounted. Peers must then no longer consider this member empty.
		if err := r.checkEmpty(); err != nil {
			return nil, err
		}
		if err := restore.CheckNoManual(r.self.Dir); err != nil {
			return nil, err
		}
		hasOtherData := func(p peer) bool { return p.HasLog() && p.Cluster != staged }
		if i := slices.IndexFunc(peers, hasOtherData); i >= 0 {
			r.log.Info("skipped the automatic restore: another member has data", "peer", peers[i].Address)
			return &peers[i], r.staging.discard()
		}
		if r.mayCommit(peers, staged) {
			return nil, r.commit(staged)
		}
		err := r.step(ctx, peers)
		switch {
		case errors.Is(err, balsa.ErrArchiveEmpty) && staged == 0:
			if r.isEmptyForAll(peers) {
				r.log.Info("skipped the automatic restore: the archive is empty")
				return nil, r.staging.discard()
			}
		// A cluster that has just bootstrapped is in the middle of its first backup.
		case err != nil && ctx.Err() == nil && r.hasBootstrappedSince(ctx, peers):
		case err != nil && r.checkEmpty() != nil: // the error would advise emptying a volume that was just mounted
		case err != nil:
			return nil, fmt.Errorf("automatic restore failed: %w. %w", err, remedy.Join(
				remedy.Do(remedy.FixArchive, "Fix the cause and start again; "),
				remedy.Do(remedy.DisableAutoRestore,
					"for a new, empty cluster, "+startEmpty)).Err())
		}
		if !wakeup.Sleep(ctx, pollInterval) {
			return nil, ctx.Err()
		}
	}
}

// hasBootstrappedSince queries the peers again, and reports whether one has a log now, and none had before.
func (r *restorer) hasBootstrappedSince(ctx context.Context, before []peer) bool {
	return !slices.ContainsFunc(before, peer.HasLog) && slices.ContainsFunc(r.queryAll(ctx), peer.HasLog)
}

func (r *restorer) checkEmpty() error {
	s, err := datadir.InspectWithEtcd(vfs.OS(), r.dirs.Data)
	if s.Dir != r.self.Dir || s.Kind != datadir.Empty && s.Kind != datadir.Restoring {
		return cmp.Or(err, startup.ErrRetry)
	}
	return nil
}

// whileLocked changes the data directory, unless another process uses it or has filled it.
func (r *restorer) whileLocked(change func() error) error {
	dir, err := datadir.Acquire(vfs.OS(), r.self.Dir)
	if err != nil {
		return err
	}
	defer dir.Release()
	if err := r.checkEmpty(); err != nil {
		return err
	}
	err = change()
	if dir.IsExchanged() {
		return startup.ErrRetry
	}
	return err
}

// isEmptyForAll reports whether every member sees an empty archive, and otherwise publishes what it waits for. Members
// whose archive directory is not mounted see an empty archive, and a quorum of them would start an empty cluster.
func (r *restorer) isEmptyForAll(peers []peer) bool {
	switch p := findBlocker(peers, peer.mayHaveBackup); {
	case p == nil:
		return true
	case p.isWaiting(): // with that advice, the empty members would bootstrap beside its data
		r.wait(p.blocker(), p.Err)
	case p.state == empty && p.Archive == lineage.ArchiveHasBackup:
		r.wait(p.otherArchive(), nil)
	default:
		r.wait(remedy.Join(
			remedy.Text("the archive is empty, and %s has yet to confirm that: ", p.Address),
			remedy.Do(remedy.StartMembers, "start all members "),
			remedy.Do(remedy.DisableAutoRestore, "or, if none has data, "+startEmpty)), p.Err)
	}
	return false
}

// mayCommit reports whether all members have prepared the staged cluster. A member that already runs in it proves that
// they have.
func (r *restorer) mayCommit(peers []peer, staged uint64) bool {
	committed := func(p peer) bool { return p.state == running && p.Cluster == staged }
	unprepared := func(p peer) bool { return p.state != empty || p.prepared() != staged }
	allPrepared := r.prepared.Load() == staged && !slices.ContainsFunc(peers, unprepared)
	return staged != 0 && (allPrepared || slices.ContainsFunc(peers, committed))
}

func (r *restorer) commit(cluster uint64) error {
	if err := r.whileLocked(func() error { return r.staging.commit(r.dirs) }); err != nil {
		return err
	}
	r.log.Warn("restored the data directory from the backup archive; writes that were not archived are lost",
		"cluster-id", fmt.Sprintf("%x", cluster))
	return nil
}

// step prepares the restore if all peers are empty, and otherwise reports what it waits for.
func (r *restorer) step(ctx context.Context, peers []peer) error {
	prepared, state := r.prepared.Load(), lineage.ArchiveState(r.archiveState.Load())
	if state == lineage.ArchiveEmpty && time.Since(r.archiveReadAt) < recheckInterval {
		return balsa.ErrArchiveEmpty
	}
	if state != lineage.ArchiveHasBackup { // report an unusable archive without waiting for the peers
		if _, err := r.newest(ctx); err != nil {
			return err
		}
	}
	if p := findBlocker(peers, peer.mayHaveData); p != nil {
		r.wait(p.blocker(), p.Err)
		return nil
	}
	if i := slices.IndexFunc(peers, func(p peer) bool { return p.Archive == lineage.ArchiveEmpty }); i >= 0 {
		r.wait(peers[i].otherArchive(), nil)
		return nil
	}
	if prepared == 0 {
		return r.whileLocked(func() error { return r.prepare(ctx) })
	}
	i := slices.IndexFunc(peers, func(p peer) bool { return p.prepared() != 0 && p.prepared() != prepared })
	if i < 0 {
		r.wait(remedy.Text("other members are still restoring"), nil)
		return nil
	}
	r.wait(remedy.Do(remedy.FixArchive, "%s has restored a different cluster: give all members the same version, "+
		"--initial-cluster, --initial-cluster-token and backup settings", peers[i].Address), nil)
	if time.Since(r.archiveReadAt) < recheckInterval {
		return nil
	}
	return r.whileLocked(func() error { return r.prepare(ctx) })
}

func (r *restorer) wait(cause remedy.Remedy, err error) {
	if !r.waiter.WaitFor(condition.Restoring, fmt.Errorf("waiting to restore: %w", cause.Err())) {
		return
	}
	log := r.log
	if err != nil {
		log = log.With("error", err)
	}
	log.Warn("waiting to restore from the backup archive", "cause", cause.String())
}
