// Package dirpin keeps a process from using a directory other than the one that it has locked.
//
// Files are opened by path, and a path resolves elsewhere once a volume is mounted over the directory, or the directory
// is renamed. A member that kept running would overwrite the volume's files with its own, which have the same names. So
// the operating system's vfs.FS pins the directory of each lock file, and checks the pins before each operation.
package dirpin

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// Pinned is a lock that Lock has returned.
type Pinned interface {
	io.Closer
	// Pin also pins a subdirectory. That may be deleted, and created again.
	Pin(dir string)
	// IsOnOtherDisk reports whether a subdirectory is on another file system than the lock.
	IsOnOtherDisk(dir string) bool
	// Verify fails if a path no longer leads to its pinned directory. The error wraps fs.ErrNotExist if the locked
	// directory was deleted, or its replacement has never been locked.
	Verify() error
}

// pin is immutable.
type pin struct {
	dir  string // absolute
	info fs.FileInfo
	lock *lock
}

type lock struct {
	io.Closer
	name   string      // absolute
	parent fs.FileInfo // of the directory above the locked one; nil if it cannot be examined
}

var _ Pinned = (*lock)(nil)

var (
	mu   sync.Mutex
	pins = map[string]pin{} // by directory
)

// Absolute returns the absolute path, or name if the working directory is gone.
func Absolute(name string) string {
	if abs, err := filepath.Abs(name); err == nil {
		return abs
	}
	return name
}

// Lock pins the directory of a lock file until held is closed.
func Lock(name string, held io.Closer) Pinned {
	l := &lock{Closer: held, name: Absolute(name)}
	l.parent, _ = identify(filepath.Dir(filepath.Dir(l.name)))
	l.Pin(filepath.Dir(l.name))
	return l
}

// identify is os.Stat for a later os.SameFile. On Windows, the first comparison looks up the file's ID by its path,
// which by then may lead elsewhere.
func identify(dir string) (fs.FileInfo, error) {
	info, err := os.Stat(dir)
	if err == nil {
		os.SameFile(info, info)
	}
	return info, err
}

func (l *lock) Pin(dir string) {
	dir = Absolute(dir)
	if info, err := identify(dir); err == nil {
		mu.Lock()
		defer mu.Unlock()
		pins[dir] = pin{dir, info, l}
	}
}

func (l *lock) IsOnOtherDisk(dir string) bool {
	own, errOwn := os.Stat(filepath.Dir(l.name))
	other, err := os.Stat(dir)
	return errOwn == nil && err == nil && !sameDevice(own, other)
}

func (l *lock) Close() error {
	mu.Lock()
	maps.DeleteFunc(pins, func(_ string, p pin) bool { return p.lock == l })
	mu.Unlock()
	return l.Closer.Close()
}

func (l *lock) Verify() error { return verify(func(p pin) bool { return p.lock == l }) }

// Check fails if name is in a pinned directory to which its path no longer leads.
func Check(name string) error {
	name = Absolute(name) + string(filepath.Separator)
	return verify(func(p pin) bool { return strings.HasPrefix(name, p.dir+string(filepath.Separator)) })
}

func verify(selects func(pin) bool) error {
	var selected []pin
	mu.Lock()
	for _, p := range pins {
		if selects(p) {
			selected = append(selected, p)
		}
	}
	mu.Unlock()
	slices.SortFunc(selected, func(a, b pin) int { return strings.Compare(a.dir, b.dir) }) // the outermost first
	for _, p := range selected {
		if err := p.verify(); err != nil {
			return err
		}
	}
	return nil
}

// verify passes if the directory cannot be examined: then the operation itself reports the cause.
func (p pin) verify() error {
	now, err := os.Stat(p.dir)
	missing := errors.Is(err, fs.ErrNotExist)
	//mutant:true 2 mounted-volume-overwritten
	if err == nil && os.SameFile(now, p.info) || err != nil && !missing {
		return nil
	}
	if p.dir == filepath.Dir(p.lock.name) {
		if !p.lock.hasSuccessor() {
			return fmt.Errorf("%s was deleted or unmounted while it was in use: %w", p.dir, fs.ErrNotExist)
		}
	} else if missing {
		return nil
	}
	return fmt.Errorf("%s is no longer the directory that this process has opened: a volume was mounted over it, "+
		"or it was renamed. Nothing was written to the new one. %w", p.dir,
		remedy.Do(remedy.StartMembers, "Start again, and let the service wait for its mounts").Err())
}

// hasSuccessor reports whether the directory that has taken the locked one's place has ever been locked. A server's
// files are in its volume or in a subdirectory, so another volume may have its lock file one level up or down.
func (l *lock) hasSuccessor() bool {
	if _, err := os.Stat(l.name); !errors.Is(err, fs.ErrNotExist) {
		return true
	}
	dir, base := filepath.Dir(l.name), filepath.Base(l.name)
	var dirs []string
	if now, err := os.Stat(filepath.Dir(dir)); err == nil && l.parent != nil && !os.SameFile(now, l.parent) {
		dirs = append(dirs, filepath.Dir(dir))
	}
	entries, _ := os.ReadDir(dir) // it may be missing
	for _, e := range entries {
		if e.IsDir() {
			dirs = append(dirs, filepath.Join(dir, e.Name()))
		}
	}
	return slices.ContainsFunc(dirs, func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, base))
		return err == nil
	})
}

// Created moves a pin to a subdirectory that this process has created again.
func Created(dir string) {
	mu.Lock()
	p, pinned := pins[Absolute(dir)]
	mu.Unlock()
	if pinned {
		p.lock.Pin(dir)
	}
}
