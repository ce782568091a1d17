package server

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
//	below fullBytes                 leaves, if the others can go on without it: see leave
//	none, and the log has to grow   stops, as after any failed write
//
// What it needs is the reserve and room for the next snapshot: only a new snapshot lets the log and the old snapshot
// go, and so gives room back after clients have deleted keys. The reserve is for what is written while the alarm is
// on: the writes that were under way, deletes, compactions, elections, and the store's own files.
//
// A member that has left, or stopped, starts again once there is room: see AwaitRoom.

const (
	// reserveBytesMax is the reserve of a disk of 2 GiB or more. A smaller disk has the reserveShare-th part.
	reserveBytesMax = 256 << 20
	reserveShare    = 8
)

// diskSpace is a file system, as far as this process may write to it.
type diskSpace struct{ free, total int64 }

func (s diskSpace) reserve() int64 { return min(reserveBytesMax, s.total/reserveShare) }

// fullBytes is how much is free at most if the disk counts as full. The log's next segment may not fit any more.
func (s diskSpace) fullBytes() int64 { return s.reserve() / 4 }

const snapshotsFolder = "snapshots"

// diskFolders are the data folder, and those in it that can be disks of their own.
var diskFolders = []string{"", snapshotsFolder, "wal", "store"}

// room is what a member has left of the disk that is the shortest.
type room struct {
	diskSpace
	folder  string
	needs   int64 // that many bytes are to be free
	known   bool  // false: the system does not tell, and nothing is refused
	passing int64 // that many bytes are taken by a snapshot that is being written, or will be removed next
}

// spare is by how much there is more room than needed. A snapshot that is being written has taken a part of what is
// kept for it.
func (r room) spare() int64 { return r.free + r.passing - r.needs }

func (r room) isLow() bool   { return r.known && r.spare() < 2*r.reserve() }
func (r room) isShort() bool { return r.known && r.spare() < 0 }
func (r room) isFull() bool  { return r.known && r.free < r.fullBytes() }

// isAmple is the end of isShort. An alarm that came and went with each write would be worse than one that stays.
func (r room) isAmple() bool { return !r.known || r.spare() >= r.reserve()/4 }

func (r room) String() string {
	return fmt.Sprintf("the disk of %s has %d MiB free, and this member needs %d MiB there: %d in reserve, and "+
		"the others for what it writes next", r.folder, r.free>>20, r.needs>>20, r.reserve()>>20)
}

// disk watches the disks of a member's data folder. The zero value knows nothing, and refuses nothing.
type disk struct {
	dir     string
	measure func(folder string) (diskSpace, error)
	next    func() int64 // about how many bytes the next snapshot takes
	merges  func() int64 // about how much the store writes anew before it gives room back; nil: nothing
	whole   func() int64 // about how many bytes a snapshot for another member takes; nil: as many as next says

	keyMemory func() int64 // bytes of keys that a store on disk keeps in memory; nil: there is none

	last atomic.Pointer[room]
	left atomic.Pointer[leftError] // why this member has left the others; nil if it has not
}

func newDisk(dir string) *disk { return &disk{dir: dir, measure: measureDisk} }

// look measures all disks, and keeps the result for room.
func (d *disk) look() room {
	if d.measure == nil {
		return room{}
	}
	r := d.shortest(d.next())
	d.last.Store(&r)
	return r
}

// shortest measures all disks, and returns the one that has the least room for a snapshot of about next bytes.
func (d *disk) shortest(next int64) (shortest room) {
	var own diskSpace // of the data folder itself
	for _, name := range diskFolders {
		folder := filepath.Join(d.dir, name)
		space, err := d.measure(folder)
		for name == "" && errors.Is(err, fs.ErrNotExist) && folder != filepath.Dir(folder) {
			folder = filepath.Dir(folder) // the data folder will be made here
			space, err = d.measure(folder)
		}
		if err != nil {
			continue // it is not there, or the system does not tell
		}
		r := room{diskSpace: space, folder: folder, needs: space.reserve(), known: true}
		switch {
		case name == "":
			own = space
		case space.total == own.total:
			r.folder = d.dir // most likely it is the same disk, and people know it by this name
		}
		if name == "store" && d.merges != nil {
			r.needs += d.merges()
		}
		if name == snapshotsFolder {
			r.needs += next
			r.passing = min(passingBytes(folder), next)
		}
		if !shortest.known || r.spare() < shortest.spare() {
			shortest = r
		}
	}
	return shortest
}

// passingBytes returns how many bytes there are in the folder of snapshots beside the largest one. There are some
// only while a snapshot is being written or received, and until the one before it is removed.
func passingBytes(folder string) int64 {
	files, _ := os.ReadDir(folder)
	var all, largest int64
	for _, f := range files {
		if at, err := f.Info(); err == nil { // otherwise it is gone
			all, largest = all+at.Size(), max(largest, at.Size())
		}
	}
	return all - largest
}

// room returns what look has found last.
func (d *disk) room() room {
	if r := d.last.Load(); r != nil {
		return *r
	}
	return room{}
}

// errNoRoom is why a snapshot was not written.
var errNoRoom = errors.New("the disk has too little room for a snapshot")

// fits reports whether so many bytes can be written, and the disk is not full after that.
func (d *disk) fits(bytes int64) bool {
	if d.measure == nil {
		return true
	}
	space, err := d.measure(filepath.Join(d.dir, snapshotsFolder))
	return err != nil || space.free-bytes >= space.fullBytes()
}

// maySnapshot is balsa.Config.MaySnapshot. A snapshot never takes the last room on the disk, which is the log's.
func (d *disk) maySnapshot(written int64) error {
	next := d.next()
	if next == 0 && d.whole != nil {
		return d.mayOffer(max(d.whole()-written, 0))
	}
	if !d.fits(max(next-written, 0)) {
		return errNoRoom
	}
	return nil
}

// mayOffer is maySnapshot for so many more bytes of a snapshot that only another member needs. No room is kept for
// that, and it gives none back. So it must leave what this member needs, or the alarm would stop all writes.
func (d *disk) mayOffer(bytes int64) error {
	if d.measure == nil {
		return nil
	}
	space, err := d.measure(d.dir)
	needs := bytes + space.reserve() + space.reserve()/4 + d.merges()
	if err != nil || space.free >= needs {
		return nil
	}
	return fmt.Errorf("%w for another member: %s has %d MiB free, and needs %d MiB. Make room there, or let a member "+
		"lead that has it", errNoRoom, d.dir, space.free>>20, needs>>20)
}

// diskGauge is a metric of the disk.
type diskGauge struct {
	name, help string
	value      func(room) int64
}

var (
	diskFree = diskGauge{"balsa_disk_free_bytes",
		"What is free on the disk of the data folder, or on the shortest of several.",
		func(r room) int64 { return r.free }}
	diskNeeded = diskGauge{"balsa_disk_needed_bytes",
		"What has to be free there. With less the member raises the alarm NOSPACE.",
		func(r room) int64 { return r.needs }}
)
