// Package teststore opens stores for tests: the product's store, on Pebble, with its files in memory.
package teststore

import (
	"io"
	"iter"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// cacheBytes is the size of each of the store's caches. They allocate only what they hold.
const cacheBytes = 16 << 20

// New returns an empty store, and closes it when the test ends. Closing waits for all reads and snapshots. The store
// works only while it is called, so it needs no clock. In a testing/synctest bubble, pass the bubble's t.
func New(t testing.TB) *kv.Store {
	t.Helper()
	s, err := kv.Open(NewDisk(t), cacheBytes)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() }) // a test may have closed the store, or made it fail
	return s
}

// NewDisk returns an empty disk, for kv.Open or a kv.Loader. The caller closes it, or the store on it.
func NewDisk(t testing.TB) kv.Disk {
	t.Helper()
	d, err := disk.Open(disk.Options{
		Dir: "store", FS: memfs.New(), CacheBytes: cacheBytes, MemtableBytes: 4 << 20, Deterministic: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Volatile hides the methods by which a store resumes from its disk. A node then keeps the state in snapshots and the
// log, so a test can restart it with a new, empty store.
func Volatile(s *kv.Store) VolatileStore {
	return VolatileStore{func() *kv.Store { return s }}
}

// VolatileStore is the result of Volatile. It holds the store in a function, because a node rejects a wrapper whose
// field has methods that it hides.
type VolatileStore struct{ store func() *kv.Store }

// Store returns the store.
func (v VolatileStore) Store() *kv.Store { return v.store() }

// Apply implements balsa.StateMachine.
func (v VolatileStore) Apply(batch iter.Seq[balsa.Entry[kv.Command, kv.Response]]) error {
	return v.store().Apply(batch)
}

// Snapshot implements balsa.StateMachine.
func (v VolatileStore) Snapshot() (func(io.Writer) error, error) { return v.store().Snapshot() }

// Restore implements balsa.StateMachine.
func (v VolatileStore) Restore(r io.Reader) error { return v.store().Restore(r) }
