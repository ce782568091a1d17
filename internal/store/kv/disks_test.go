package kv

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// memDisk is a memdisk.Disk. That package imports this one, so only the external test package can import it: see
// TestMain.
type memDisk interface {
	Disk
	InUse() Disk
	AfterCrash() Disk
}

// NewMemDisk returns an empty memDisk.
var NewMemDisk func() Disk

func newMemDisk() memDisk { return NewMemDisk().(memDisk) }

// OpenPebble opens the disk of package internal/store/disk. Like NewMemDisk, it is set by TestMain.
var OpenPebble func(vfs.FS) (Disk, error)

// testDisk is a disk that can lose what was not synced.
type testDisk struct {
	open  func() (Disk, error)
	crash func()
	fork  func() testDisk // returns what a crash would leave, without affecting this disk
}

func simpleDisk() testDisk { return simpleDiskOn(newMemDisk()) }

func simpleDiskOn(d memDisk) testDisk {
	afterCrash := func() memDisk { return d.InUse().(memDisk).AfterCrash().(memDisk) }
	return testDisk{
		open:  func() (Disk, error) { return d.InUse(), nil },
		crash: func() { d = afterCrash() },
		fork:  func() testDisk { return simpleDiskOn(afterCrash()) },
	}
}

// eachDisk runs a test with simple disks, and with those of package internal/store/disk.
func eachDisk(t *testing.T, test func(t *testing.T, newDisk func() testDisk)) {
	t.Run("simple", func(t *testing.T) { test(t, simpleDisk) })
	t.Run("pebble", func(t *testing.T) { test(t, pebbleDisk) })
}

func pebbleDisk() testDisk { return pebbleDiskOn(memfs.New()) }

func pebbleDiskOn(fs *memfs.FS) testDisk {
	return testDisk{
		open:  func() (Disk, error) { return OpenPebble(fs) },
		crash: func() { fs = fs.CrashClone(memfs.CrashConfig{}) },
		fork:  func() testDisk { return pebbleDiskOn(fs.CrashClone(memfs.CrashConfig{})) },
	}
}

// openEmpty returns an empty store on a new disk.
func openEmpty(t *testing.T, newDisk func() testDisk, cacheBytes int64) *Store {
	t.Helper()
	disk, err := newDisk().open()
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(disk, cacheBytes)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// newStore returns an empty store on a memDisk, which need not be closed. Like a server's, it writes in bulk.
func newStore() *Store {
	s, err := Open(&bulkMemDisk{memDisk: newMemDisk(), bytes: 64 << 10}, 16<<20)
	if err != nil {
		panic(err)
	}
	return s
}

// eachStore runs a test with a store on a memDisk, and with one on a disk of package internal/store/disk.
func eachStore(t *testing.T, test func(t *testing.T, s *Store)) {
	t.Run("simple", func(t *testing.T) { test(t, newStore()) })
	t.Run("pebble", func(t *testing.T) { test(t, openEmpty(t, pebbleDisk, 1<<20)) })
}

// eachStoreFor is eachStore for a test with a number of rounds. They are slow, so it runs a third of them, and a tenth
// on Pebble.
func eachStoreFor(t *testing.T, rounds int, test func(t *testing.T, s *Store, rounds int)) {
	t.Run("simple", func(t *testing.T) { test(t, newStore(), rounds/3) })
	t.Run("pebble", func(t *testing.T) { test(t, openEmpty(t, pebbleDisk, 1<<20), rounds/10) })
}

// trimAll frees all obsolete versions that no read has pinned.
func trimAll(s *Store) {
	for s.Trim() {
	}
}

// storedVersions returns all versions on a store's disk, including obsolete ones, in revision order.
func storedVersions(t *testing.T, s *Store) (all []keyedVersion) {
	t.Helper()
	err := errors.Join(s.backend.writeBacklog(), readFrom(s.backend.disk, func(r DiskReader) error {
		return r.Changes(0, math.MaxInt64, true, func(key []byte, v *Stored) bool {
			all = append(all, keyedVersion{key: string(key), version: versionOf(v, true)})
			return true
		})
	}))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// storedPositions describes storedVersions as "key@revision.sub-revision", with a "-" before each tombstone.
func storedPositions(t *testing.T, s *Store) string {
	t.Helper()
	var words []string
	for _, v := range storedVersions(t, s) {
		words = append(words, fmt.Sprintf("%s%s@%d.%d", "-"[presence(&v.version):], v.key, v.mod, v.sub))
	}
	return strings.Join(words, " ")
}
