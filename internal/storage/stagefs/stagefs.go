// Package stagefs is a file system that keeps all changes in memory until Commit. A start runs its recovery and its
// checks on one, and commits after the last check. So a start that fails changes nothing on disk, whatever it has
// repaired or removed on the way.
//
// Reads see the staged changes. Commit replays them in their order, fsyncs included, so a crash during Commit leaves
// what a crash of the same code without staging would. After Commit all calls go to the underlying file system.
//
// Two things are not staged. Lock takes effect at once, and creates the lock file and its directory. And fsyncs of
// what exists run at once as well as in Commit: the caller may act elsewhere on what it has read. An fsync of a
// directory is skipped if it has not changed since the previous one.
//
// Staged writes are not bounded: they are for metadata and the tail of a log, not for bulk data.
package stagefs

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// FS is a vfs.FS that stages changes. Commit or Discard must end the staging.
type FS struct {
	base      vfs.FS
	committed atomic.Bool

	mu      sync.Mutex
	err     error               // set if staging ended without a commit
	journal []func() error      // the operations that Commit runs
	nodes   map[string]*inode   // by name, of the files that were opened or changed; nil: removed
	dirs    map[string]bool     // made by MkdirAll
	lists   map[string][]string // directories of the base; without them removing n files would list n times
	closing []*file             // closed by the caller, and still needed by the journal

	// These identify fsyncs that would repeat an earlier one. Each costs a flush of the device.
	made       map[string]bool // the journal has a MkdirAll of exactly this directory
	synced     map[string]bool // the journal has a SyncDir after the last change in this directory
	baseSynced map[string]bool // SyncDir has run at once
}

var errDiscarded = errors.New("the staged changes were discarded")

// errRedundant is returned to do by a stage whose operation would have no effect.
var errRedundant = errors.New("redundant operation")

// New returns a file system that stages changes to base.
func New(base vfs.FS) *FS {
	return &FS{
		base: base, nodes: map[string]*inode{}, dirs: map[string]bool{}, lists: map[string][]string{},
		made: map[string]bool{}, synced: map[string]bool{}, baseSynced: map[string]bool{},
	}
}

// Commit applies the staged changes. Later calls return the result of the first. After an error some of the changes may
// be applied, as after a crash, and all calls except Close fail.
func (s *FS) Commit() error {
	if s.committed.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, op := range s.journal {
		if s.err = op(); s.err != nil {
			break
		}
	}
	s.endLocked()
	s.committed.Store(s.err == nil)
	return s.err
}

// Discard drops the staged changes. After Commit it does nothing.
func (s *FS) Discard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && !s.committed.Load() {
		s.err = errDiscarded
		s.endLocked()
	}
}

func (s *FS) endLocked() {
	for _, f := range s.closing {
		_ = f.closeBase() // if anything was written to it, Commit has closed it or has failed
	}
	for _, n := range s.nodes {
		if n != nil {
			n.edits = nil
		}
	}
	s.journal, s.nodes, s.dirs, s.lists, s.closing = nil, nil, nil, nil, nil
}

// Committed reports whether Commit has succeeded.
func (s *FS) Committed() bool { return s.committed.Load() }

// Changed reports whether anything is staged.
func (s *FS) Changed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.journal) > 0
}

// lock acquires the mutex and returns true, unless the changes are committed.
func (s *FS) lock() bool {
	if s.committed.Load() {
		return false
	}
	s.mu.Lock()
	if s.committed.Load() {
		s.mu.Unlock()
		return false
	}
	return true
}

// do runs op if the changes are committed. Otherwise it runs stage, which makes the change visible, and leaves op to
// Commit.
func (s *FS) do(op, stage func() error) error {
	if !s.lock() {
		return op()
	}
	defer s.mu.Unlock()
	if s.err != nil {
		return s.err
	}
	switch err := stage(); err {
	case nil:
		s.journal = append(s.journal, op)
	case errRedundant:
	default:
		return err
	}
	return nil
}

// setNode stages a change of a directory entry. n is nil for a removal.
func (s *FS) setNode(name string, n *inode) {
	name = fspath.Clean(name)
	s.nodes[name] = n
	delete(s.synced, fspath.Dir(name))
	delete(s.synced, name)
	delete(s.made, name)
}

// find returns the file with a name.
func (s *FS) find(op, name string) (*inode, error) {
	name = fspath.Clean(name)
	n, known := s.nodes[name]
	if !known {
		dir := fspath.Dir(name)
		if s.lists[dir] == nil {
			if _, err := s.list(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
		if _, found := slices.BinarySearch(s.lists[dir], fspath.Base(name)); found || s.dirs[name] {
			n = &inode{origin: name}
		}
	}
	if n == nil {
		return nil, &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
	}
	return n, nil
}

// Create implements vfs.FS.
func (s *FS) Create(name string) (vfs.File, error) {
	f := &file{fs: s, inode: &inode{}, name: name}
	if err := s.do(func() (err error) {
		f.base, err = s.base.Create(name)
		return err
	}, func() error {
		switch names, err := s.list(fspath.Dir(name)); {
		case err != nil:
			return err
		case slices.Contains(names, fspath.Base(name)):
			return &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
		}
		s.setNode(name, f.inode)
		f.journaled = true
		return nil
	}); err != nil {
		return nil, err
	}
	if !f.journaled {
		return f.base, nil
	}
	return f, nil
}

// Open implements vfs.FS.
func (s *FS) Open(name string) (_ vfs.File, err error) {
	if !s.lock() {
		return s.base.Open(name)
	}
	defer s.mu.Unlock()
	n, known := s.nodes[fspath.Clean(name)]
	switch {
	case s.err != nil:
		return nil, s.err
	case !known:
		n = &inode{origin: name}
	case n == nil:
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	f := &file{fs: s, inode: n, name: name, journaled: n.origin == ""}
	if f.journaled {
		s.journal = append(s.journal, func() (err error) {
			f.base, err = s.base.Open(name)
			return err
		})
	} else if f.base, err = s.base.Open(n.origin); err != nil {
		return nil, err
	}
	s.nodes[fspath.Clean(name)] = n
	return f, nil
}

// Remove implements vfs.FS. Commit ignores a failure to remove a directory: not all file systems can.
func (s *FS) Remove(name string) error {
	staged := false
	return s.do(func() error {
		err := s.base.Remove(name)
		if err != nil && staged {
			if _, notDir := s.base.List(name); notDir == nil {
				return nil
			}
		}
		return err
	}, func() error {
		_, err := s.find("remove", name)
		if staged = err == nil; staged {
			s.setNode(name, nil)
			delete(s.dirs, fspath.Clean(name))
		}
		return err
	})
}

// Rename implements vfs.FS, for files.
func (s *FS) Rename(from, to string) error {
	return s.do(func() error { return s.base.Rename(from, to) }, func() error {
		n, err := s.find("rename", from)
		if err == nil {
			s.setNode(from, nil)
			s.setNode(to, n)
		}
		return err
	})
}

// List implements vfs.FS.
func (s *FS) List(dir string) ([]string, error) {
	if !s.lock() {
		return s.base.List(dir)
	}
	defer s.mu.Unlock()
	if s.err != nil {
		return nil, s.err
	}
	return s.list(dir)
}

func (s *FS) list(dir string) ([]string, error) {
	names, err := s.base.List(dir)
	dir = fspath.Clean(dir)
	if err != nil && !(s.dirs[dir] && errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	s.lists[dir] = names
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		n, known := s.nodes[fspath.Join(dir, name)]
		return known && n == nil
	})
	for name, n := range s.nodes {
		if n != nil && fspath.Dir(name) == dir {
			names = append(names, fspath.Base(name))
		}
	}
	for name := range s.dirs {
		if fspath.Dir(name) == dir {
			names = append(names, fspath.Base(name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// MkdirAll implements vfs.FS.
func (s *FS) MkdirAll(dir string) error {
	return s.do(func() error { return s.base.MkdirAll(dir) }, func() error {
		if s.made[fspath.Clean(dir)] {
			return errRedundant
		}
		if _, err := s.base.List(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for d := fspath.Clean(dir); d != fspath.Dir(d); d = fspath.Dir(d) {
			s.dirs[d] = true
			delete(s.nodes, d)
		}
		s.made[fspath.Clean(dir)] = true
		return nil
	})
}

// SyncDir implements vfs.FS.
func (s *FS) SyncDir(dir string) error {
	return s.do(func() error { return s.base.SyncDir(dir) }, func() error {
		if s.synced[fspath.Clean(dir)] {
			return errRedundant
		}
		err := s.syncBase(dir)
		s.synced[fspath.Clean(dir)] = err == nil
		return err
	})
}

// syncBase syncs a directory of the base once. Staging does not change it.
func (s *FS) syncBase(dir string) error {
	key := fspath.Clean(dir)
	if s.baseSynced[key] {
		return nil
	}
	err := s.base.SyncDir(dir)
	s.baseSynced[key] = err == nil
	if s.dirs[key] && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Lock implements vfs.FS.
func (s *FS) Lock(name string) (io.Closer, error) {
	lock, err := s.base.Lock(name)
	if !errors.Is(err, fs.ErrNotExist) || !s.lock() {
		return lock, err
	}
	defer s.mu.Unlock()
	if !s.dirs[fspath.Dir(name)] {
		return nil, err
	}
	if err := s.base.MkdirAll(fspath.Dir(name)); err != nil {
		return nil, err
	}
	return s.base.Lock(name)
}
