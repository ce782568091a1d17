package platform

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

// fakeDisk is a disk of 512 MiB, of which 64 are the reserve.
type fakeDisk struct{ free atomic.Int64 }

const fakeReserve = 64 << 20

func (f *fakeDisk) measure(string) (DiskSpace, error) {
	return DiskSpace{Free: f.free.Load(), Total: 512 << 20}, nil
}

// TestNextSnapshotNeedsFreeSpace: the surplus is the free space beyond the next snapshot. One that is being written has
// already used part of that space, and one that is about to be removed will free it.
func TestNextSnapshotNeedsFreeSpace(t *testing.T) {
	f := &fakeDisk{}
	d := &Disk{Dir: t.TempDir(), Measure: f.measure, NextSnapshotBytes: func() int64 { return 1000 }}
	dir := filepath.Join(d.Dir, snapshotsDir)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	write := func(name string, bytes int) {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, bytes), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f.free.Store(fakeReserve + 600)
	for _, step := range []struct {
		name  string
		bytes int
		short bool
	}{{"old", 900, true}, {"new", 300, true}, {"new", 400, false}, {"new", 1000, false}} {
		write(step.name, step.bytes)
		if r := d.Refresh(); r.IsInsufficient() != step.short || d.Status().IsInsufficient() != step.short {
			t.Errorf("with %d bytes of the %s one: %+v", step.bytes, step.name, r)
		}
	}
}

// TestSnapshotsSpareTheLog: a snapshot that would fill the disk is not started, or is aborted.
func TestSnapshotsSpareTheLog(t *testing.T) {
	const size = 10 << 20
	f := &fakeDisk{}
	d := &Disk{Measure: f.measure, NextSnapshotBytes: func() int64 { return size }}
	for _, test := range []struct {
		free, written int64
		want          error
	}{
		{fakeReserve/4 + size, 0, nil},
		{fakeReserve/4 + size - 1, 0, errNoSnapshotSpace},
		{fakeReserve/4 + size/2, size / 2, nil},
		{fakeReserve/4 + size/2 - 1, size / 2, errNoSnapshotSpace}, // another process used the space
		{fakeReserve / 4, 2 * size, nil},
		{fakeReserve/4 - 1, 2 * size, errNoSnapshotSpace},
	} {
		f.free.Store(test.free)
		if err := d.MaySnapshot(test.written); err != test.want {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

// TestOffersRaiseNoAlarm: an outgoing snapshot is written only if it leaves enough free space.
func TestOffersRaiseNoAlarm(t *testing.T) {
	const size, merges = 1 << 30, 1 << 20
	f := &fakeDisk{}
	constant := func(n int64) func() int64 { return func() int64 { return n } }
	d := &Disk{Dir: "data", Measure: f.measure, NextSnapshotBytes: constant(0), FullSnapshotBytes: constant(size),
		MergeBytes: constant(merges)}
	for _, written := range []int64{0, size / 2} {
		f.free.Store(size - written + merges + fakeReserve + fakeReserve/4)
		if err := d.MaySnapshot(written); err != nil {
			t.Errorf("with free space, after %d bytes: %v", written, err)
		}
		f.free.Add(-1)
		if err := d.MaySnapshot(written); !errors.Is(err, errNoSnapshotSpace) {
			t.Errorf("without free space, after %d bytes: %v", written, err)
		}
		if f.free.Add(1 - (size - written)); !d.Refresh().IsAmple() {
			t.Errorf("the rest leaves %v", d.Refresh())
		}
	}
}

// TestRealDisk: the system reports the free space, also for a directory that does not exist yet.
func TestRealDisk(t *testing.T) {
	r := NewDisk(filepath.Join(t.TempDir(), "not", "there")).Tightest(1000)
	if !r.Known {
		t.Skip("this system does not report disk space")
	}
	if r.Total <= 0 || r.Free < 0 || r.Free > r.Total || r.Needs != r.Reserve() {
		t.Errorf("%+v", r)
	}
}

// TestInodesOfEachDisk: the disk that is low on inodes has neither the fewest bytes nor the fewest inodes.
func TestInodesOfEachDisk(t *testing.T) {
	d := &Disk{Dir: "data", Measure: func(dir string) (DiskSpace, error) {
		switch filepath.Base(dir) {
		case "wal":
			return DiskSpace{Free: 9 << 30, Total: 9 << 30, FreeInodes: 500, TotalInodes: 1e6}, nil
		case "store":
			return DiskSpace{Free: 1 << 30, Total: 1 << 30}, nil
		}
		return DiskSpace{Free: 1 << 30, Total: 1 << 30, FreeInodes: 100, TotalInodes: 200}, nil
	}}
	if n := d.Tightest(0).Inodes; !n.AreLow() || filepath.Base(n.Dir) != "wal" {
		t.Error(n)
	}
}
