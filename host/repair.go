package host

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/dirpin"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

// A member repairs corruption in its data directory (ADR 24). How depends on when it is found:
//
//   - A running member has its state in memory, and rewrites the files from that: repair.go.
//   - A starting member keeps what it can read (repair_wal.go), and writes a tombstone with its term, vote and
//     last index. It gets the rest from the leader or, if there is none, from any peer: repair_fetch.go.

// repairs is the state of a host's repairs.
type repairs struct {
	found  atomic.Uint64         // corrupt files since the start
	online atomic.Pointer[error] // the corruption that is being repaired from memory
	// files is write-locked to repair or drop metadata files, and read-locked by those who change their own files.
	files sync.RWMutex

	snapshotting map[raft.GroupID]bool // owned by the preparer: see maySnapshot

	mu       sync.Mutex
	pending  map[raft.GroupID]bool // groups with the tombstone of a repair
	caughtUp []*Group              // groups whose tombstones the preparer must drop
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

// repairError describes the group's repair in progress, or is nil.
func (g *Group) repairError() error {
	if err := g.fetch.err.Load(); err != nil {
		return *err
	}
	return valueOf(g.host.repairs.online.Load())
}

// errLastCopy is the error of a member that has lost data, and has no peer.
func errLastCopy(cause error) error {
	return condition.New(condition.Corrupt,
		errorf("%w: %w; there is no other member to repair it from, and nothing was changed", ErrCorrupt, cause),
		"Salvage what is readable, or restore a backup")
}

// startRepair commits the changes staged during startup (package stagefs), which would otherwise hold a whole WAL in
// memory. It is called once it is certain that the repair goes ahead.
func (h *Host) startRepair() error {
	if staged, ok := h.config.FS.(capability.StagingFS); ok {
		return staged.Commit()
	}
	return nil
}

// eachMirrored calls do for each file that has a mirror copy.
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
		if err := do(directory.TombstoneFile(name), h.removedDir()); err != nil {
			return err
		}
	}
	// The epoch is last, because it signals to dropStaleCopies that there is work left.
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

// A running member has its state, and the terms of its log, in memory. So it needs no peer to repair its files: it
// writes a new snapshot, compacts the entries that it cannot read, and lets the WAL evacuate the rest.
//
// That fails only for unreadable entries that it has not applied. Then the host stops, and the next start repairs it.

// startOnlineRepair starts the repair of a corrupt file on a running member. Any part may call it.
func (h *Host) startOnlineRepair(err error) {
	if h.isWiped() {
		return
	}
	h.reportCorruption(err)
	err = datadir.Corrupt(err)
	h.repairs.online.Store(&err)
	for _, g := range h.registry.all() {
		g.notify(NoticeRepair, 0, err)
		if raft.NodeID(g.leader.Load()) == h.config.ID {
			g.Transfer(0) // more of this disk may be corrupt, and peers catch up from the leader's
		}
	}
	h.preparer.wake()
}

// isWiped stops the host if its directory was emptied or exchanged. A repair would leave files without an identity, on
// which no member can start.
func (h *Host) isWiped() bool {
	if h.hasLostDir() {
		return true
	}
	_, err := datadir.ReadManifest(h.config.FS, h.config.Dir)
	wiped := errors.Is(err, fs.ErrNotExist)
	if wiped {
		h.haltDeleted(err)
	}
	return wiped
}

func (h *Host) haltDeleted(cause error) {
	h.halt("stopped this member: its data directory was deleted",
		condition.New(condition.Lost, cause, "Mount its volume, or replace this member", ErrCorrupt, ErrReplaced))
}

// pin extends the lock's protection to the WAL's directory, which may be a mount point of its own.
func (h *Host) pin() {
	if lock, ok := h.lock.(dirpin.Pinned); ok {
		lock.Pin(h.walDir())
	}
}

// hasLostDir stops the host if the path of its directory now leads to another one. The file system rejects new files
// there, but writes to the open WAL would still be acknowledged, and the next start would not find them.
func (h *Host) hasLostDir() bool {
	lock, ok := h.lock.(dirpin.Pinned)
	if !ok {
		return false
	}
	err := lock.Verify()
	if errors.Is(err, fs.ErrNotExist) {
		h.haltDeleted(err)
	} else if err != nil {
		h.halt("stopped this member: its data directory was exchanged", err)
	}
	return err != nil
}

// repairCorruptSnapshot is startOnlineRepair for a snapshot. Join repairs those of a group that is not running.
func (h *Host) repairCorruptSnapshot(id raft.GroupID, err error) {
	if h.Group(id) != nil {
		h.startOnlineRepair(err)
	}
}

// repairOnline advances the repair, and ends it when no corrupt file is left.
func (p *Preparer) repairOnline() {
	h := p.host
	cause := h.repairs.online.Load()
	if cause == nil {
		return
	}
	unreadable, pending := h.log.Evacuating()
	for _, r := range unreadable {
		p.dropUnreadable(r, *cause)
	}
	for _, g := range h.registry.all() {
		pending = p.replaceSnapshots(g) || pending
	}
	if pending || !h.repairs.online.CompareAndSwap(cause, nil) {
		return
	}
	h.repairs.snapshotting = nil
	h.logger.Info("repaired the data directory")
	for _, g := range h.registry.all() {
		g.notify(NoticeRepair, 0, g.repairError())
	}
}

// maySnapshot limits a repair to one snapshot of a group between two calls of Rest. On a full disk each one fails.
func (p *Preparer) maySnapshot(g *Group) bool {
	r := &p.host.repairs
	if r.snapshotting[g.id] || g.onApplier.compaction.busy.Load() {
		return false
	}
	if r.snapshotting == nil {
		r.snapshotting = map[raft.GroupID]bool{}
	}
	r.snapshotting[g.id] = true
	p.host.config.FS.MkdirAll(path.Join(p.host.config.Dir, datadir.SnapshotsDir)) // if that fails, so does the snapshot
	return true
}

// dropUnreadable requests a compaction that removes unreadable entries.
func (p *Preparer) dropUnreadable(r wal.Range, cause error) {
	h := p.host
	switch g, found := h.Group(r.Group), h.log.Group(r.Group); {
	case found.FirstIndex == 0 || found.FirstIndex > r.Last:
	case directory.IsFounders(found):
		h.rewriteInitialMembers(r.Group)
	case g == nil && h.registry.isClaimed(r.Group): // it is being joined, or is leaving
	case g == nil || g.Err() != nil:
		h.fail(cause)
	case g.Status().AppliedIndex >= r.Last && p.maySnapshot(g):
		compactable{group: g, snapshot: true}.request(1)
	}
}

// rewriteInitialMembers replaces an unreadable record of a group's initial members. A record written by 0.2.0 is not in
// the summary, and is dropped: once the group has had a leader, its log has the members too.
func (h *Host) rewriteInitialMembers(at raft.GroupID) {
	h.repairs.files.Lock() // excludes Remove
	defer h.repairs.files.Unlock()
	h.joins.writing <- struct{}{} // excludes Join
	defer func() { <-h.joins.writing }()
	if record := h.log.Summary(at).Members.Data; len(record) > 0 {
		h.checkLog(h.log.Append([]wal.Save{directory.FoundersSave(at, record)}))
	} else {
		h.checkLog(h.log.Remove(at))
	}
	h.preparer.wake()
}

// replaceSnapshots replaces a group's corrupt snapshots, and reports whether that is still in progress.
func (p *Preparer) replaceSnapshots(g *Group) (pending bool) {
	h := p.host
	corrupt, _ := h.snapshots.Corrupt(g.id)
	if len(corrupt) == 0 || g.Err() != nil {
		return false
	}
	if _, _, err := h.snapshots.Latest(g.id); err == nil {
		return h.removeCorrupt(corrupt) != nil
	}
	if p.maySnapshot(g) {
		h.applier.put(applyWork{group: g, corrupt: corrupt[len(corrupt)-1].Index})
	}
	return true
}

// isRepairable reports whether the host can continue after it has failed to read entries: they are committed, and were
// for a peer, which gets a snapshot instead.
func (w loadWork) isRepairable(err error) bool {
	var corrupt *wal.CorruptError
	return w.load.For != 0 && !errors.Is(err, wal.ErrFailed) && errors.As(err, &corrupt) &&
		corrupt.Lost[0].Last <= w.group.Status().CommitIndex
}

const (
	scrubIntervalDefault = 24 * time.Hour
	// scrubBytes is how much the scrubber reads in a step, and scrubPause the time between two steps.
	scrubBytes = 8 << 20
	scrubPause = time.Second
	// checkInterval is how often it checks for deleted or truncated files, and checkedGroups how many groups' snapshots
	// each check covers.
	checkInterval = 5 * time.Second
	checkedGroups = 64
)

// scrubber reads all files of a host once per Config.ScrubInterval. Startup has read them all, so the first pass waits
// a full interval. The WAL and the snapshot store report corruption: see startOnlineRepair.
type scrubber struct {
	host    *Host
	started time.Duration // start of the last pass
	checked time.Duration
	next    int // the group whose snapshots are checked next

	// What is left of the current pass.
	log       *wal.Cursor
	snapshots []snapshot.Meta
	reading   io.ReadCloser
}

func (s *scrubber) step(now time.Duration) {
	h := s.host
	if h.config.ScrubInterval < 0 || h.Err() != nil {
		return
	}
	if now-s.checked >= checkInterval {
		s.checked = now
		s.warn(s.checkFiles())
	}
	if s.log == nil && len(s.snapshots) == 0 && now-s.started >= h.config.ScrubInterval {
		s.started, s.log = now, new(wal.Cursor)
		for _, id := range h.snapshots.Groups() {
			s.snapshots = append(s.snapshots, h.snapshots.List(id)...)
		}
		s.warn(h.healMetadata(true, h.startOnlineRepair))
	}
	if s.log == nil {
		s.scrubSnapshots()
		return
	}
	done, err := h.log.Scrub(s.log, scrubBytes)
	if s.warn(err); done {
		s.log = nil
	}
}

func (s *scrubber) checkFiles() error {
	h := s.host
	if h.isWiped() {
		return nil
	}
	groups := h.registry.all()
	for range min(len(groups), checkedGroups) {
		s.next = (s.next + 1) % len(groups)
		for _, m := range h.snapshots.List(groups[s.next].id) {
			if file, err := h.snapshots.Stream(m); err == nil { // which checks the size
				file.Close()
			}
		}
	}
	return errors.Join(h.log.CheckFiles(), h.healMetadata(false, h.startOnlineRepair))
}

func (s *scrubber) scrubSnapshots() {
	const openBytes = 64 << 10 // minimum cost of a file, or one step would read thousands of small ones
	for left := int64(scrubBytes); left > 0 && len(s.snapshots) > 0; {
		var n int64
		var err error
		if s.reading == nil {
			s.reading, err = s.host.snapshots.Scrub(s.snapshots[0])
		}
		if err == nil {
			n, err = io.CopyN(io.Discard, s.reading, left)
		}
		if left -= max(n, openBytes); err != nil {
			s.close()
			if m := s.snapshots[0]; m.Small && err == io.EOF {
				s.host.mirrorSnapshot(m.Group)
			}
			s.snapshots = s.snapshots[1:]
		}
		if err != io.EOF && !errors.Is(err, snapshot.ErrNotFound) && !errors.Is(err, snapshot.ErrCorrupt) {
			s.warn(err)
		}
	}
}

func (s *scrubber) warn(err error) {
	if err != nil {
		s.host.logger.Warn("failed to verify a file", "error", err)
		s.host.checkLog(err)
	}
}

func (s *scrubber) close() {
	if s.reading != nil {
		s.reading.Close()
		s.reading = nil
	}
}
