package host

import (
	"cmp"
	"errors"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/revert"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
)

// Open opens a member's data directory and recovers its log. Call Connect and then Start next. Groups can be joined
// before and after that. On error, nothing is left open.
func Open(config Config) (_ *Host, err error) {
	config = config.withDefaults()
	fsys, dir := config.FS, config.Dir
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, errorf("balsa: create the data directory: %w", err)
	}
	lock, err := datadir.Lock(fsys, dir)
	if err != nil {
		return nil, err
	}
	state, err := datadir.Inspect(fsys, dir)
	defer func() {
		if errors.Is(err, ErrDataDirLost) && state.Kind == datadir.Forked { // it must not be replaced
			err = errorf("%w: %w", ErrFailed, state.Condition())
		}
		if err != nil {
			lock.Close()
		}
	}()
	if err := cmp.Or(err, checkComplete(state)); err != nil {
		return nil, err
	}
	if state.Kind == datadir.Empty {
		if err := datadir.CheckNamesFree(fsys, dir); err != nil {
			return nil, err
		}
	}
	h := &Host{config: config, logger: config.Logger, lock: lock}
	h.replacing.Store(state.Replacing)
	h.discovery.Init(allHosts, discoveryLink{h}, h.logger)
	h.makeParts()
	random := config.Rand.Uint64()
	if err := h.openMetadata(random); err != nil {
		return nil, err
	}
	if err := h.openSnapshots(); err != nil {
		return nil, err
	}
	h.sender, h.receiver = newSender(h), newReceiver(h)
	options := config.logOptions(h.Identity().Incarnation)
	options.OwnDisk = options.OwnDisk || h.hasWALDisk()
	h.log, err = h.repairs.OpenLog(options, state.LacksWAL, h.snapshots, h.previousIDs)
	if err != nil {
		return nil, err
	}
	if err := h.resumeIfJudged(state, options); err != nil {
		return nil, err
	}
	h.pin()
	h.pending.max, h.uncommitted.max = int64(config.SharedBytesMax), int64(config.SharedBytesMax)
	h.config.Rand = &sharedRand{rand: config.Rand}
	if err := h.openHistory(random ^ h.config.Epoch); err != nil {
		return nil, errors.Join(err, h.log.Close())
	}
	if err := h.repairs.FinishRemovals(); err != nil {
		return nil, errors.Join(err, h.log.Close())
	}
	return h, nil
}

// hasWALDisk reports whether the WAL is on another disk than the rest of the data directory.
func (h *Host) hasWALDisk() bool {
	lock, ok := h.lock.(dirpin.Pinned)
	return ok && lock.IsOnOtherDisk(fspath.Join(h.config.Dir, datadir.WALDir))
}

// checkComplete rejects a directory that has only some of a member's files, or files of several members.
func checkComplete(s datadir.State) error {
	switch s.Kind {
	case datadir.Unreadable, datadir.Discarding, datadir.Unidentified, datadir.ForeignStore, datadir.RollingBack,
		datadir.Restoring, datadir.Restored:
		return s.Condition()
	}
	// Check before the mirror is created, or the next start would mistake this for a new directory. A fenced directory,
	// whose files an interrupted recovery may have moved, must not be replaced.
	if s.LacksWAL && !s.Mirrored && s.Successor == 0 {
		return datadir.PromisesLost(directory.MissingWAL(s.Dir))
	}
	return nil
}

// openMetadata repairs, checks and updates the metadata files. A new data directory gets the given incarnation.
func (h *Host) openMetadata(incarnation uint64) error {
	config, fsys, dir := &h.config, h.config.FS, h.config.Dir
	//mutant:later 7 metadata-repaired-after-the-new-epoch
	if err := h.repairs.RepairMetadata(); err != nil {
		return err
	}
	identity, err := h.openIdentity(incarnation)
	if err != nil {
		return err
	}
	if err := datadir.CheckFence(fsys, dir, identity.ClusterID); err != nil {
		return err
	}
	h.identity.Store((*Identity)(&identity.Identity))
	h.previousIDs = identity.PreviousIDs
	// This also syncs the data directory, and so the identity file's directory entry. The process that created that
	// file may have been killed before syncing it. The log will be durable, and is useless without the identity.
	config.Epoch, err = datadir.NextEpoch(fsys, dir, config.Epoch)
	if err != nil {
		return err
	}
	h.longestPromise, err = datadir.LongestPromise(fsys, dir, config.Promise)
	if err != nil {
		return err
	}
	return directory.FinishNewCluster(fsys, dir, &identity)
}

func (h *Host) openSnapshots() (err error) {
	fsys, dir := h.config.FS, h.config.Dir
	if err := directory.RemoveFiles(fsys, fspath.Join(dir, datadir.CopiesDir)); err != nil {
		return err
	}
	h.snapshots, err = snapshot.Open(fsys, fspath.Join(dir, datadir.SnapshotsDir), snapshot.Options{
		ClusterID: h.Identity().ClusterID, PreviousIDs: h.previousIDs,
		Corrupt: h.repairCorruptSnapshot, Evidence: h.repairs.SnapshotEvidence(),
	})
	if err == nil {
		h.snapshots.InterruptReceivers(h.interrupted)
	}
	return err
}

// openOutgoing creates the directory for outgoing snapshots, and removes those of an earlier start.
func (h *Host) openOutgoing() error {
	h.opening.Lock()
	defer h.opening.Unlock()
	if h.outgoing.Load() != nil {
		return nil
	}
	dir := fspath.Join(h.config.Dir, datadir.OutgoingDir)
	if err := directory.RemoveFiles(h.config.FS, dir); err != nil {
		return err
	}
	store, err := snapshot.Open(h.config.FS, dir, snapshot.Options{ClusterID: h.Identity().ClusterID})
	if err == nil {
		h.outgoing.Store(store)
	}
	return err
}

func (h *Host) checkpoints() checkpoint.Dir {
	return directory.Stored{Fsys: h.config.FS, Dir: h.config.Dir}.Checkpoints()
}

// openHistory fails if the directory is marked as reverted, and otherwise records this start.
func (h *Host) openHistory(startID uint64) (err error) {
	config := revert.Config{
		FS: h.config.FS, Dir: h.config.Dir, Logger: h.logger, Host: revertLink{h}, Report: h.logReport,
	}
	h.reverts, err = revert.Open(config)
	if err != nil {
		return err
	}
	if err := h.reverts.RevertError(); err != nil {
		return errorf("%w: %w", ErrFailed, err)
	}
	return h.reverts.RecordStart(datadir.Start{Position: h.log.RecoveredPosition(), ID: startID})
}
