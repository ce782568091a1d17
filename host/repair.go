package host

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

// A member repairs corruption in its data directory (ADR 24). How depends on when it is found:
//
//   - A running member has its state in memory, and rewrites the files from that: repair_online.go.
//   - A starting member keeps what it can read (repair_wal.go, repair_snapshot.go), and writes a tombstone with what
//     it had promised. It gets the rest from the leader or, if there is none, from any peer: repair_fetch.go.

// repairs is the state of a host's repairs.
type repairs struct {
	found  atomic.Uint64         // corrupt files since the start
	online atomic.Pointer[error] // the corruption that is being repaired from memory
	// files is held to heal or drop metadata files, and for reading by those who change their own.
	files sync.RWMutex

	snapshotting map[raft.GroupID]bool // owned by the preparer: see maySnapshot

	mu       sync.Mutex
	pending  map[raft.GroupID]bool // groups with the tombstone of a repair
	caughtUp []*Group              // those whose tombstones the preparer is to drop
}

func (r *repairs) setPending(id raft.GroupID, pending bool) (left int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending[id] = true; !pending {
		delete(r.pending, id)
	}
	return len(r.pending)
}

func (r *repairs) addCaughtUp(g *Group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.caughtUp = append(r.caughtUp, g)
}

func (r *repairs) isPending(id raft.GroupID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pending[id]
}

func (r *repairs) pendingGroups() []raft.GroupID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.pending))
}

// reportCorruption logs and counts a corrupt file.
func (h *Host) reportCorruption(err error) {
	h.repairs.found.Add(1)
	h.logger.Error("found corruption in the data directory; repairing it", "error", err)
}

// repairError describes what this member is repairing of a group, or is nil.
func (g *Group) repairError() error {
	if err := g.fetch.err.Load(); err != nil {
		return *err
	}
	return valueOf(g.host.repairs.online.Load())
}

// markCorrupt makes an error about a corrupt WAL or snapshot wrap ErrCorrupt.
func markCorrupt(err error) error {
	if errors.Is(err, wal.ErrCorrupt) || errors.Is(err, snapshot.ErrCorrupt) {
		return datadir.Corrupt(err)
	}
	return err
}

// errLastCopy is the error of a member that has lost data, and has no peer.
func errLastCopy(cause error) error {
	return condition.New(condition.Corrupt,
		errorf("%w: %w; there is no other member to repair it from, and nothing was changed", ErrCorrupt, cause),
		"Salvage what is readable, or restore a backup")
}

// beginRepair ends the staging of a start's changes (package stagefs), which would hold a whole WAL in memory. It is
// called once it is certain that the repair goes ahead.
func (h *Host) beginRepair() error {
	if staged, ok := h.config.FS.(interface{ Commit() error }); ok {
		return staged.Commit()
	}
	return nil
}

// eachMirrored calls do for each file that is kept twice.
func (h *Host) eachMirrored(tombstones bool, do func(f *datadir.File, dir string) error) error {
	var names []string
	for _, dir := range []string{datadir.RemovedDir, path.Join(datadir.MirrorDir, datadir.RemovedDir)} {
		if tombstones {
			some, err := datadir.List(h.config.FS, path.Join(h.config.Dir, dir))
			if err != nil {
				return err
			}
			names = append(names, some...)
		}
	}
	slices.Sort(names)
	names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return strings.HasSuffix(name, ".new") })
	for _, name := range names {
		if err := do(tombstoneFile(name), h.removedDir()); err != nil {
			return err
		}
	}
	// The epoch is last, because it tells dropStaleCopies that there is work left.
	for _, f := range datadir.Files() {
		if err := do(f, h.config.Dir); err != nil {
			return err
		}
	}
	return nil
}

// healMetadata restores each metadata file from its copy, and each copy from its original.
func (h *Host) healMetadata(tombstones bool, report func(error)) error {
	return h.eachMirrored(tombstones, func(f *datadir.File, dir string) error {
		h.repairs.files.Lock()
		defer h.repairs.files.Unlock()
		return f.Heal(h.config.FS, dir, report)
	})
}

// dropStaleCopies removes the WAL's summary and the copies of metadata files after a rollback to a release that does
// not update them. A repair from those would forget votes.
func (h *Host) dropStaleCopies() error {
	fsys := h.config.FS
	if stale, err := datadir.RanWithoutMirror(fsys, h.config.Dir); !stale {
		return err
	}
	if err := wal.RemoveSummary(fsys, path.Join(h.config.Dir, datadir.SummaryName)); err != nil {
		return err
	}
	return h.eachMirrored(true, func(f *datadir.File, dir string) error { return f.DropCopy(fsys, dir) })
}
