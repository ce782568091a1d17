package disk

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// filesOf returns everything observable about the files in a directory.
func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		is, err := e.Info()
		if err != nil {
			return err
		}
		files[name] = is.Mode().String() + is.ModTime().String()
		if e.IsDir() {
			return nil
		}
		b, err := os.ReadFile(name)
		files[name] += string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// TestOpenCopy: a copy starts with the disk's contents, and then works like any disk. No operation on the copy changes
// a file of the source, whether its process has closed it or was killed.
func TestOpenCopy(t *testing.T) {
	long.Test(t)
	for _, killed := range []bool{false, true} {
		p := newModelTest(t, 1)
		p.must(p.d.Close())
		source := filepath.Join(t.TempDir(), "source")
		open := func(dir string, open func(Options) (kv.Disk, error)) {
			t.Helper()
			d, err := open(Options{
				Dir: dir, CacheBytes: 1 << 20, MemtableBytes: 256 << 10, Deterministic: true, blockKeys: 2,
			})
			p.must(err)
			p.d = d
		}
		ofSource := func(o Options) (kv.Disk, error) { return OpenCopy(o, source) }
		open(source, Open)
		for range 300 {
			p.batch()
			p.trim(1 << 30)
		}
		p.must(p.d.Sync())
		if _, err := ofSource(Options{Dir: t.TempDir()}); !errors.Is(err, vfs.ErrLocked) {
			t.Errorf("a copy of a disk in use: %v", err)
		}
		if killed {
			left := filepath.Join(t.TempDir(), "left")
			p.must(os.CopyFS(left, os.DirFS(source)))
			source = left
		}
		p.must(p.d.Close())

		before, floor, files := p.m.clone(), p.floor, filesOf(t, source)
		open(t.TempDir(), ofSource)
		p.check()
		if _, err := Open(Options{Dir: source}); !errors.Is(err, vfs.ErrLocked) {
			t.Errorf("the disk can be opened while a copy reads it: %v", err)
		}
		for range 300 {
			p.batch()
			p.trim(1 << 30)
			p.must(p.d.Sync())
		}
		p.check()
		next, err := p.d.Successor()
		p.must(err)
		p.must(next.Succeed())
		p.must(p.d.Close())
		p.must(next.Close())
		if !maps.Equal(filesOf(t, source), files) {
			t.Error("the disk's files have changed")
		}
		open(source, Open)
		p.m, p.floor = before, floor
		p.check()
		p.must(p.d.Close())
	}
}
