package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/must"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Options of a store. The zero value is good.
type Options struct {
	// ClusterID identifies the cluster: a snapshot that was written under another is rejected.
	ClusterID uint64
	// Former are the previous cluster IDs. Snapshots that were written under one of them are good here, and of
	// no use to members that know only the present id: see Stream.Former.
	Former []uint64
	// Corrupt, if it is set, is called once for each snapshot that a read finds corrupt.
	Corrupt func(raft.GroupID, error)
	// Evidence, if it is set, is the name under which the last corrupt snapshot is kept when it is removed.
	Evidence string
}

// Store is a directory of snapshots. It is safe for concurrent use; the Writers, Readers and Receivers that it gives
// are each for one goroutine at a time. There must be one Store for a directory, in one process.
type Store struct {
	fs        vfs.FS
	dir       string
	clusterID atomic.Uint64
	former    []uint64
	corrupt   func(raft.GroupID, error)
	evidence  string

	interrupted func(raft.GroupID) error // see InterruptReceivers; may be nil
	syncBytes   int64

	mu     sync.Mutex // guards what follows and the entries; held across no I/O
	groups map[raft.GroupID]*group
	// claimed are the snapshots whose file a Writer or Receiver is making or whose removal is in progress. Nobody else
	// gives a file that name, or removes it, meanwhile.
	claimed map[snapshotKey]bool
}

// syncBytesDefault is how much is written between two syncs: so much a transfer loses when its process is killed,
// at most twice as much when the host loses power, and so much the log's own syncs may have to wait for. What a
// Receiver holds to is said of its multiples (see boundary), so it may grow by doubling, but not shrink, or what
// older versions received would be believed too far.
const syncBytesDefault = 8 << 20

type group struct {
	entries []*entry // ascending by group, index and term
	part    *part    // nil: nothing is being received, and nothing can be resumed
	stuck   []string // files that could not be removed; RemoveGroup tries again
}

// entry is a file with a snapshot's name.
type entry struct {
	meta    Meta   // without Configuration if corrupt
	cluster uint64 // that it was written under
	size    int64
	err     error // why it cannot be used, as far as known; nil: it can
	readers int
	pruned  bool // out of the group's entries; its last reader removes the file
}

// part is what was received of a snapshot.
type part struct {
	key     snapshotKey
	open    bool  // a Receiver has it, or a call that removes it
	size    int64 // that the transfer said; -1 if that was in an earlier process
	trusted int64 // so much is on the disk if its checksums are right; -1 likewise
}

// Open opens the directory, and makes it if there is none. It removes what Writers left unfinished, keeps what
// Receivers did, and checks the ends of every snapshot. A corrupt one does not make it fail: see Latest. It fails if
// the disk does, and if a snapshot is another cluster's.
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
		if err := s.found(name); err != nil {
			return nil, err
		}
	}
	// An earlier process may have renamed a file and died before it synced the directory. The caller relies on what it
	// is told here, perhaps by compacting its log, so a loss of power must not undo that name.
	if err := fsys.SyncDir(dir); err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	return s, nil
}

func newStore(fsys vfs.FS, dir string, o Options) *Store {
	s := &Store{
		fs: fsys, dir: dir, former: o.Former, syncBytes: syncBytesDefault,
		groups: make(map[raft.GroupID]*group), claimed: make(map[snapshotKey]bool),
		corrupt: o.Corrupt, evidence: o.Evidence,
	}
	s.SetClusterID(o.ClusterID)
	return s
}

// SetClusterID replaces Options.ClusterID. The store must be empty.
func (s *Store) SetClusterID(id uint64) { s.clusterID.Store(id) }

// found registers a file of the directory. Names come in ascending order.
func (s *Store) found(name string) error {
	p, suffix, ok := parseName(name)
	if !ok {
		return nil
	}
	g := s.groupLocked(p.group)
	switch suffix {
	case tempSuffix:
		return s.removeFile(name)
	case partSuffix:
		if g.part != nil { // a crash kept the removal of the older from becoming durable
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

// find is where the snapshot of p is, or would be.
func (g *group) find(p snapshotKey) (i int, found bool) {
	return slices.BinarySearchFunc(g.entries, p, func(e *entry, p snapshotKey) int { return e.meta.key().compare(p) })
}

// insert adds e in order. A corrupt entry that is there is replaced, and so is a small one by a whole one.
func (g *group) insert(e *entry) {
	i, found := g.find(e.meta.key())
	if found {
		must.Be(g.entries[i].err != nil || !g.entries[i].meta.standsIn(e.meta),
			"only a snapshot that cannot be used is replaced, not that of %v", e.meta)
		g.entries[i] = e
		return
	}
	g.entries = slices.Insert(g.entries, i, e)
}

// newest is where the newest entry is that can be used, as far as known; -1 if there is none.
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

// Latest returns a group's newest snapshot that is not known to be corrupt; ok is false if there is none. The error
// says that there is a newer one that cannot be used: a *CorruptError, or ErrUnsupported. Then m may be older than the
// log's start, and m and the log together lack what is between: do not go on from m without looking.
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

// End returns the entry with which a group's newest snapshot ends, and its term; zeros if there is none. The snapshot
// may be corrupt: its name says this.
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

// Prune removes a group's snapshots below keep, and what was received of one below keep and is not being received now.
// It never removes the newest sound one, nor what is newer than that. One that is being read or streamed is gone for
// List at once, and its file when the last reader closes. An error means that a file is still there; the next Open
// finds it again.
func (s *Store) Prune(id raft.GroupID, keep raft.Index) error {
	return s.removeTaken(s.takeOld(id, keep))
}

// removeTaken removes the files of entries that were taken out of their group, and of what was received.
func (s *Store) removeTaken(entries []*entry, old *part) error {
	var errs []error
	for _, e := range entries {
		errs = append(errs, s.removePruned(e))
	}
	if old != nil {
		errs = append(errs, s.removeFile(old.key.name()+partSuffix))
		s.endPart(old.key, nil)
	}
	return errors.Join(errs...)
}

// RemoveGroup removes all that there is of a group: snapshots, sound or not, and what was received of one. It must not
// be called while a snapshot of the group is being written or received. What is being read goes when its last reader
// closes. An error means that a file is still there: call it again, or the next Open finds the file.
func (s *Store) RemoveGroup(id raft.GroupID) error {
	s.mu.Lock()
	g := s.groups[id]
	if g == nil {
		s.mu.Unlock()
		return nil
	}
	var unread []*entry
	kept := g.entries[:0:0]
	for _, e := range g.entries {
		if s.claimed[e.meta.key()] {
			kept = append(kept, e)
		} else if s.takeOut(e) {
			unread = append(unread, e)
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
	stuck := g.stuck
	g.stuck = nil
	s.mu.Unlock()
	return errors.Join(s.removeTaken(unread, old), s.removeStuck(id, stuck))
}

// removeStuck tries again to remove files. If one stayed, the next Open would take it for a snapshot of the member that
// has joined the group since.
func (s *Store) removeStuck(id raft.GroupID, names []string) (failed error) {
	for _, name := range names {
		if err := s.removeFile(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.noteStuck(id, name)
			failed = err
		}
	}
	return failed
}

// Remove removes a snapshot, whichever it is. If it is being read, its file goes when the last reader closes.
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
	unread := e.readers == 0
	s.mu.Unlock()
	if !unread {
		return nil
	}
	return s.removePruned(e)
}

// takeOld takes what Prune is to remove out of the group, and claims it. It returns those that nobody reads.
func (s *Store) takeOld(id raft.GroupID, keep raft.Index) (unread []*entry, old *part) {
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
		if s.takeOut(e) {
			unread = append(unread, e)
		}
	}
	g.entries = kept
	if pt := g.part; pt != nil && !pt.open && pt.key.index < keep {
		pt.open = true
		old = pt
	}
	return unread, old
}

// takeOut marks an entry that is taken out of its group, and claims its file. It reports whether nobody reads it: then
// the caller removes the file.
func (s *Store) takeOut(e *entry) (unread bool) {
	e.pruned = true
	s.claimed[e.meta.key()] = true
	return e.readers == 0
}

// removePruned removes the file of an entry that is out of its group and has no reader.
func (s *Store) removePruned(e *entry) error {
	p := e.meta.key()
	defer s.release(p)
	if s.keepEvidence(e) {
		return nil
	}
	err := s.removeFile(p.name())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		s.noteStuck(e.meta.Group, p.name())
	}
	return err
}

func (s *Store) noteStuck(id raft.GroupID, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groupLocked(id); !slices.Contains(g.stuck, name) {
		g.stuck = append(g.stuck, name)
	}
}

// claim reserves the name of m's file for the caller, which makes it.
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
		if i, found := g.find(p); found && g.entries[i].err == nil && g.entries[i].meta.standsIn(m) {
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

// acquire finds the snapshot and keeps its file until as many calls of leave.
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

// leave undoes acquire, and removes the file if it was pruned meanwhile and nobody else reads it.
func (s *Store) leave(e *entry) error {
	s.mu.Lock()
	must.Be(e.readers > 0, "the snapshot of %v is left by one who has acquired it", e.meta)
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

// publish makes a file that is written and synced the snapshot of m. After an error only Open can tell whether it is.
// p is claimed before and free after.
func (s *Store) publish(file vfs.File, name string, m Meta, size int64) error {
	defer s.release(m.key())
	err := file.Close()
	if err == nil {
		err = s.fs.Rename(s.path(name), s.path(m.key().name()))
	}
	if err != nil {
		s.removeFile(name) // the error that counts is err
		return fmt.Errorf("snapshot: %w", err)
	}
	// Without this the caller would compact its log, and a loss of power could then bring back the directory as it was.
	//mutant:skip snapshot-name-not-synced
	if err := s.fs.SyncDir(s.dir); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groupLocked(m.Group).insert(&entry{meta: m, cluster: s.clusterID.Load(), size: size})
	return nil
}

// create makes an empty file, replacing what an earlier failure may have left of that name.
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

func (s *Store) removeFile(name string) error {
	if err := s.fs.Remove(s.path(name)); err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	return nil
}

func (s *Store) path(name string) string { return path.Join(s.dir, name) }
