package backup_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// apply applies commands, all of which must succeed.
func apply(t testing.TB, s *kv.Store, commands ...kv.Command) {
	t.Helper()
	err := s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		for _, c := range commands {
			yield(balsa.NewEntry(0, 0, c, func(r kv.Response) {
				if r.Err != nil {
					t.Fatalf("%+v: %v", c, r.Err)
				}
			}))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func put(key, value string, lease int64) kv.Command {
	return kv.Command{Put: &kv.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}}
}

// small returns a store with a bit of everything.
func small(t testing.TB) *kv.Store {
	s := memdisk.NewStore()
	apply(t, s, kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 7, TTL: 60}})
	for i := range 300 {
		apply(t, s, put(fmt.Sprint("key", i%40), fmt.Sprint("value", i), int64(i%2*7)))
	}
	apply(t, s, kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("key2"), RangeEnd: []byte("key3")}},
		kv.Command{Compact: &kv.CompactRequest{Revision: 290}})
	return s
}

func write(t testing.TB, s *kv.Store) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	r := s.Revisions()
	defer r.Close()
	if _, err := backup.WriteEtcd(path, r, nil); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestEtcdFile: Read returns the store that was written.
func TestEtcdFile(t *testing.T) {
	s := small(t)
	var done, total int64
	got, info, err := backup.Read(write(t, s), backup.Options{Progress: func(d, all int64) { done, total = d, all }})
	if err != nil {
		t.Fatal(err)
	}
	if done != info.Bytes || total != done {
		t.Errorf("final progress is %d of %d bytes, want %d", done, total, info.Bytes)
	}
	want, _ := s.HashKV(0)
	if hash, err := got.HashKV(0); hash != want || err != nil {
		t.Errorf("the hash is %v, %v, want %v", hash, err, want)
	}
	if keys := got.LeaseKeys(7); len(keys) != len(s.LeaseKeys(7)) || len(keys) == 0 {
		t.Errorf("the lease has keys %q, want %q", keys, s.LeaseKeys(7))
	}
	if info.Hash != want.Hash || info.Keys != 29 || info.Leases != 1 || info.Kind != backup.EtcdFile {
		t.Errorf("info: %+v", info)
	}
}

// TestManyLeases: leases are written in bounded batches, whatever the order of their IDs.
func TestManyLeases(t *testing.T) {
	const leases = 100_000
	l, random := kv.NewLoader(memdisk.New(), 1<<20, -1), rand.New(rand.NewPCG(1, 1))
	for range leases {
		if err := l.Lease(int64(random.Uint64()), 60); err != nil {
			t.Fatal(err)
		}
	}
	s, err := l.Store()
	if err != nil {
		t.Fatal(err)
	}
	r, path, batches := s.Revisions(), filepath.Join(t.TempDir(), "db"), 0
	defer r.Close()
	size, err := backup.WriteEtcd(path, r, func(int64) error { batches++; return nil })
	if err != nil || batches < 2 || size > leases*45 {
		t.Errorf("%d bytes in %d batches: %v", size, batches, err)
	}
	if _, info, err := backup.Read(path, backup.Options{}); err != nil || info.Leases != leases {
		t.Errorf("read back: %+v, %v", info, err)
	}
}

// TestCompactionUnderWay: a compaction that etcd started but did not finish takes effect.
func TestCompactionUnderWay(t *testing.T) {
	path := write(t, small(t))
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("meta")).Put([]byte("finishedCompactRev"),
			[]byte("\x00\x00\x00\x00\x00\x00\x00\x09_\x00\x00\x00\x00\x00\x00\x00\x00"))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if _, info, err := backup.Read(path, backup.Options{}); err != nil || info.Compacted != 290 {
		t.Errorf("%+v, %v", info, err)
	}
}
