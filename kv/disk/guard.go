package disk

import (
	"context"
	"errors"
	"io"
	"runtime"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// guard is the files that Pebble writes. The first error stops the store, and Pebble is told of none: it would try the
// same again at once, for ever, and remove files that the manifest may name, if only its sync has failed. What it
// writes from then on is lost. Nobody is told that it was written, because the store has stopped.
type guard struct {
	vfs.FS
	stopped func() error
	fail    func(error)
	await   func() error // see store.awaitWriting
	rests   *rests
}

// do runs an operation that changes files, unless the store has stopped.
func (g *guard) do(f func() error) {
	if g.stopped() != nil {
		return
	}
	if err := f(); err != nil {
		g.fail(err)
	}
}

// Create holds up a compaction until the store is written to. Tables are too large to be staged.
func (g *guard) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if isTable(name) {
		if err := g.await(); err != nil {
			return nil, err
		}
	}
	g.syncBeforeMarker(name)
	f := &guardedFile{g: g, category: category}
	g.do(func() (err error) {
		f.File, err = g.FS.Create(name, category)
		return err
	})
	return f, nil
}

// syncBeforeMarker fsyncs the directory before a marker is created or removed. Pebble creates a MANIFEST and its
// marker, and removes the old marker, before one fsync. A power failure could keep a later step without the earlier.
func (g *guard) syncBeforeMarker(name string) {
	if !strings.HasPrefix(g.PathBase(name), "marker.") {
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

// Open looks at the end of a file of values before Pebble does, which panics if that is damaged.
func (g *guard) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := g.FS.Open(name, opts...)
	if err == nil && (strings.HasSuffix(name, ".log") || strings.HasPrefix(g.PathBase(name), "OPTIONS-")) {
		return emptyFile{f}, nil
	}
	if err != nil || !strings.HasSuffix(name, blobSuffix) {
		return f, err
	}
	r, err := sstable.NewSimpleReadable(f)
	if err == nil {
		_, err = blob.NewFileReader(context.Background(), r, blob.FileReaderOptions{})
	}
	if err == nil {
		return f, nil
	}
	f.Close()
	if pebble.IsCorruptionError(err) {
		err = &damage{name, err.Error()}
	}
	return nil, err
}

// emptyFile hides the content of Pebble's WAL, which is disabled, and of its options. Both are rewritten at each
// start, so their corruption must not fail one.
type emptyFile struct{ vfs.File }

func (emptyFile) Read([]byte) (int, error) { return 0, io.EOF }

// Lock does nothing: the directory above is locked, and Pebble would truncate a file.
func (g *guard) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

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

// Remove tells Pebble of errors: it goes on, and removes the file at the next start.
func (g *guard) Remove(name string) error {
	if g.syncBeforeMarker(name); g.stopped() != nil {
		return nil
	}
	return g.FS.Remove(name)
}

func (g *guard) Unwrap() vfs.FS { return g.FS }

// guardedFile is a file or a folder that Pebble has made or opened to write. After an error it may have no File.
type guardedFile struct {
	vfs.File
	g        *guard
	category vfs.DiskWriteCategory
}

// Write lets other goroutines go first. A compaction would keep a processor for ten milliseconds at a time, and the
// steps of a write wait for one several times. It may also rest: see rest.go.
func (f *guardedFile) Write(b []byte) (int, error) {
	f.g.do(func() error {
		_, err := f.File.Write(b)
		return err
	})
	runtime.Gosched()
	f.g.rests.after(f.category, len(b))
	return len(b), nil
}

func (f *guardedFile) Sync() error {
	f.g.do(func() error { return f.File.Sync() })
	return nil
}

func (f *guardedFile) SyncData() error {
	f.g.do(func() error { return f.File.SyncData() })
	return nil
}

func (f *guardedFile) SyncTo(length int64) (full bool, err error) {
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
	if f.File == nil {
		return nil
	}
	err := f.File.Close()
	f.g.do(func() error { return err })
	return nil
}

func (f *guardedFile) Fd() uintptr {
	if f.File == nil {
		return vfs.InvalidFd
	}
	return f.File.Fd()
}
