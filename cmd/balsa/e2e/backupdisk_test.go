package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testrestore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// smallStore returns a store with a history, a compaction and a lease.
func smallStore(t *testing.T) *kv.Store {
	t.Helper()
	s := memdisk.NewStore()
	commands := []kv.Command{{LeaseGrant: &kv.LeaseGrantRequest{ID: 7, TTL: 60}}}
	for i := range 300 {
		key := fmt.Append(nil, "key", i%40)
		commands = append(commands, kv.Command{Put: &kv.PutRequest{Key: key, Value: key, Lease: int64(i % 2 * 7)}})
		if i%7 == 0 {
			commands = append(commands, kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: key}})
		}
	}
	commands = append(commands, kv.Command{Compact: &kv.CompactRequest{Revision: 200}})
	err := s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		for i, c := range commands {
			yield(balsa.NewEntry(balsa.Index(i+1), 1, c, func(r kv.Response) {
				if r.Err != nil {
					t.Error(r.Err)
				}
			}))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// alone returns the configuration of a one-member cluster.
func alone(dir string) node.Config {
	return node.Config{Dir: dir, ID: 1, Members: []node.Member{{ID: 1, Address: "127.0.0.1:70001"}}}
}

// restoreStore creates a data directory from a store, and describes it.
func restoreStore(t *testing.T, dir string, store *kv.Store, o testrestore.Options) backup.Info {
	t.Helper()
	noError(t, testrestore.Restore(alone(dir), store, o))
	restored, info, err := backup.Read(dir, backup.Options{})
	noError(t, err)
	noError(t, restored.Close())
	return info
}

// TestBackupOnDisk: reading and restoring a data directory or an etcd file gives the same result through disk as
// through memory.
func TestBackupOnDisk(t *testing.T) {
	opened := 0
	open := func(source string, bytes int64) (kv.Disk, error) {
		if source != "" || bytes <= 0 {
			t.Errorf("a disk for %d bytes that has what %q has", bytes, source)
		}
		opened++
		return disk.Open(disk.Options{Dir: t.TempDir(), CacheBytes: 1 << 20})
	}
	closeStore := func(s *kv.Store) {
		t.Helper()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	for i, o := range []testrestore.Options{{}, {IsExactCopy: true}, {}, {IsExactCopy: true}} {
		dir := t.TempDir()
		first, second, third := filepath.Join(dir, "1"), filepath.Join(dir, "2"), filepath.Join(dir, "3")
		if i < 2 {
			keep := testrestore.Options{IsExactCopy: true}
			if err := testrestore.Restore(alone(first), smallStore(t), keep); err != nil {
				t.Fatal(err)
			}
		} else {
			r := smallStore(t).Revisions()
			defer r.Close()
			if _, err := backup.WriteEtcd(first, r, nil); err != nil {
				t.Fatal(err)
			}
		}
		inMemory, want, err := backup.Read(first, backup.Options{})
		if err != nil {
			t.Fatal(err)
		}
		onDisk, got, err := backup.Read(first, backup.Options{OpenDisk: open})
		if err != nil || got != want {
			t.Fatalf("it has %+v, %v; want %+v", got, err, want)
		}
		want, got = restoreStore(t, second, inMemory, o), restoreStore(t, third, onDisk, o)
		if got != want || opened != i+1 {
			t.Errorf("restored is %+v, with %d disks; want %+v", got, opened, want)
		}
		closeStore(onDisk)
	}
}

// TestEtcdDataDirOnDisk: a large etcd data directory is read through a disk store, including the entries that are only
// in its WAL.
func TestEtcdDataDirOnDisk(t *testing.T) {
	proctest.RequireRepository(t)
	open := func(string, int64) (kv.Disk, error) {
		return disk.Open(disk.Options{Dir: t.TempDir(), CacheBytes: 1 << 20})
	}
	for _, version := range []string{"3.4.23", "3.7.3"} {
		packed, err := os.ReadFile("../../../internal/server/offline/backup/testdata/" + version + "-folder.tar.gz")
		if err != nil {
			t.Fatal(err)
		}
		dir := released.Unpack(t, packed)
		_, want, err := backup.Read(dir, backup.Options{})
		if err != nil || want.Entries < 2 {
			t.Fatalf("%s: the memory store has %+v, %v", version, want, err)
		}
		store, got, err := backup.Read(dir, backup.Options{OpenDisk: open})
		if err != nil || got != want {
			t.Fatalf("%s: it has %+v, %v; want %+v", version, got, err, want)
		}
		restored := restoreStore(t, filepath.Join(t.TempDir(), "data"), store, testrestore.Options{IsExactCopy: true})
		if restored.Hash != want.Hash {
			t.Errorf("%s: restored is %+v; want %+v", version, restored, want)
		}
		if err := store.Close(); err != nil {
			t.Errorf("%s: %v", version, err)
		}
	}
}

// failingDisk fails every key lookup.
type failingDisk struct{ kv.Disk }

var errDisk = errors.New("input/output error")

func (d failingDisk) Read() (kv.DiskReader, error) {
	r, err := d.Disk.Read()
	return failingReader{r}, err
}

type failingReader struct{ kv.DiskReader }

func (failingReader) Find(string, int64, bool) (kv.Stored, bool, error) {
	return kv.Stored{}, false, errDisk
}

// TestLoadOnDiskFails: a disk error in the middle of loading a large etcd database is returned, and the call does not
// hang.
func TestLoadOnDiskFails(t *testing.T) {
	path, dir, ended := filepath.Join(t.TempDir(), "file"), t.TempDir(), make(chan error, 1)
	r := smallStore(t).Revisions()
	defer r.Close()
	if _, err := backup.WriteEtcd(path, r, nil); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _, err := backup.Read(path, backup.Options{OpenDisk: func(string, int64) (kv.Disk, error) {
			d, err := disk.Open(disk.Options{Dir: dir, CacheBytes: 1 << 20})
			return failingDisk{d}, err
		}})
		ended <- err
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, errDisk) {
			t.Errorf("the error is %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the call hangs")
	}
}
