package platform

import (
	"errors"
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

// TestOffersRaiseNoAlarm: an outgoing snapshot is written only if it leaves enough free space.
func TestOffersRaiseNoAlarm(t *testing.T) {
	const size, merges = 1 << 30, MergeBytesMax
	f := &fakeDisk{}
	d := &Disk{Dir: "data", Measure: f.measure, StoreBytes: func() int64 { return size }}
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
