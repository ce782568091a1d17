package drill

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/balsa-raft/balsa/vfs"
)

// disks is the file system of all processes. Each process reaches its host's files through a symbolic link of its own,
// so a path says who is calling. Nothing is really synced: see pageCache.
type disks struct {
	vfs.FS
	root      string
	processes sync.Map // by the name of the link
}

const diskBytes = 64 << 30

func (d *disks) owner(path string) *process {
	link, _, _ := strings.Cut(strings.TrimPrefix(path, d.root+"/"), "/")
	p, _ := d.processes.Load(link)
	owner, _ := p.(*process)
	return owner
}

func (d *disks) Space(dir string) (free, total int64) {
	if p := d.owner(dir); p != nil && p.host.full.Load() {
		return 0, diskBytes
	}
	return diskBytes / 2, diskBytes
}

// access classifies a file system call.
type access int

const (
	reads   access = iota
	changes        // a process can crash before such a call
	grows          // it also needs free space
)

// allow returns the injected error of a call. A nil process is the drill itself, or a temporary directory.
func (p *process) allow(a access, path string) (err error) {
	if p == nil {
		return nil
	}
	p.waitForDisk(a, path, 0)
	if a != reads && p.crashIn != nil && !p.killed.Load() && p.crashIn.Add(-1) == 0 {
		p.losePower()
	}
	if p.killed.Load() {
		return &fs.PathError{Op: "access", Path: path, Err: syscall.EIO}
	}
	if a == grows && p.host.full.Load() {
		return &fs.PathError{Op: "write", Path: path, Err: syscall.ENOSPC}
	}
	return nil
}

func (p *process) sync(path string) error {
	p.waitForDisk(changes, path, normalLatency)
	return p.allow(changes, path)
}

func (d *disks) do(a access, path string, call func() error) error {
	if err := d.owner(path).allow(a, path); err != nil {
		return err
	}
	return call()
}

func (d *disks) open(a access, path string, open func(string) (vfs.File, error)) (f vfs.File, err error) {
	if err = d.do(a, path, func() error { f, err = open(path); return err }); err != nil {
		return nil, err
	}
	opened := file{File: f, owner: d.owner(path), path: path}
	if opened.owner != nil {
		opened.cache = opened.owner.cache
	}
	if opened.inode, err = opened.cache.open(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return opened, nil
}

func (d *disks) Create(path string) (vfs.File, error) { return d.open(grows, path, d.FS.Create) }
func (d *disks) Open(path string) (vfs.File, error)   { return d.open(reads, path, d.FS.Open) }
func (d *disks) SyncDir(dir string) error             { return d.owner(dir).sync(dir) }

func (d *disks) Remove(path string) error {
	return d.do(changes, path, func() error { return d.FS.Remove(path) })
}

func (d *disks) Rename(from, to string) error {
	return d.do(changes, from, func() error { return d.FS.Rename(from, to) })
}

func (d *disks) MkdirAll(dir string) error {
	return d.do(changes, dir, func() error { return d.FS.MkdirAll(dir) })
}

// Lock returns a lock that a kill releases.
func (d *disks) Lock(path string) (lock io.Closer, err error) {
	err = d.do(reads, path, func() error { lock, err = d.FS.Lock(path); return err })
	if p := d.owner(path); err == nil && p != nil {
		p.own(lock)
	}
	return lock, err
}

type file struct {
	vfs.File
	owner *process
	path  string
	cache *pageCache
	inode inode
}

func (f file) Sync() error {
	if f.owner != nil && f.owner.diesInSync.Load() {
		f.owner.losePower()
	}
	if err := f.owner.sync(f.path); err != nil {
		return err
	}
	return f.cache.sync(f.inode)
}

func (f file) Allocate(int64) error { return errors.ErrUnsupported }

func (f file) ReadAt(b []byte, offset int64) (int, error) {
	f.owner.waitForDisk(reads, f.path, normalLatency)
	return f.File.ReadAt(b, offset)
}

func (f file) WriteAt(b []byte, offset int64) (int, error) {
	if err := f.owner.allow(grows, f.path); err != nil {
		return 0, err
	}
	if size, err := f.Size(); err == nil && offset >= size && len(trimZeros(b)) == 0 {
		return len(b), f.cache.write(f.inode, 0, 0, func() error { return f.File.Truncate(offset + int64(len(b))) })
	}
	return len(b), f.cache.write(f.inode, offset, len(b), func() error {
		_, err := f.File.WriteAt(b, offset)
		return err
	})
}

func (f file) Truncate(size int64) error {
	if err := f.owner.allow(changes, f.path); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// trimZeros keeps files sparse. Most of a small WAL is zeros, whose pages would take a fifth of a drill's time.
func trimZeros(b []byte) []byte {
	var zeros [4096]byte
	for len(b) >= len(zeros) && bytes.Equal(b[len(b)-len(zeros):], zeros[:]) {
		b = b[:len(b)-len(zeros)]
	}
	return bytes.TrimRight(b, "\x00")
}

// copyTree overwrites the files that exist.
func copyTree(from, to string) error {
	var content bytes.Buffer
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return cmp.Or(err, os.MkdirAll(filepath.Join(to, name), 0o700))
		}
		if target, err := os.Readlink(filepath.Join(from, name)); err == nil {
			name = filepath.Join(to, name)
			return errors.Join(os.RemoveAll(name), os.Symlink(target, name))
		}
		f, err := os.Open(filepath.Join(from, name))
		if err != nil {
			return err
		}
		defer f.Close()
		content.Reset()
		size, err := content.ReadFrom(f)
		name = filepath.Join(to, name)
		return errors.Join(err, os.WriteFile(name, trimZeros(content.Bytes()), 0o600), os.Truncate(name, size))
	})
}

// must aborts the drill if its own file operations fail.
func must(errs ...error) {
	if err := errors.Join(errs...); err != nil {
		panic(err)
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// filesIn returns the paths of all files below dir that are not empty.
func filesIn(dir string) (paths []string) {
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error { // dir may not exist
		if err == nil && info.Mode().IsRegular() && info.Size() > 0 {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}
