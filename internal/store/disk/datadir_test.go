package disk

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// TestSuccessorOnRealFiles: stores that currentFile does not name are removed, even if a process was killed while it
// filled a successor.
func TestSuccessorOnRealFiles(t *testing.T) {
	dir := t.TempDir() + "/d"
	open := func() kv.Disk {
		t.Helper()
		d, err := Open(Options{Dir: dir, CacheBytes: 1 << 20, MemtableBytes: 256 << 10})
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	names := func() string {
		t.Helper()
		entries, err := os.ReadDir(dir)
		ok(err)
		var all []string
		for _, e := range entries {
			all = append(all, e.Name())
		}
		return strings.Join(all, " ")
	}
	d := open()
	if _, err := Open(Options{Dir: dir}); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("another process opens the directory: %v", err)
	}
	state := d.State()
	next, err := d.Successor()
	ok(err)
	ok(next.Commit(put(&state, []byte("value"))))
	ok(next.Succeed())
	ok(d.Close())
	if got := names(); got != "current current.copy lock store-2" {
		t.Errorf("after the old one was closed, there are %s", got)
	}
	ok(next.Close())
	ok(os.MkdirAll(dir+"/store-3", 0o700))
	ok(os.WriteFile(dir+"/store-3/000004.sst", nil, 0o600))
	d = open()
	if got := names(); got != "current current.copy lock store-2 store-3" {
		t.Errorf("before the first write there are %s", got)
	}
	ok(d.Commit(&kv.DiskBatch{State: state}))
	if got := names(); got != "current current.copy lock store-2" || d.State() != state {
		t.Errorf("after a start there are %s, with %+v", got, d.State())
	}
	ok(d.Close())
	// A crash never loses currentFile, but a file copy may. The store may then be the only copy of the data.
	ok(os.Remove(dir + "/current"))
	ok(os.Remove(dir + "/current.copy"))
	if _, err := Open(Options{Dir: dir}); !errors.Is(err, errCorrupt) || names() != "lock store-2" {
		t.Errorf("without the file current it opens with %v, and leaves %s", err, names())
	}
}
