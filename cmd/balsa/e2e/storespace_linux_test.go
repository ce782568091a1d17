package e2e

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// filler puts values that cannot be compressed.
type filler struct {
	t      *testing.T
	kv     pb.KVClient
	random *rand.ChaCha8
	value  []byte
}

func newFiller(t *testing.T, c *testCluster, valueBytes int) *filler {
	return &filler{t, pb.NewKVClient(c.conn(0)), rand.NewChaCha8([32]byte{}), make([]byte, valueBytes)}
}

// put returns the revision, or 0 on NOSPACE.
func (f *filler) put(key string) int64 {
	ctx, cancel := context.WithTimeout(f.t.Context(), clitest.Timeout)
	defer cancel()
	f.random.Read(f.value)
	r, err := f.kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: f.value})
	if err != nil && err.Error() != rpctypes.ErrGRPCNoSpace.Error() {
		f.t.Fatal(err)
	}
	return r.GetHeader().GetRevision()
}

func (f *filler) compact(revision int64) {
	if _, err := f.kv.Compact(f.t.Context(), &pb.CompactionRequest{Revision: revision}); err != nil {
		f.t.Fatal(err)
	}
}

// TestPartOfAFullDiskComesBack: clients fill a disk and delete every fourth key. They get most of that space back,
// though nothing can be written meanwhile.
func TestPartOfAFullDiskComesBack(t *testing.T) {
	long.Test(t)
	if !ownMounts(t) {
		return
	}
	dir := t.TempDir()
	// On a smaller one, the reserve for merges shrinks with the store, and is enough for the new keys.
	smallDisk(t, filepath.Join(dir, "m2"), 1536)
	c := startClusterIn(t, dir, binary(t))
	c.processes[1].Kill() // otherwise the quorum does not need the small disk
	f := newFiller(t, c, 256<<10)
	n := 0
	key := func(i int) string { return fmt.Sprintf("%06d", i) }
	for f.put(key(n)) > 0 {
		n++
	}
	deleted, revision := 0, int64(0)
	for i := 0; i < n; i += 4 { // no file has only these
		r, err := f.kv.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte(key(i))})
		if err != nil {
			t.Fatal(err)
		}
		deleted, revision = deleted+1, r.Header.Revision
	}
	f.compact(revision)
	again := 0
	defer func() { t.Logf("%d values have fitted, %d were deleted, and %d put again", n, deleted, again) }()
	for ; again < deleted*2/3; again++ {
		await(t, "space to be reclaimed", func() bool { return f.put(fmt.Sprint("again/", again)) > 0 })
	}
}

// TestSmallClusterTakesLittleDisk: many small writes to a few keys leave the data directories small.
func TestSmallClusterTakesLittleDisk(t *testing.T) {
	long.Test(t)
	dir := t.TempDir()
	f := newFiller(t, startClusterIn(t, dir, binary(t)), 200)
	for i := range 14_000 { // each takes a block of the log: 55 MiB
		if revision := f.put(fmt.Sprint(i % 100)); i%500 == 499 {
			f.compact(revision)
			if n := bytesIn(filepath.Join(dir, "m1")); n > 48<<20 {
				t.Fatalf("after %d puts a data directory has %d MiB", i, n>>20)
			}
		}
	}
}

// bytesIn sums the sizes of the files below a directory. They may come and go meanwhile.
func bytesIn(dir string) (n int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil {
			if info, err := entry.Info(); err == nil {
				n += info.Size()
			}
		}
		return nil
	})
	return n
}
