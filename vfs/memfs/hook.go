package memfs

import (
	"errors"
	"sync"
)

// Op is a kind of operation on a disk.
type Op uint8

// The operations that a hook sees. Size and Close cannot fail.
const (
	OpCreate Op = iota
	OpOpen
	OpRemove
	OpRename
	OpList
	OpMkdirAll
	OpSyncDir
	OpLock
	OpReadAt
	OpWriteAt
	OpSync
	OpTruncate
	OpAllocate
)

var opNames = [...]string{
	"create", "open", "remove", "rename", "list", "mkdirall", "syncdir", "lock",
	"readat", "writeat", "sync", "truncate", "allocate",
}

func (o Op) String() string { return opNames[o] }

// Hook is called before every operation, with the file's name (the old name for a rename, the current name for an open
// file). An error fails the operation, which then has no effect, except that a failed Sync abandons the data it was to
// sync. A hook may use the disk, but each use calls the hook again.
type Hook func(op Op, name string) error

var (
	// ErrCrashed is the error of operations on a disk that has lost power.
	ErrCrashed = errors.New("the machine has crashed")
	// ErrPretend, when a hook returns it, makes an operation report success without doing anything. It simulates a lost
	// write, or a disk that does not flush its cache. It is not valid for Create, Open and ReadAt.
	ErrPretend = errors.New("pretend")
)

// SetHook makes f the disk's hook; nil removes it.
func (d *FS) SetHook(f Hook) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hook = f
}

// Fault is a hook that fails the N-th operation, counted from 1, with Err, and all later ones too if Final is set. To
// inject a failure at each operation of some code, run it with N = 1, 2, ... until Fired returns false.
type Fault struct {
	N     int
	Err   error
	Final bool
	Match func(op Op, name string) bool // which operations count; nil: all

	mu    sync.Mutex
	count int
}

// Hook is the function to pass to SetHook.
func (f *Fault) Hook(op Op, name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.Match != nil && !f.Match(op, name) {
		return nil
	}
	f.count++
	if f.count == f.N || f.Final && f.count > f.N {
		return f.Err
	}
	return nil
}

// Fired reports whether the N-th operation was reached.
func (f *Fault) Fired() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count >= f.N
}
