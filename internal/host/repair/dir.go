package repair

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Host receives what a Dir reports, from any goroutine.
type Host interface {
	Identity() directory.Identity
	// RepairOnline is called for corruption that is found while the member runs.
	RepairOnline(cause error)
	// CheckLog stops the member if err reports that the WAL has failed.
	CheckLog(err error)
	// LogDeleted and then GroupDeleted are called when a removed group's log, and all its data, are gone.
	LogDeleted(raft.GroupID)
	GroupDeleted(raft.GroupID)
	// Repaired is called when no group needs the old WALs any more.
	Repaired()
}

// Config names a data directory and its member.
type Config struct {
	FS     vfs.FS
	Dir    string
	ID     raft.NodeID
	Logger *slog.Logger
	// CommitStaged is that of host.Config. It may be nil.
	CommitStaged func() error
}

// Dir owns the tombstones, the mirror copies and the old WALs of a data directory. It is safe for concurrent use, but
// not for concurrent changes to one group.
type Dir struct {
	// Files is write-locked to repair or drop metadata files, and read-locked by those who change their own files.
	Files sync.RWMutex

	config Config
	host   Host
	logger *slog.Logger
	found  atomic.Uint64

	// Set by OpenLog.
	log         *wal.Log
	logID       uint64
	snapshots   *snapshot.Store
	previousIDs []uint64

	opening sync.Mutex // guards mirror
	mirror  *snapshot.Store

	mu      sync.Mutex
	pending map[raft.GroupID]bool // groups with the tombstone of a repair
	removed map[raft.GroupID]bool // groups with any tombstone; true if joined again since
}

// New returns a Dir. Call RepairMetadata, OpenLog and FinishRemovals next, in that order.
func New(c Config, host Host) *Dir {
	return &Dir{
		config: c, host: host, logger: c.Logger, pending: map[raft.GroupID]bool{}, removed: map[raft.GroupID]bool{},
	}
}

// Found returns the number of corrupt files since the start.
func (d *Dir) Found() uint64 { return d.found.Load() }

// ReportCorruption logs and counts a corrupt file.
func (d *Dir) ReportCorruption(err error) {
	d.found.Add(1)
	d.logger.Error("found corruption in the data directory; repairing it", "error", err)
}

// setPending records whether a group is being repaired, and returns how many are.
func (d *Dir) setPending(id raft.GroupID, pending bool) (left int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if pending {
		d.pending[id] = true
	} else {
		delete(d.pending, id)
	}
	return len(d.pending)
}

// IsPending reports whether a group has the tombstone of a repair.
func (d *Dir) IsPending(id raft.GroupID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pending[id]
}

// PendingGroups returns the groups that have one, in order.
func (d *Dir) PendingGroups() []raft.GroupID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.pending))
}

// endRepair removes what was kept for the repair of a group.
func (d *Dir) endRepair(id raft.GroupID) {
	if !d.IsPending(id) {
		return
	}
	d.dropAside(id)
	if d.setPending(id, false) == 0 {
		d.pruneOldWALs()
		d.host.Repaired()
	}
}

// startRepair commits the changes staged during startup (package stagefs), which would otherwise hold a whole WAL in
// memory. It is called once it is certain that the repair goes ahead.
func (d *Dir) startRepair() error {
	if d.config.CommitStaged != nil {
		return d.config.CommitStaged()
	}
	return nil
}

// isAlone reports whether this member is the only one. An empty configuration means the initial one.
func (d *Dir) isAlone(c raft.Configuration) bool {
	if len(c.Members) == 0 {
		c, _ = datadir.InitialMembers(d.config.FS, d.config.Dir, c)
	}
	return len(c.Members) == 1 && c.Members[0].ID == d.config.ID
}

// errLastCopy is the error of a member that has lost data, and has no peer.
func errLastCopy(cause error) error {
	return condition.New(condition.Corrupt,
		errorf("%w: %w; %w to repair it from, and nothing was changed",
			datadir.ErrCorrupt, cause, hosterr.ErrNoOtherMember),
		remedy.Join(
			remedy.Do(remedy.Salvage, "Salvage what is readable, "),
			remedy.Do(remedy.RestoreBackup, "or restore a backup")))
}

// errorf replaces fmt.Errorf wherever an argument is an error, whose prefix would otherwise repeat.
func errorf(format string, args ...any) error { return errprefix.Errorf(format, args...) }
