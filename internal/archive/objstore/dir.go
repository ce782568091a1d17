package objstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/vfs"
)

// Dir is a Store in a directory.
type Dir struct {
	root  string
	calls *dirCalls
	logs  sync.Map // the set of directories that have received segments
}

// errVanished makes an uploader check the archive at once. Otherwise it would recreate the directory after an unmount,
// and report segments without a full backup as restorable.
var errVanished = errors.New("the archive's directory has disappeared: check its mount")

// These are the sizes of a read and of a write. A single one would show no progress on a slow mount.
const readBytes, writeBytes = 32 << 10, 256 << 10

// NewDir returns the Store in a directory, which the first Put creates.
func NewDir(root string) *Dir { return &Dir{root: root, calls: newDirCalls()} }

// DirOf returns the directory of a store that was exported from a Dir, and otherwise "".
func DirOf(objects ObjectStore) string {
	if d, ok := Adapt(objects).(*Dir); ok {
		return d.root
	}
	return ""
}

// Put implements Store.
func (d *Dir) Put(ctx context.Context, name string, data []byte) error {
	data = bytes.Clone(data) // an abandoned call may still store it after the caller has reused the buffer
	_, err := interruptible(ctx, d, name, func(path string, m *Meter) (any, error) { return nil, d.put(path, data, m) })
	return err
}

func (d *Dir) put(path string, data []byte, m *Meter) error {
	dir := filepath.Dir(path)
	if _, known := d.logs.Load(dir); known {
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			d.logs.Delete(dir)
			return errVanished
		}
	}
	err := d.writeFile(path, data, m)
	if err == nil && filepath.Base(filepath.Dir(dir)) == "log" {
		d.logs.Store(dir, nil)
	}
	return err
}

// writeFile names its temporary file after the object, so that it is pruned with it if a crash leaves it behind.
func (d *Dir) writeFile(path string, data []byte, m *Meter) error {
	dir := filepath.Dir(path)
	create := func() (*os.File, error) { return os.CreateTemp(dir, filepath.Base(path)+".*.tmp") }
	f, err := create()
	if errors.Is(err, fs.ErrNotExist) {
		err = vfs.OS().MkdirAll(dir)
		if err == nil {
			f, err = create()
		}
	}
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(data, writeBytes) {
		if _, err = f.Write(chunk); err != nil {
			break
		}
		m.Step()
	}
	if err == nil {
		err = d.keepOwner(f)
	}
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err == nil {
		err = osfile.Rename(f.Name(), path)
	}
	if err != nil {
		osfile.Remove(f.Name())
		return err
	}
	return vfs.OS().SyncDir(dir)
}

// Exists reports whether the directory is known to exist.
func (d *Dir) Exists(ctx context.Context) bool {
	info, err := interruptible(ctx, d, "", func(path string, _ *Meter) (fs.FileInfo, error) { return os.Stat(path) })
	return err == nil && info.IsDir()
}

// Get implements Store.
func (d *Dir) Get(ctx context.Context, name string) (Object, error) {
	return interruptible(ctx, d, name, func(path string, m *Meter) (Object, error) {
		f, info, err := openFile(path)
		if err != nil {
			return Object{}, err
		}
		defer f.Close()
		data, err := bounded.ReadAll(meteredFile{f, m}, "the object", info.Size(), ObjectBytesMax)
		return Object{Data: data, Version: versionOf(info)}, err
	})
}

// meteredFile reports the progress of reading a file.
type meteredFile struct {
	file  *os.File
	meter *Meter
}

func (f meteredFile) Read(b []byte) (int, error) {
	n, err := f.file.Read(b[:min(len(b), readBytes)])
	f.meter.add(n)
	return n, err
}

// Head implements Store.
func (d *Dir) Head(ctx context.Context, name string) error {
	_, err := d.Peek(ctx, name)
	return err
}

// Peek implements Store.
func (d *Dir) Peek(ctx context.Context, name string) (string, error) {
	return interruptible(ctx, d, name, func(path string, _ *Meter) (string, error) {
		f, info, err := openFile(path)
		if err != nil {
			return "", err
		}
		defer f.Close()
		_, err = f.Read(make([]byte, 1))
		if err != nil && err != io.EOF {
			return "", err
		}
		return versionOf(info), nil
	})
}

func openFile(path string) (*os.File, fs.FileInfo, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

func versionOf(info fs.FileInfo) string {
	return fmt.Sprint(info.Size(), info.Mode(), info.ModTime().UnixNano())
}

// List implements Store. It reads the whole directory whatever the query is, and so returns one page.
func (d *Dir) List(ctx context.Context, q Query) (Page, error) {
	return interruptible(ctx, d, q.Dir, func(path string, m *Meter) (Page, error) {
		names, err := d.readNames(path, q, m)
		if err != nil {
			return Page{}, err
		}
		page := Page{Versions: make(map[string]string, len(names))}
		for _, name := range names {
			if !q.WantsVersions {
				page.Versions[name] = ""
				continue
			}
			m.Step()
			info, err := os.Stat(filepath.Join(d.root, name))
			if err == nil { // or a later Get reports the cause
				page.Versions[name] = versionOf(info)
			}
		}
		return page, nil
	})
}

// readNames returns the full names after q.After. A missing root is an error: it may be a volume that is not mounted.
func (d *Dir) readNames(path string, q Query, m *Meter) (names []string, _ error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, d.checkRoot()
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for {
		files, err := f.Readdirnames(1 << 10)
		if err == io.EOF {
			return names, nil
		}
		if err != nil {
			return nil, err
		}
		m.Step()
		for _, file := range files {
			if q.Dir+file > q.After {
				names = append(names, q.Dir+file)
			}
		}
	}
}

// ErrUncreated is wrapped, with fs.ErrNotExist, by the error of List for a directory that is missing in one that
// exists. A missing parent, or the target of a dangling symbolic link, may be on a volume that is not mounted.
var ErrUncreated = errors.New("the archive's directory has not been created")

// uncreatedError adds ErrUncreated to an error, and keeps its text.
type uncreatedError struct{ error }

func (e uncreatedError) Unwrap() []error { return []error{e.error, ErrUncreated} }

func (d *Dir) checkRoot() error {
	_, err := os.Stat(d.root)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, errLink := os.Lstat(d.root)
	_, errParent := os.Stat(filepath.Dir(d.root))
	if errors.Is(errLink, fs.ErrNotExist) && errParent == nil {
		return uncreatedError{err}
	}
	return err
}

// Delete implements Store.
func (d *Dir) Delete(ctx context.Context, names ...string) error {
	remove := func(path string, _ *Meter) (any, error) { return nil, osfile.Remove(path) }
	for _, name := range names {
		if ctx.Err() != nil { // interruptible does not notice that while the disk is healthy
			return ctx.Err()
		}
		_, err := interruptible(ctx, d, name, remove)
		if err != nil && !isMissing(err) {
			return err
		}
	}
	return nil
}

// CloseIdle implements Store.
func (*Dir) CloseIdle() {}

// Pace implements Store.
func (*Dir) Pace() Pace { return FreePace() }
