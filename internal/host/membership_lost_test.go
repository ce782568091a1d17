package host

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestDiscardCrashes: after a power failure at any step, no member starts from a partial old directory, and a second
// call preserves all of it.
func TestDiscardCrashes(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	random, disk := rand.New(rand.NewPCG(1, 2)), memfs.New()
	has := func(d *memfs.FS, dir string) bool { names, _ := d.List(dir); return slices.Contains(names, "wal-file") }
	discard := func(d *memfs.FS, incarnation uint64) error {
		return Discard(d, "d", Identity{ClusterID: 1, Member: 1, Incarnation: incarnation}, func() error { return nil })
	}
	readReplacing := func(d *memfs.FS, dir string) (bool, error) {
		s, err := datadir.Inspect(d, dir)
		return s.Replacing, errors.Join(err, checkComplete(s))
	}
	check(discard(disk, 1))
	for _, dir := range []string{"d/wal", "d/store/a", "d/lost+found", "d/corrupt/replaced/older"} {
		check(errors.Join(disk.MkdirAll(dir), datadir.SetMarker(disk, dir+"/wal-file", true)))
	}
	var crashed []*memfs.FS
	disk.SetHook(func(memfs.Op, string) error {
		for _, p := range []float64{0, 0.5, 1} {
			crashed = append(crashed, disk.CrashClone(memfs.CrashConfig{Probability: p, Rand: random}))
		}
		return nil
	})
	check(discard(disk, 2))
	for i, d := range crashed {
		_, err := readReplacing(d, "d")
		id, _ := ReadIdentity(d, "d")
		if err == nil && id.Incarnation != 2 && !(id.Incarnation == 1 && has(d, "d/wal") && has(d, "d/store/a")) {
			t.Fatalf("crash %d leaves a partial directory that opens:\n%v", i, d)
		}
		if err != nil || id.Incarnation == 1 {
			check(discard(d, 3))
		}
		replacing, err := readReplacing(d, "d")
		id, _ = ReadIdentity(d, "d")
		kept := has(d, "d/corrupt/replaced/wal") && has(d, "d/corrupt/replaced/store/a") && has(d, "d/lost+found")
		keptOlder := has(d, "d/corrupt/replaced-1/older") || has(d, "d/corrupt/replaced-2/older")
		left := has(d, "d/wal") || has(d, "d/store/a") || has(d, "d/corrupt/replaced/older")
		if !replacing || err != nil || id.Incarnation < 2 || !kept || !keptOlder || left {
			t.Fatalf("after crash %d: %v\n%v", i, err, d)
		}
	}
}
