package disk

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// openDB wraps pebble.Open. Pebble removes its old WAL in the background during Open. A deterministic store postpones
// that: otherwise a crash after the same number of file operations would leave different files in each run.
func (s *store) openDB(dir string, o *pebble.Options) (*pebble.DB, error) {
	o.Experimental.CompactionScheduler = newScheduler()
	s.pins = newPinningFS(o.FS, dir)
	last := &lastListingFS{FS: s.pins}
	defer last.armed.Store(false)
	if o.FS = last; !s.dataDir.Deterministic {
		return pebble.Open(dir, o)
	}
	files := &postponingFS{FS: o.FS}
	o.FS = files
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, err
	}
	db.TestOnlyWaitForCleaning()
	files.catchUp()
	return db, nil
}

// lastListingFS suppresses an error of the directory listing that pebble.Open makes after it has written its options. A
// compaction may be running by then, and would panic if Open failed. The listing only finds obsolete files.
type lastListingFS struct {
	pebblevfs.FS
	armed atomic.Bool
}

func (l *lastListingFS) Rename(from, to string) error {
	l.armed.Store(strings.HasPrefix(l.PathBase(to), "OPTIONS-"))
	return l.FS.Rename(from, to)
}

func (l *lastListingFS) List(dir string) ([]string, error) {
	names, err := l.FS.List(dir)
	if l.armed.Swap(false) {
		err = nil
	}
	return names, err
}

func (l *lastListingFS) Unwrap() pebblevfs.FS { return l.FS }

// postponingFS defers the removal of WAL files until catchUp.
type postponingFS struct {
	pebblevfs.FS

	mu       sync.Mutex
	logs     []string
	caughtUp bool
}

func (p *postponingFS) Remove(name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.caughtUp || !strings.HasSuffix(name, ".log") {
		return p.FS.Remove(name)
	}
	p.logs = append(p.logs, name)
	return nil
}

func (p *postponingFS) catchUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range p.logs {
		_ = p.FS.Remove(name) // the next start tries again
	}
	p.logs, p.caughtUp = nil, true
}
