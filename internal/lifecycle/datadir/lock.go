package datadir

import (
	"errors"
	"io"
	"io/fs"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// Lock locks the data directory against other processes until the result is closed.
func Lock(fsys vfs.FS, dir string) (io.Closer, error) {
	lock, err := fsys.Lock(fspath.Join(dir, LockName))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, errorf("balsa: the data directory %s is in use: %w", dataDirOf(fsys, dir), vfs.ErrLocked)
	}
	if err != nil {
		return nil, errorf("balsa: lock the data directory %s: %w", dir, err)
	}
	return lock, nil
}

// HasLockFile reports whether dir has ever been locked. If not, Acquire changes it.
func HasLockFile(fsys vfs.FS, dir string) bool {
	has, _ := exists(fsys, fspath.Join(dir, LockName)) // Inspect reports the error
	return has
}

// Locked is a data directory whose lock is held. Code that locks the directory through this file system shares that
// lock, so no other process can get in between a decision and its action. The last holder releases the lock.
type Locked struct {
	vfs.FS
	Dir string

	lock    io.Closer
	mu      sync.Mutex
	holders int
	extra   io.Closer // see Extend
}

// Acquire creates a data directory if necessary, and locks it.
func Acquire(fsys vfs.FS, dir string) (*Locked, error) {
	lock, err := Lock(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		if err := fsys.MkdirAll(dir); err != nil {
			return nil, errorf("balsa: create the data directory: %w", err)
		}
		lock, err = Lock(fsys, dir)
	}
	if err != nil {
		return nil, err
	}
	return &Locked{FS: fsys, Dir: dir, lock: lock, holders: 1}, nil
}

// Lock implements vfs.FS.
func (d *Locked) Lock(name string) (io.Closer, error) {
	if fspath.Clean(name) != fspath.Join(d.Dir, LockName) || !d.hold() {
		return d.FS.Lock(name)
	}
	share := &lockShare{dir: d}
	if pinned, ok := d.lock.(dirpin.Pinned); ok {
		return pinnedShare{pinned, share}, nil
	}
	return share, nil
}

// hold adds a holder, unless the lock has been released.
func (d *Locked) hold() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.holders == 0 {
		return false
	}
	d.holders++
	return true
}

// Release ends the hold of Acquire. Call it once.
func (d *Locked) Release() error {
	d.mu.Lock()
	d.holders--
	isLast := d.holders == 0
	d.mu.Unlock()
	switch {
	case !isLast:
		return nil
	case d.extra != nil:
		return errors.Join(d.extra.Close(), d.lock.Close())
	}
	return d.lock.Close()
}

// Extend keeps another lock until this one is released. Call it at most once, and before sharing the lock.
func (d *Locked) Extend(lock io.Closer) { d.extra = lock }

// IsExchanged reports whether the path no longer leads to the locked directory, as after a mount or an unmount.
func (d *Locked) IsExchanged() bool {
	pinned, ok := d.lock.(dirpin.Pinned)
	return ok && pinned.Verify() != nil
}

type lockShare struct {
	dir    *Locked
	closed sync.Once
}

func (s *lockShare) Close() (err error) {
	s.closed.Do(func() { err = s.dir.Release() })
	return err
}

// pinnedShare keeps the methods by which a host notices that its directory was exchanged.
type pinnedShare struct {
	dirpin.Pinned
	share *lockShare
}

func (s pinnedShare) Close() error { return s.share.Close() }
