// Package simdisk lets the drills inject faults into real directories. Whole servers cannot run on memfs, because
// Pebble, bbolt and the commands need the operating system's paths, links and directories.
package simdisk

// Disks also implements vfs.FS. It identifies a disk by path.
type Disks interface {
	// Space returns the free and total bytes of the disk that has dir.
	Space(dir string) (free, total int64)
}

// Installed is nil outside the drills. If it is set, which must precede all other use, vfs.OS returns it.
var Installed Disks

// TakesTime is set with Installed if its operations take simulated time. Pebble's tables must then not bypass it.
var TakesTime bool
