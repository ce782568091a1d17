package platform

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/base/simdisk"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/diskprobe"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// A WAL write that finds the disk full stops the member. So the member keeps a reserve free, and acts early:
//
//	free bytes                      the member
//	---------------------------------------------------------------------------------------------
//	below Needs plus two reserves   warns, and compacts its log early
//	below Needs                     transfers leadership, and raises the NOSPACE alarm if the quorum needs it
//	below FullBytes                 stops voluntarily, if the others are a quorum with space
//	none, and the WAL must grow     stops, as after any failed write
//
// Needs is the reserve plus what the store rewrites before it frees space. The reserve is for what is written while the
// alarm is active: writes in flight, deletes, compactions, elections, and the store's own files.
//
// A stopped member starts again once space is available: see waiting.Ports.AwaitSpace.

// MergeBytesMax is the most that the store rewrites at a time, before it removes the old files.
const MergeBytesMax = 256 << 20

// DiskSpace is the free and total space of a file system.
type DiskSpace = diskprobe.Space

// diskDirs are the data directory and those of its subdirectories that may be separate mounts.
var diskDirs = []string{"", datadir.SnapshotsDir, datadir.WALDir, datadir.StoreDir}

// DiskStatus describes the member's disk with the least surplus.
type DiskStatus struct {
	DiskSpace
	Dir   string
	Needs int64 // bytes that must be free
	Known bool  // false if the system does not report disk space; then nothing is rejected

	// Inodes are those of the disk where they are scarcest. They cause warnings, but reject no write and no start: some
	// file systems report made-up counts.
	Inodes diagnosis.Inodes
}

// Surplus is the free space beyond what is needed.
func (r DiskStatus) Surplus() int64 { return r.Free - r.Needs }

func (r DiskStatus) IsLow() bool          { return r.Known && r.Surplus() < 2*r.Reserve() }
func (r DiskStatus) IsInsufficient() bool { return r.Known && r.Surplus() < 0 }
func (r DiskStatus) IsFull() bool         { return r.Known && r.Free < r.FullBytes() }

// IsAmple is the condition for recovering from IsInsufficient. Without this hysteresis the alarm would flap with each
// write.
func (r DiskStatus) IsAmple() bool { return !r.Known || r.Surplus() >= r.Reserve()/4 }

func (r DiskStatus) String() string {
	return fmt.Sprintf("the disk of %s has %d MiB free, and this member needs %d MiB there: %d MiB in reserve, and "+
		"the rest for upcoming writes", r.Dir, r.Free>>20, r.Needs>>20, r.Reserve()>>20)
}

// Disk monitors the file systems of a data directory. The zero value measures nothing and rejects nothing.
type Disk struct {
	Dir     string
	Measure func(dir string) (DiskSpace, error)

	// These are nil until the store is open.
	StoreBytes func() int64 // the store's size, and about that of a full snapshot
	KeyMemory  func() int64 // bytes of keys that the store keeps in memory

	last    atomic.Pointer[DiskStatus]
	Stopped atomic.Pointer[DiskFullError] // why this member stopped voluntarily, or nil
}

func NewDisk(dir string) *Disk {
	if simdisk.Installed != nil {
		return &Disk{Dir: dir, Measure: measureSimulated}
	}
	return &Disk{Dir: dir, Measure: diskprobe.Measure}
}

func measureSimulated(dir string) (s DiskSpace, _ error) {
	s.Free, s.Total = simdisk.Installed.Space(dir)
	return s, nil
}

// NoDisk is the Disk of a member whose data is not in real files. It rejects nothing.
func NoDisk() *Disk {
	return &Disk{Measure: func(string) (DiskSpace, error) { return DiskSpace{}, errors.ErrUnsupported }}
}

// Refresh measures all disks, and caches the result for Status.
func (d *Disk) Refresh() DiskStatus {
	if d.Measure == nil {
		return DiskStatus{}
	}
	r := d.Tightest(d.mergeBytes())
	d.last.Store(&r)
	return r
}

func (d *Disk) storeBytes() int64 {
	if d.StoreBytes == nil {
		return 0
	}
	return d.StoreBytes()
}

// mergeBytes estimates how much the store rewrites before it frees space.
func (d *Disk) mergeBytes() int64 { return min(d.storeBytes(), MergeBytesMax) }

// Tightest measures all disks, and returns the one with the least surplus if the store needs forStore bytes.
func (d *Disk) Tightest(forStore int64) (tightest DiskStatus) {
	var own DiskSpace // of the data directory itself
	var scarcest diagnosis.Inodes
	for _, name := range diskDirs {
		dir := filepath.Join(d.Dir, name)
		space, err := d.Measure(dir)
		for name == "" && errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
			dir = filepath.Dir(dir) // the data directory will be created here
			space, err = d.Measure(dir)
		}
		if err != nil {
			continue // it does not exist, or the system does not report it
		}
		r := DiskStatus{DiskSpace: space, Dir: dir, Needs: space.Reserve(), Known: true}
		switch {
		case name == "":
			own = space
		case space.Total == own.Total:
			r.Dir = d.Dir // probably the same disk, which operators know by this name
		}
		if name == datadir.StoreDir {
			r.Needs += forStore
		}
		if !tightest.Known || r.Surplus() < tightest.Surplus() {
			tightest = r
		}
		inodes := diagnosis.Inodes{Dir: dir, Total: space.TotalInodes, Free: space.FreeInodes}
		if inodes.AreScarcerThan(scarcest) {
			scarcest = inodes
		}
	}
	if datadir.IsLink(scarcest.Dir) { // operators know --wal-dir, and not the link to it
		target, _ := filepath.EvalSymlinks(scarcest.Dir)
		scarcest.Dir = cmp.Or(target, scarcest.Dir)
	}
	tightest.Inodes = scarcest
	return tightest
}

// Status returns the result of the last Refresh.
func (d *Disk) Status() DiskStatus {
	if r := d.last.Load(); r != nil {
		return *r
	}
	return DiskStatus{}
}

// Headroom estimates how much the store can grow before the disk has no surplus. It reaches 0 with the surplus, but
// cannot foresee compression, the WAL, or other users of the disk.
func (d *Disk) Headroom() (bytes int64, known bool) {
	r := d.Status()
	if !r.Known {
		r = d.Refresh() // the member has only just started
	}
	if !r.Known {
		return 0, false
	}
	surplus := max(r.Surplus(), 0)
	// The space for merges grows with the store's files, up to its maximum.
	return max(surplus/2, surplus-MergeBytesMax+d.mergeBytes()), true
}

// IsFullForSnapshots reports whether the disk of the snapshots is full. That may not be the disk of the WAL.
func (d *Disk) IsFullForSnapshots() bool {
	if d.Measure == nil {
		return false
	}
	space, err := d.Measure(filepath.Join(d.Dir, datadir.SnapshotsDir))
	return err == nil && space.Free < space.FullBytes()
}

// errNoSnapshotSpace reports a snapshot that was skipped for lack of disk space.
var errNoSnapshotSpace = errors.New("not enough disk space for a snapshot")

// MaySnapshot implements balsa.Config.MaySnapshot. Only another member needs a full snapshot. No space is reserved for
// it, and it frees none. So it must leave what this member needs, or the alarm might stop all writes.
func (d *Disk) MaySnapshot(written int64) error {
	if d.Measure == nil {
		return nil
	}
	space, err := d.Measure(d.Dir)
	needs := max(d.storeBytes()-written, 0) + space.Reserve() + space.Reserve()/4 + d.mergeBytes()
	if err != nil || space.Free >= needs {
		return nil
	}
	return fmt.Errorf("%w for another member: %s has %d MiB free, and needs %d MiB. Free disk space, or transfer "+
		"leadership to a member that has enough", errNoSnapshotSpace, d.Dir, space.Free>>20, needs>>20)
}

// DiskGauge is a metric of the disk.
type DiskGauge struct {
	Name, Help string
	Value      func(DiskStatus) (_ int64, known bool)
}

var (
	DiskFreeGauge = DiskGauge{"balsa_disk_free_bytes", "Free space on the disk of the data directory.",
		func(r DiskStatus) (int64, bool) { return r.Free, r.Known }}
	DiskNeededGauge = DiskGauge{"balsa_disk_needed_bytes",
		"Free space that the disk of the data directory needs. With less, the member raises NOSPACE " +
			"if the quorum needs it.",
		func(r DiskStatus) (int64, bool) { return r.Needs, r.Known }}
	FreeInodesGauge = DiskGauge{"balsa_disk_free_inodes",
		"Free inodes on the member's disk where they are scarcest; absent if no disk reports a limit.",
		func(r DiskStatus) (int64, bool) { return r.Inodes.Free, r.Inodes.Total > 0 }}
	InodesGauge = DiskGauge{"balsa_disk_inodes", "Free and used inodes on the disk of balsa_disk_free_inodes.",
		func(r DiskStatus) (int64, bool) { return r.Inodes.Total, r.Inodes.Total > 0 }}
)

var errAuditSpace = errors.New("the remaining disk space is reserved for this member's data")

// AuditSpaceCheck returns the function that decides whether the audit log may write. On the data disk, the audit log
// must not be what causes the NOSPACE alarm.
func (d *Disk) AuditSpaceCheck(file string) func(int64) error {
	return func(bytes int64) error {
		own := d.Status()
		if !own.Known {
			return nil
		}
		there, err := d.Measure(filepath.Dir(file))
		if err == nil && there.Total == own.Total && there.Free-bytes < own.Needs+own.Reserve() {
			return errAuditSpace
		}
		return nil
	}
}

// ErrDiskFull is server.ErrDiskFull.
var ErrDiskFull = condition.Sentinel(condition.DiskFull, "the disk is full")

// DiskFullError reports that a member stopped voluntarily because its disk is full.
type DiskFullError struct{ Status DiskStatus }

func (e *DiskFullError) Error() string { return fmt.Sprintf("%v: %v", ErrDiskFull, e.Status) }
func (e *DiskFullError) Unwrap() error { return ErrDiskFull }

func (r DiskStatus) LogAttrs() []any {
	return []any{"folder", r.Dir, "free-bytes", r.Free, "needed-bytes", r.Needs}
}

// IsDiskFull reports whether a full disk has kept a member from starting, or has stopped it.
func IsDiskFull(err error) bool { return errors.Is(err, ErrDiskFull) || oserr.IsDiskFull(err) }
