package disk

import (
	"errors"
	"io/fs"
	"runtime"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/store/disk/diskfs"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// guard wraps the file system that Pebble writes to. The first error stops the store, and no error is reported to
// Pebble: it would retry forever, and after a failed MANIFEST fsync it would remove files that the MANIFEST may list.
// Later writes are discarded. None of them is acknowledged, because the store has stopped.
//
// store.pebbleFS shows its position among the other wrappers.
type guard struct {
	vfs.FS
	stopped  func() error                      // see lifecycle
	fail     func(error)                       // stops the store
	await    func(vfs.DiskWriteCategory) error // see store.awaitWriting
	throttle *throttle
	synced   *atomic.Pointer[manifestEnd] // is set after each fsync of a MANIFEST
}

// do runs an operation that changes files, unless the store has stopped.
func (g *guard) do(f func() error) {
	if g.stopped() != nil {
		return
	}
	var missing *fs.PathError
	if err := f(); errors.Is(err, fs.ErrNotExist) && errors.As(err, &missing) {
		g.fail(&corruptionError{g.PathDir(missing.Path), "it is missing"})
	} else if err != nil {
		//mutant:skip disk-write-error-ignored
		g.fail(err)
	}
}

// Create blocks a compaction until the first write to the store, because tables are too large to be staged.
func (g *guard) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if pebblefmt.IsTable(name) {
		if err := g.await(category); err != nil {
			return nil, err
		}
	}
	//mutant:skip disk-marker-before-manifest-is-synced
	g.syncBeforeMarker(name)
	f := &guardedFile{g: g, category: category}
	if pebblefmt.IsManifest(name) {
		f.manifest = name
	}
	if pebblefmt.IsTable(name) {
		f.buffer = make([]byte, 0, tableWriteBytes)
	}
	g.do(func() (err error) {
		f.File, err = g.FS.Create(name, category)
		return err
	})
	if f.File == nil {
		f.File = diskfs.Unusable(name)
	}
	return f, nil
}

// syncBeforeMarker fsyncs the directory before a marker is created or removed. Pebble creates a MANIFEST and its
// marker, and removes the old marker, before one fsync. A power failure could keep a later step without the earlier.
func (g *guard) syncBeforeMarker(name string) {
	if !pebblefmt.IsMarker(name) {
		return
	}
	g.do(func() error {
		dir, err := g.FS.OpenDir(g.PathDir(name))
		if err != nil {
			return err
		}
		return errors.Join(dir.Sync(), dir.Close())
	})
}

func (g *guard) OpenDir(name string) (vfs.File, error) {
	f, err := g.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &guardedFile{File: f, g: g}, nil
}

func (g *guard) Rename(from, to string) error {
	g.do(func() error { return g.FS.Rename(from, to) })
	return nil
}

// Remove reports errors to Pebble, which continues, and removes the file at the next start.
func (g *guard) Remove(name string) error {
	if g.syncBeforeMarker(name); g.stopped() != nil {
		return nil
	}
	return g.FS.Remove(name)
}

func (g *guard) Unwrap() vfs.FS { return g.FS }

// guardedFile is a file or directory that Pebble has opened for writing. If it could not be created, its
// File is diskfs.Unusable.
type guardedFile struct {
	vfs.File
	g        *guard
	category vfs.DiskWriteCategory
	manifest string // its path, if it is a MANIFEST
	written  int64
	buffer   []byte // only for tables
}

// tableWriteBytes is the size of a write to a table. Pebble's own 4 KiB would take half of a flush's time.
const tableWriteBytes = 256 << 10

func (f *guardedFile) write(b []byte) {
	f.g.do(func() error {
		_, err := f.File.Write(b)
		return err
	})
}

func (f *guardedFile) flush() {
	if len(f.buffer) > 0 {
		f.write(f.buffer)
		f.buffer = f.buffer[:0]
	}
}

// Write yields to other goroutines. Otherwise a compaction would hold a CPU for ten milliseconds at a time, and a
// client's write would wait for one several times. Write may also pause: see throttle.go.
func (f *guardedFile) Write(b []byte) (int, error) {
	if len(f.buffer)+len(b) > cap(f.buffer) {
		f.flush()
	}
	if len(b) > cap(f.buffer) {
		f.write(b)
	} else {
		f.buffer = append(f.buffer, b...)
	}
	f.written += int64(len(b))
	runtime.Gosched()
	f.g.throttle.afterWrite(f.category, len(b))
	return len(b), nil
}

func (f *guardedFile) Sync() error {
	//mutant:later disk-buffer-written-after-the-sync
	f.flush()
	//mutant:skip disk-file-not-synced
	f.g.do(func() error { return f.File.Sync() })
	if f.manifest != "" && f.g.stopped() == nil {
		f.g.synced.Store(&manifestEnd{f.manifest, f.written})
	}
	return nil
}

func (f *guardedFile) SyncData() error {
	//mutant:later disk-buffer-written-after-the-data-sync
	f.flush()
	//mutant:skip disk-table-not-synced
	f.g.do(func() error { return f.File.SyncData() })
	return nil
}

func (f *guardedFile) SyncTo(length int64) (full bool, err error) {
	f.flush()
	f.g.do(func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, nil
}

func (f *guardedFile) Preallocate(offset, length int64) error {
	f.g.do(func() error { return f.File.Preallocate(offset, length) })
	return nil
}

func (f *guardedFile) Close() error {
	f.flush()
	err := f.File.Close()
	f.g.do(func() error { return err })
	return nil
}
