package pebblefmt

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// Open is pebble.Open for a database without a WAL, in a directory that the caller has locked. It changes o.
//
// Pebble removes its old WAL in the background during Open. If isDeterministic, that is postponed: otherwise a crash
// after the same number of file operations would leave different files in each run.
func Open(dir string, o *pebble.Options, isDeterministic bool) (*pebble.DB, *Pins, error) {
	o.Experimental.CompactionScheduler = newScheduler()
	pins := newPins(disposableFS{o.FS}, dir)
	relisting := &relistingFS{FS: pins, dir: dir}
	defer relisting.end()
	postponing := &postponingFS{FS: relisting}
	if o.FS = relisting; isDeterministic {
		o.FS = postponing
	}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, nil, explainOpen(pins.FS, dir, err)
	}
	if isDeterministic {
		AwaitDeletions(db)
		postponing.catchUp()
	}
	return db, pins, nil
}

// OpenCorrupt opens a database read-only, without background work, even if it has corrupt or missing files. To read
// keys it needs live, which is the LiveFiles of an earlier call with nil. It changes o.
//
// A read of such a file fails with the error of o.FS. That must not be fs.ErrNotExist, on which Pebble panics.
func OpenCorrupt(dir string, o *pebble.Options, live map[string]int64) (*pebble.DB, error) {
	o.ReadOnly, o.DisableConsistencyCheck, o.DisableTableStats = true, true, true
	o.EventListener.DataCorruption = func(pebble.DataCorruptionInfo) {}
	files := disposableFS{o.FS}
	o.FS = listingFS{files, live}
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, explainOpen(files, dir, err)
	}
	return db, nil
}

// explainOpen returns ErrUnsupported instead of the error of pebble.Open, if the MANIFEST has an intact record of an
// unknown kind. A later Pebble has written that, and the linked one calls it corrupt.
func explainOpen(files vfs.FS, dir string, cause error) error {
	name, err := CurrentManifest(files, dir)
	if err != nil || name == "" {
		return cause
	}
	file, err := files.Open(files.PathJoin(dir, name))
	if err != nil {
		return cause
	}
	defer file.Close()
	var b bytes.Buffer
	_, _ = b.ReadFrom(io.NewSectionReader(file, 0, bounded.ManifestBytesMax)) // as much as is readable
	if _, err := ReadCatalog(b.Bytes()); errors.Is(err, ErrUnsupported) {
		return fmt.Errorf("%s: %w", firstLine(cause), err)
	}
	return cause
}

// disposableFS keeps Pebble from the files that a store does not need.
type disposableFS struct{ vfs.FS }

// Open returns an empty file for one that isDisposable: its corruption or loss must fail no start and no checkpoint.
func (d disposableFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if isDisposable(name) {
		return vfs.NewMemFile(nil), nil
	}
	return d.FS.Open(name, opts...)
}

// Lock does nothing: the directory is locked already, and Pebble would truncate a file.
func (disposableFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

func (d disposableFS) Unwrap() vfs.FS { return d.FS }

// relistingFS repeats the previous listing of the directory if one fails after pebble.Open has written its options. A
// compaction may be running by then, and would panic if Open failed. Pebble only looks for obsolete files in that
// listing. An empty one would serve for that too, but for any other purpose the database would seem to lack its files.
type relistingFS struct {
	vfs.FS
	dir string

	mu         sync.Mutex
	previous   []string
	hasOptions bool
	hasEnded   bool // Open has returned
}

func (r *relistingFS) Rename(from, to string) error {
	r.mu.Lock()
	r.hasOptions = r.hasOptions || strings.HasPrefix(r.PathBase(to), optionsPrefix)
	r.mu.Unlock()
	return r.FS.Rename(from, to)
}

func (r *relistingFS) List(dir string) ([]string, error) {
	names, err := r.FS.List(dir)
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.hasEnded || dir != r.dir:
	case err == nil:
		r.previous = slices.Clone(names)
	case r.hasOptions:
		return slices.Clone(r.previous), nil
	}
	return names, err
}

func (r *relistingFS) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.previous, r.hasEnded = nil, true
}

func (r *relistingFS) Unwrap() vfs.FS { return r.FS }

// postponingFS defers the removal of WAL files until catchUp.
type postponingFS struct {
	vfs.FS

	mu       sync.Mutex
	logs     []string
	caughtUp bool
}

func (p *postponingFS) Remove(name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.caughtUp || !strings.HasSuffix(name, walSuffix) {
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

// listingFS lists missing files too. Pebble panics when it needs a blob file that was not in the directory.
type listingFS struct {
	vfs.FS
	live map[string]int64
}

func (l listingFS) List(dir string) ([]string, error) {
	names, err := l.FS.List(dir)
	return append(slices.DeleteFunc(names, IsTable), slices.Sorted(maps.Keys(l.live))...), err
}
