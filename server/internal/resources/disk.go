package resources

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

// A log that finds no room on its disk stops the member. So the member keeps a reserve free, and sees ahead of need
// that its disk gets short:
//
//	free bytes                      the member
//	---------------------------------------------------------------------------------------------
//	below needs and two reserves    warns, and compacts its log early
//	below needs                     raises the alarm NOSPACE, as for a full store, and does not lead
//	below FullBytes                 leaves, if the others can go on without it: see leave
//	none, and the log has to grow   stops, as after any failed write
//
// What it needs is the reserve and room for the next snapshot: only a new snapshot lets the log and the old snapshot
// go, and so gives room back after clients have deleted keys. The reserve is for what is written while the alarm is
// on: the writes that were under way, deletes, compactions, elections, and the store's own files.
//
// A member that has left, or stopped, starts again once there is room: see AwaitRoom.

const (
	// ReserveBytesMax is the reserve of a disk of 2 GiB or more. A smaller disk has the reserveShare-th part.
	ReserveBytesMax = 256 << 20
	reserveShare    = 8
)

// DiskSpace is a file system, as far as this process may write to it.
type DiskSpace struct{ Free, Total int64 }

func (s DiskSpace) Reserve() int64 { return min(ReserveBytesMax, s.Total/reserveShare) }

// FullBytes is how much is free at most if the disk counts as full. The log's next segment may not fit any more.
func (s DiskSpace) FullBytes() int64 { return s.Reserve() / 4 }

const snapshotsDir = "snapshots"

// diskDirs are the data folder, and those in it that can be disks of their own.
var diskDirs = []string{"", snapshotsDir, "wal", "store"}

// DiskStatus is what a member has left of the disk that is the shortest.
type DiskStatus struct {
	DiskSpace
	Dir       string
	Needs     int64 // that many bytes are to be free
	Known     bool  // false: the system does not tell, and nothing is refused
	transient int64 // that many bytes are taken by a snapshot that is being written, or will be removed next
}

// Surplus is by how much there is more room than needed. A snapshot that is being written has taken a part of what is
// kept for it.
func (r DiskStatus) Surplus() int64 { return r.Free + r.transient - r.Needs }

func (r DiskStatus) IsLow() bool          { return r.Known && r.Surplus() < 2*r.Reserve() }
func (r DiskStatus) IsInsufficient() bool { return r.Known && r.Surplus() < 0 }
func (r DiskStatus) IsFull() bool         { return r.Known && r.Free < r.FullBytes() }

// IsAmple is the end of IsInsufficient. An alarm that came and went with each write would be worse than one that stays.
func (r DiskStatus) IsAmple() bool { return !r.Known || r.Surplus() >= r.Reserve()/4 }

func (r DiskStatus) String() string {
	return fmt.Sprintf("the disk of %s has %d MiB free, and this member needs %d MiB there: %d in reserve, and "+
		"the others for what it writes next", r.Dir, r.Free>>20, r.Needs>>20, r.Reserve()>>20)
}

// Disk watches the disks of a member's data folder. The zero value knows nothing, and refuses nothing.
type Disk struct {
	Dir               string
	Measure           func(folder string) (DiskSpace, error)
	NextSnapshotBytes func() int64 // about how many bytes the next snapshot takes
	MergeBytes        func() int64 // about how much the store writes anew before it gives room back; nil: nothing
	// about how many bytes a snapshot for another member takes; nil: as many as next says
	FullSnapshotBytes func() int64

	KeyMemory func() int64 // bytes of keys that a store on disk keeps in memory; nil: there is none

	last    atomic.Pointer[DiskStatus]
	Stopped atomic.Pointer[DiskFullError] // why this member has left the others; nil if it has not
}

func NewDisk(dir string) *Disk { return &Disk{Dir: dir, Measure: measureDisk} }

// Refresh measures all disks, and keeps the result for room.
func (d *Disk) Refresh() DiskStatus {
	if d.Measure == nil {
		return DiskStatus{}
	}
	r := d.Tightest(d.NextSnapshotBytes())
	d.last.Store(&r)
	return r
}

// Tightest measures all disks, and returns the one that has the least room for a snapshot of about next bytes.
func (d *Disk) Tightest(next int64) (shortest DiskStatus) {
	var own DiskSpace // of the data folder itself
	for _, name := range diskDirs {
		folder := filepath.Join(d.Dir, name)
		space, err := d.Measure(folder)
		for name == "" && errors.Is(err, fs.ErrNotExist) && folder != filepath.Dir(folder) {
			folder = filepath.Dir(folder) // the data folder will be made here
			space, err = d.Measure(folder)
		}
		if err != nil {
			continue // it is not there, or the system does not tell
		}
		r := DiskStatus{DiskSpace: space, Dir: folder, Needs: space.Reserve(), Known: true}
		switch {
		case name == "":
			own = space
		case space.Total == own.Total:
			r.Dir = d.Dir // most likely it is the same disk, and people know it by this name
		}
		if name == "store" && d.MergeBytes != nil {
			r.Needs += d.MergeBytes()
		}
		if name == snapshotsDir {
			r.Needs += next
			r.transient = min(transientBytes(folder), next)
		}
		if !shortest.Known || r.Surplus() < shortest.Surplus() {
			shortest = r
		}
	}
	return shortest
}

// transientBytes returns how many bytes there are in the folder of snapshots beside the largest one. There are some
// only while a snapshot is being written or received, and until the one before it is removed.
func transientBytes(folder string) int64 {
	files, _ := os.ReadDir(folder)
	var all, largest int64
	for _, f := range files {
		if at, err := f.Info(); err == nil { // otherwise it is gone
			all, largest = all+at.Size(), max(largest, at.Size())
		}
	}
	return all - largest
}

// Status returns what look has found last.
func (d *Disk) Status() DiskStatus {
	if r := d.last.Load(); r != nil {
		return *r
	}
	return DiskStatus{}
}

// errNoSnapshotSpace is why a snapshot was not written.
var errNoSnapshotSpace = errors.New("the disk has too little room for a snapshot")

// Fits reports whether so many bytes can be written, and the disk is not full after that.
func (d *Disk) Fits(bytes int64) bool {
	if d.Measure == nil {
		return true
	}
	space, err := d.Measure(filepath.Join(d.Dir, snapshotsDir))
	return err != nil || space.Free-bytes >= space.FullBytes()
}

// MaySnapshot is balsa.Config.MaySnapshot. A snapshot never takes the last room on the disk, which is the log's.
func (d *Disk) MaySnapshot(written int64) error {
	next := d.NextSnapshotBytes()
	if next == 0 && d.FullSnapshotBytes != nil {
		return d.checkOutgoingSnapshot(max(d.FullSnapshotBytes()-written, 0))
	}
	if !d.Fits(max(next-written, 0)) {
		return errNoSnapshotSpace
	}
	return nil
}

// checkOutgoingSnapshot is MaySnapshot for so many more bytes of a snapshot that only another member needs. No room is
// kept for that, and it gives none back. So it must leave what this member needs, or the alarm would stop all writes.
func (d *Disk) checkOutgoingSnapshot(bytes int64) error {
	if d.Measure == nil {
		return nil
	}
	space, err := d.Measure(d.Dir)
	needs := bytes + space.Reserve() + space.Reserve()/4 + d.MergeBytes()
	if err != nil || space.Free >= needs {
		return nil
	}
	return fmt.Errorf("%w for another member: %s has %d MiB free, and needs %d MiB. Make room there, or let a member "+
		"lead that has it", errNoSnapshotSpace, d.Dir, space.Free>>20, needs>>20)
}

// DiskGauge is a metric of the disk.
type DiskGauge struct {
	Name, Help string
	Value      func(DiskStatus) int64
}

var (
	DiskFreeGauge = DiskGauge{"balsa_disk_free_bytes",
		"What is free on the disk of the data folder, or on the shortest of several.",
		func(r DiskStatus) int64 { return r.Free }}
	DiskNeededGauge = DiskGauge{"balsa_disk_needed_bytes",
		"What has to be free there. With less the member raises the alarm NOSPACE.",
		func(r DiskStatus) int64 { return r.Needs }}
)

var errAuditSpace = errors.New("the rest of the disk is for this member's data")

// AuditSpaceCheck returns what tells the audit log whether it may write. If it is on the disk of the member's data, it
// must not be what brings on the alarm NOSPACE.
func (d *Disk) AuditSpaceCheck(file string) func(int64) error {
	return func(bytes int64) error {
		own := d.Status()
		if !own.Known {
			return nil
		}
		there, err := d.Measure(filepath.Dir(file))
		if err == nil && there.Total == own.Total && there.Free-bytes < own.Needs-own.transient+own.Reserve() {
			return errAuditSpace
		}
		return nil
	}
}

// ErrDiskFull is wrapped by Server.Err if the member has stopped because its disk is full, and the others can go on
// without it. AwaitRoom says when it can be opened again.
var ErrDiskFull = errors.New("the disk is full")

// DiskFullError says why a member has left.
type DiskFullError struct{ Status DiskStatus }

func (e *DiskFullError) Error() string { return fmt.Sprintf("%v: %v", ErrDiskFull, e.Status) }
func (e *DiskFullError) Unwrap() error { return ErrDiskFull }

func (r DiskStatus) LogAttrs() []any {
	return []any{"folder", r.Dir, "free-bytes", r.Free, "needed-bytes", r.Needs}
}
