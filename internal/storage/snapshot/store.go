package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Options configures a Store. The zero value is valid.
type Options struct {
	// ClusterID identifies the cluster: a snapshot that was written under another is rejected.
	ClusterID uint64
	// PreviousIDs lists the previous cluster IDs. Snapshots written under one of them are valid here, but unusable by
	// members that know only the current ID: see Stream.HasPreviousID.
	PreviousIDs []uint64
	// Corrupt, if it is set, is called once for each snapshot that a read finds corrupt.
	Corrupt func(raft.GroupID, error)
	// Evidence, if it is set, is the path to which a corrupt snapshot is moved instead of being deleted. Only the last
	// one is kept.
	Evidence string
}

// Store is a directory of snapshots. It is safe for concurrent use, but its Writers, Readers and Receivers are not. A
// directory must be used by only one Store, in one process.
type Store struct {
	fs          vfs.FS
	dir         string
	clusterID   atomic.Uint64
	previousIDs []uint64
	corrupt     func(raft.GroupID, error)
	evidence    string

	interrupted func(raft.GroupID) error // see InterruptReceivers; may be nil
	syncBytes   int64

	mu     sync.Mutex // guards the following fields and the entries; never held during I/O
	groups map[raft.GroupID]*group
	// claimed holds the snapshots whose file is being written, received or removed. Only the claimant may create or
	// remove a file with that name.
	claimed map[snapshotKey]bool
}

// syncBytesDefault is the maximum number of bytes written between two syncs. A transfer loses up to this much if its
// process is killed, and up to twice as much after a power failure. It also bounds the data that a WAL sync may have to
// wait for. Resuming relies on a sync at each multiple (see syncedBoundary), so it may be doubled but never reduced:
// otherwise too much of a partial file from an older version would be trusted.
const syncBytesDefault = 8 << 20

type group struct {
	entries   []*entry // ascending by group, index and term
	part      *part    // nil: nothing is being received, and nothing can be resumed
	unremoved []string // files that could not be removed; RemoveGroup tries again
	unread    []string // the files of MarkUnread
}

// entry is a snapshot file.
type entry struct {
	meta    Meta   // without Configuration if corrupt
	cluster uint64 // the cluster ID that it was written under
	size    int64
	err     error // why it is unusable; nil if no problem is known
	readers int
	pruned  bool // removed from the group's entries; its last reader deletes the file
}

// part is a partially received snapshot.
type part struct {
	key     snapshotKey
	open    bool  // in use by a Receiver, or being removed
	size    int64 // size of the complete file; -1 if the transfer is from a previous process
	trusted int64 // length of the durable prefix, subject to its checksums; -1 like size
}

// Open opens the directory, creating it if necessary. It removes unfinished files of Writers, keeps those of Receivers,
// and checks the header and trailer of every snapshot. A corrupt snapshot is not an error: see Latest. Open fails on an
// I/O error, and if a snapshot belongs to another cluster.
func Open(fsys vfs.FS, dir string, o Options) (*Store, error) {
	s := newStore(fsys, dir, o)
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	names, err := fsys.List(dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	for _, name := range names {
		if err := s.register(name); err != nil {
			return nil, err
		}
	}
	// A previous process may have renamed a file and died before it synced the directory. The caller may compact its
	// log because that snapshot exists, so a power failure must not undo the rename.
	if err := fsys.SyncDir(dir); err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	return s, nil
}

func newStore(fsys vfs.FS, dir string, o Options) *Store {
	s := &Store{
		fs: fsys, dir: dir, previousIDs: o.PreviousIDs, syncBytes: syncBytesDefault,
		groups: make(map[raft.GroupID]*group), claimed: make(map[snapshotKey]bool),
		corrupt: o.Corrupt, evidence: o.Evidence,
	}
	s.SetClusterID(o.ClusterID)
	return s
}

// SetClusterID replaces Options.ClusterID. The store must be empty.
func (s *Store) SetClusterID(id uint64) { s.clusterID.Store(id) }

// register records a file found in the directory. It is called in ascending name order.
func (s *Store) register(name string) error {
	p, suffix, ok := parseName(name)
	if !ok {
		return nil
	}
	g := s.groupLocked(p.group)
	switch suffix {
	case tempSuffix:
		return s.removeFile(name)
	case unreadSuffix:
		g.unread = append(g.unread, name)
		return nil
	case partSuffix:
		if g.part != nil { // a crash undid the removal of the older one
			if err := s.removeFile(g.part.key.name() + partSuffix); err != nil {
				return err
			}
		}
		g.part = &part{key: p, size: -1, trusted: -1}
		return nil
	}
	e, err := s.inspect(p)
	if err != nil {
		return err
	}
	g.insert(e)
	return nil
}

func (s *Store) groupLocked(id raft.GroupID) *group {
	if s.groups[id] == nil {
		s.groups[id] = new(group)
	}
	return s.groups[id]
}

// find returns the position of p in entries, or the position at which it would be inserted.
func (g *group) find(p snapshotKey) (i int, found bool) {
	return slices.BinarySearchFunc(g.entries, p, func(e *entry, p snapshotKey) int { return e.meta.key().compare(p) })
}

// insert adds e in order. It replaces an unusable entry with the same key, or a small snapshot if e is a full one.
func (g *group) insert(e *entry) {
	i, found := g.find(e.meta.key())
	if found {
		must.Be(g.entries[i].err != nil || !g.entries[i].meta.satisfies(e.meta),
			"a snapshot is replaced only if it is unusable or small: %v", e.meta)
		g.entries[i] = e
		return
	}
	g.entries = slices.Insert(g.entries, i, e)
}

// newest returns the position of the newest entry that is not known to be unusable, or -1.
func (g *group) newest() int {
	for i := len(g.entries) - 1; i >= 0; i-- {
		if g.entries[i].err == nil {
			return i
		}
	}
	return -1
}

// List returns a group's snapshots, the newest last, without those that are known to be corrupt.
func (s *Store) List(id raft.GroupID) (ms []Meta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[id]; g != nil {
		for _, e := range g.entries {
			if e.err == nil {
				ms = append(ms, e.meta)
			}
		}
	}
	return ms
}

// Latest returns a group's newest snapshot that is not known to be corrupt; ok is false if there is none. An error
// means that a newer snapshot exists but is unusable: it is a *CorruptError or ErrUnsupported. In that case there may
// be a gap between m and the first index of the log, so check for one before recovering from m.
func (s *Store) Latest(id raft.GroupID) (m Meta, ok bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[id]
	if g == nil {
		return Meta{}, false, nil
	}
	i := g.newest()
	if i+1 < len(g.entries) {
		err = g.entries[len(g.entries)-1].err
	}
	if i < 0 {
		return Meta{}, false, err
	}
	return g.entries[i].meta, true, err
}

// End returns the last included index and term of a group's newest snapshot, or zeros if there is none. They come from
// the file name, so they are known even if the snapshot is corrupt.
func (s *Store) End(id raft.GroupID) (raft.Index, raft.Term) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[id]
	if g == nil || len(g.entries) == 0 {
		return 0, 0
	}
	newest := g.entries[len(g.entries)-1].meta
	return newest.Index, newest.Term
}

// Prune removes a group's snapshots with an index below keep, and an inactive partial transfer below keep. It never
// removes the newest valid snapshot or any newer one. A snapshot that is being read or streamed disappears from List at
// once, and its file is deleted when the last reader closes. An error means that a file remains; the next Open finds it
// again.
func (s *Store) Prune(id raft.GroupID, keep raft.Index) error {
	return s.removeDetached(s.detachOld(id, keep))
}

// removeDetached deletes the files of entries that were detached from their group, and the partial file old.
func (s *Store) removeDetached(entries []*entry, old *part) error {
	var errs []error
	for _, e := range entries {
		errs = append(errs, s.removePruned(e))
	}
	if old != nil {
		errs = append(errs, s.removeFile(old.key.name()+partSuffix))
		s.releasePart(old.key, nil)
	}
	return errors.Join(errs...)
}

// RemoveGroup removes all of a group's snapshots, valid or not, and its partial transfer. It must not be called while a
// snapshot of the group is being written or received. A file that is being read is deleted when its last reader closes.
// An error means that a file remains: call it again, or the next Open finds the file.
func (s *Store) RemoveGroup(id raft.GroupID) error {
	s.mu.Lock()
	g := s.groups[id]
	if g == nil {
		s.mu.Unlock()
		return nil
	}
	var unused []*entry
	kept := g.entries[:0:0]
	for _, e := range g.entries {
		if s.claimed[e.meta.key()] {
			kept = append(kept, e)
		} else if s.detach(e) {
			unused = append(unused, e)
		}
	}
	g.entries = kept
	old := g.part
	if old != nil && old.open {
		old = nil
	}
	if old != nil {
		old.open = true
	}
	unremoved := g.unremoved
	g.unremoved = nil
	s.mu.Unlock()
	return errors.Join(s.removeDetached(unused, old), s.retryRemoval(id, unremoved), s.ClearUnread(id))
}

// retryRemoval tries again to delete files. If one remained and the host rejoined the group, the next Open would
// mistake it for a snapshot of the new member.
func (s *Store) retryRemoval(id raft.GroupID, names []string) (failed error) {
	for _, name := range names {
		if err := s.removeFile(name); err != nil {
			s.recordUnremoved(id, name)
			failed = err
		}
	}
	return failed
}

// Remove removes a snapshot, even the newest. If it is being read, its file is deleted when the last reader closes.
func (s *Store) Remove(m Meta) error {
	s.mu.Lock()
	g, p := s.groupLocked(m.Group), m.key()
	i, found := g.find(p)
	if !found || s.claimed[p] {
		s.mu.Unlock()
		return nil // it is gone, or being replaced
	}
	e := g.entries[i]
	g.entries = slices.Delete(g.entries, i, i+1)
	e.pruned, s.claimed[p] = true, true
	unused := e.readers == 0
	s.mu.Unlock()
	if !unused {
		return nil
	}
	return s.removePruned(e)
}

// detachOld detaches and claims everything that Prune removes. It returns the entries without readers, and the partial
// transfer.
func (s *Store) detachOld(id raft.GroupID, keep raft.Index) (unused []*entry, old *part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[id]
	if g == nil {
		return nil, nil
	}
	newest := g.newest()
	var kept []*entry
	for i, e := range g.entries {
		p := e.meta.key()
		//mutant:boundary 1 newest-snapshot-pruned
		if i >= newest || p.index >= keep || s.claimed[p] {
			kept = append(kept, e)
			continue
		}
		if s.detach(e) {
			unused = append(unused, e)
		}
	}
	g.entries = kept
	if pt := g.part; pt != nil && !pt.open && pt.key.index < keep {
		pt.open = true
		old = pt
	}
	return unused, old
}

// detach marks an entry as pruned and claims its file. It reports whether the entry has no readers, in which case the
// caller deletes the file.
func (s *Store) detach(e *entry) (unused bool) {
	e.pruned = true
	s.claimed[e.meta.key()] = true
	return e.readers == 0
}

// removePruned deletes the file of a pruned entry that has no readers.
func (s *Store) removePruned(e *entry) error {
	p := e.meta.key()
	defer s.release(p)
	if s.keepEvidence(e) {
		return nil
	}
	err := s.removeFile(p.name())
	if err != nil {
		s.recordUnremoved(e.meta.Group, p.name())
	}
	return err
}

func (s *Store) recordUnremoved(id raft.GroupID, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groupLocked(id); !slices.Contains(g.unremoved, name) {
		g.unremoved = append(g.unremoved, name)
	}
}

// claim reserves the name of m's file for the caller, which will create it.
func (s *Store) claim(m Meta) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.claimLocked(m)
}

func (s *Store) claimLocked(m Meta) error {
	p := m.key()
	if s.claimed[p] {
		return ErrBusy
	}
	if g := s.groups[p.group]; g != nil {
		if i, found := g.find(p); found && g.entries[i].err == nil && g.entries[i].meta.satisfies(m) {
			return ErrExists
		}
	}
	s.claimed[p] = true
	return nil
}

func (s *Store) release(p snapshotKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.claimed, p)
}

// acquire looks up the snapshot and adds a reference, which keeps its file until the matching unref.
func (s *Store) acquire(m Meta) (*entry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[m.Group]
	if g == nil {
		return nil, ErrNotFound
	}
	i, found := g.find(m.key())
	if !found {
		return nil, ErrNotFound
	}
	e := g.entries[i]
	if e.err != nil {
		return nil, e.err
	}
	e.readers++
	return e, nil
}

// unref undoes acquire. It deletes the file if the snapshot was pruned meanwhile and this was the last reader.
func (s *Store) unref(e *entry) error {
	s.mu.Lock()
	must.Be(e.readers > 0, "the snapshot of %v is acquired before it is released", e.meta)
	e.readers--
	last := e.pruned && e.readers == 0
	s.mu.Unlock()
	if !last {
		return nil
	}
	return s.removePruned(e)
}

// markCorrupt records that a snapshot is corrupt and cannot be used.
func (s *Store) markCorrupt(e *entry, err error) {
	s.mu.Lock()
	first := e.err == nil
	if first {
		e.err = err
	}
	s.mu.Unlock()
	if first && s.corrupt != nil {
		s.corrupt(e.meta.Group, err)
	}
}

// publish renames a written and synced file to the name of snapshot m. After an error, only Open can determine whether
// the snapshot exists. The caller has claimed m, and publish releases it.
func (s *Store) publish(file vfs.File, name string, m Meta, size int64) error {
	defer s.release(m.key())
	err := file.Close()
	if err == nil {
		err = s.fs.Rename(s.path(name), s.path(m.key().name()))
	}
	if err != nil {
		s.removeFile(name) // best effort: err is the error to report
		return fmt.Errorf("snapshot: %w", err)
	}
	// Without this, a power failure could undo the rename after the caller has compacted its log.
	//mutant:skip snapshot-name-not-synced
	if err := s.fs.SyncDir(s.dir); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groupLocked(m.Group).insert(&entry{meta: m, cluster: s.clusterID.Load(), size: size})
	return nil
}

// create creates an empty file, replacing any file that an earlier failure left under that name.
func (s *Store) create(name string) (vfs.File, error) {
	file, err := s.fs.Create(s.path(name))
	if err == nil || !errors.Is(err, fs.ErrExist) {
		return file, err
	}
	if err := s.fs.Remove(s.path(name)); err != nil {
		return nil, err
	}
	return s.fs.Create(s.path(name))
}

// removeFile succeeds if the file is already gone.
func (s *Store) removeFile(name string) error {
	if err := s.fs.Remove(s.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

func (s *Store) path(name string) string { return fspath.Join(s.dir, name) }
