package cluster

import (
	"errors"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// ProcessCPU returns a process's total CPU time, or zero after its exit. /proc would round it to 10 ms, which is as
// long as some phases take.
func ProcessCPU(pid int) time.Duration {
	const schedulerClock = 2 // see MAKE_PROCESS_CPUCLOCK in the kernel
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t); err != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// diskWritten reads the counter of dir's block device. The count per process (write_bytes) is far too high: it charges
// up to a megabyte for a write of a few bytes to a large folio.
func diskWritten(dir string) float64 {
	f, err := os.Open(dir)
	if err != nil {
		return math.NaN()
	}
	defer f.Close()
	var s unix.Stat_t
	if err := errors.Join(unix.Syncfs(int(f.Fd())), unix.Fstat(int(f.Fd()), &s)); err != nil {
		return math.NaN()
	}
	device := uint64(s.Dev)
	text, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
	const sectorsColumn, sectorBytes = 6, 512 // see the kernel's Documentation/block/stat.rst
	columns := strings.Fields(string(text))
	if len(columns) <= sectorsColumn {
		return math.NaN()
	}
	sectors, err := strconv.ParseFloat(columns[sectorsColumn], 64)
	if err != nil || sectors == 0 { // some devices count nothing
		return math.NaN()
	}
	return sectors * sectorBytes
}

// FreeBytes returns the free space on dir's disk.
func FreeBytes(dir string) (float64, error) {
	var s unix.Statfs_t
	err := unix.Statfs(dir, &s)
	return float64(s.Bavail) * float64(s.Bsize), err
}
