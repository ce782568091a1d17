package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// dataSync calls fdatasync, as the measured systems do where they can.
func dataSync(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }

// diskWritten returns how many bytes all processes have written to dir's disk since boot. Linux's per-process count
// (write_bytes) is far too high: it charges up to a megabyte for a write of a few bytes to a large folio. It returns 0
// if dir is not on a disk, as with tmpfs.
func diskWritten(dir string) float64 {
	var s syscall.Stat_t
	if syscall.Stat(dir, &s) != nil {
		return 0
	}
	major, minor := s.Dev>>8&0xfff, s.Dev&0xff|s.Dev>>12&0xfff00
	b, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", major, minor))
	const sectors, sectorBytes = 6, 512 // see the kernel's Documentation/block/stat.rst
	fields := strings.Fields(string(b))
	if len(fields) <= sectors {
		return 0
	}
	n, _ := strconv.ParseFloat(fields[sectors], 64)
	return n * sectorBytes
}

// freeBytes returns the free space on dir's disk.
func freeBytes(dir string) (float64, error) {
	var s syscall.Statfs_t
	err := syscall.Statfs(dir, &s)
	return float64(s.Bavail) * float64(s.Bsize), err
}
