package backup_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testrestore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func solo(dir string) node.Config {
	return node.Config{Dir: dir, ID: 1, Members: []node.Member{{ID: 1, Address: "127.0.0.1:70001"}}}
}

// restored restores a store into a data directory and reads it back.
func restored(t *testing.T, s *kv.Store, o testrestore.Options) (*kv.Store, backup.Info) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := testrestore.Restore(solo(dir), s, o); err != nil {
		t.Fatal(err)
	}
	got, info, err := backup.Read(dir, backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if want, err := s.HashKV(0); err != nil || info.Hash != want.Hash {
		t.Errorf("the store has %+v, %v, but the directory has %+v", want, err, info)
	}
	return got, info
}

// TestRestore: the directory has the keys, history and leases of the store, but nothing that the old members
// published.
func TestRestore(t *testing.T) {
	s := small(t)
	apply(t, s, kv.Command{Publish: &kv.MemberAttributes{ID: 5, Name: "old"}},
		kv.Command{KeepLeases: &kv.KeepLeasesRequest{Member: 5, Token: 9}})
	want, _ := s.HashKV(0)
	keys := s.LeaseKeys(7)
	got, info := restored(t, s, testrestore.Options{IsExactCopy: true})
	if info.Hash != want.Hash || info.Revision != want.Revision || info.Compacted != 290 || info.Keys != 29 {
		t.Errorf("there is %+v, want %+v", info, want)
	}
	lease, ok := got.Lease(7)
	if !ok || lease.TTL != 60 || fmt.Sprint(got.LeaseKeys(7)) != fmt.Sprint(keys) || len(keys) == 0 {
		t.Errorf("the lease is %+v, with keys %q", lease, got.LeaseKeys(7))
	}
	if len(got.Members()) != 0 || got.Keeper() != (kv.Keeper{}) {
		t.Errorf("members %v, lessor %v", got.Members(), got.Keeper())
	}
}

// TestRestoreRaises: the revisions that clients of the old cluster know are compacted, and the keys are the same.
func TestRestoreRaises(t *testing.T) {
	s := small(t)
	was, _ := s.Revision()
	want, err := s.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil {
		t.Fatal(err)
	}
	got, info := restored(t, s, testrestore.Options{Raise: 1000})
	if now := was + 1000; info.Revision != now || info.Compacted != now {
		t.Errorf("it starts at revision %d, compacted at %d; want %d", info.Revision, info.Compacted, now)
	}
	have, err := got.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil || fmt.Sprint(have.KVs) != fmt.Sprint(want.KVs) || len(want.KVs) == 0 {
		t.Errorf("there is %v, %v; want %v", have.KVs, err, want.KVs)
	}
	past := kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: was + 1}
	if _, err := got.Range(past); !errors.Is(err, kv.ErrCompacted) {
		t.Errorf("an old revision: %v", err)
	}
	apply(t, got, kv.Command{NewHistory: &kv.NewHistoryRequest{Cluster: 1, Revision: 5000}}, put("key1", "new", 0))
	if now, _ := got.Revision(); now != 5001 {
		t.Errorf("the next revision is %d", now)
	}
}

// TestRestoreVerifies: if a disk loses a write without an error, Restore notices it, and no member can start from
// the directory.
func TestRestoreVerifies(t *testing.T) {
	fs := memfs.New()
	fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpWriteAt && strings.Contains(name, "snap-") {
			return memfs.ErrPretend
		}
		return nil
	})
	config := solo("data")
	config.FS = fs
	if err := testrestore.Restore(config, small(t), testrestore.Options{}); err == nil {
		t.Error("Restore succeeded although nothing was written")
	}
	fs.SetHook(nil)
	if _, err := node.Open(t.Context(), config, storemachine.New(teststore.New(t))); err == nil ||
		!strings.Contains(err.Error(), "partially restored") {
		t.Errorf("a member starts from the directory: %v", err)
	}
	if err := testrestore.Restore(config, small(t), testrestore.Options{}); err != nil {
		t.Errorf("Restore failed on a healthy disk: %v", err)
	}
}

// TestReleasedDataDirRead: Read recovers the members' state at each revision from the data directories of each release,
// and does not modify them.
func TestReleasedDataDirRead(t *testing.T) {
	long.Sweep(t)
	for _, release := range released.All(t) {
		_, want, _ := strings.Cut(release.Text(t, "server.txt"), "\nrevision ")
		for _, name := range []string{"a", "b", "c"} {
			dir := filepath.Join(release.Folder(t, "server"), name)
			before := files(t, dir)
			s, info, err := backup.Read(dir, backup.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if got := history(t, s); got != "revision "+want {
				t.Errorf("%s, %s has\n%s\nwant\nrevision %s", release.Name, name, got, want)
			}
			if info.Kind != backup.BalsaDir || info.Entries == 0 || info.Bytes == 0 {
				t.Errorf("%+v", info)
			}
			if after := files(t, dir); after != before {
				t.Errorf("the directory changed from\n%s\nto\n%s", before, after)
			}
		}
	}
}

// history returns all keys at each revision that can be read.
func history(t *testing.T, s *kv.Store) string {
	var out strings.Builder
	last, compacted := s.Revision()
	for revision := compacted; revision <= last; revision++ {
		all, err := s.Range(kv.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&out, "revision %d\n", revision)
		for _, k := range all.KVs {
			fmt.Fprintf(&out, "  %s=%q created %d modified %d version %d\n", k.Key, k.Value, k.CreateRevision,
				k.ModRevision, k.Version)
		}
	}
	return out.String()
}

// files returns the names, sizes and times of the files in a directory.
func files(t *testing.T, dir string) string {
	var out strings.Builder
	err := filepath.Walk(dir, func(name string, info os.FileInfo, err error) error {
		if err == nil && !info.IsDir() && info.Name() != "lock" { // the release's archive omits it
			fmt.Fprintln(&out, name, info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// TestReadRejects: Read rejects a directory without data, a path without a directory, and a directory that is in use.
func TestReadRejects(t *testing.T) {
	dir := t.TempDir()
	if _, _, err := backup.Read(dir, backup.Options{}); err == nil ||
		!strings.Contains(err.Error(), "not a Balsa or etcd data directory") {
		t.Errorf("an empty directory: %v", err)
	}
	if _, _, err := backup.Read(filepath.Join(dir, "none"), backup.Options{}); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("nothing: %v", err)
	}
	config := solo(filepath.Join(dir, "data"))
	config.Listen, config.Members[0].Address = "127.0.0.1:0", "127.0.0.1:70001"
	n, err := node.Open(t.Context(), config, storemachine.New(teststore.New(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	_, _, err = backup.Read(config.Dir, backup.Options{})
	if !errors.Is(err, balsa.ErrLocked) || !strings.Contains(err.Error(), "balsa snapshot save") {
		t.Errorf("a directory in use: %v", err)
	}
}
