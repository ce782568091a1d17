package cluster

import (
	"context"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// CPU returns the total CPU time of the members. Like the memory, it is zero on other systems than Linux.
func (all Members) CPU() (sum time.Duration) {
	for _, m := range all {
		sum += ProcessCPU(m.PID())
	}
	return sum
}

// The kinds of memory, as /proc/PID/status names them.
const (
	Resident     = "VmRSS:"
	PeakResident = "VmHWM:"
	Anonymous    = "RssAnon:"
)

// MiB returns one kind of the member's memory.
func (m *Member) MiB(kind string) float64 { return ProcessMiB(m.PID(), kind) }

// MiB returns one kind of memory of all members.
func (all Members) MiB(kind string) (sum float64) {
	for _, m := range all {
		sum += m.MiB(kind)
	}
	return sum
}

// ProcessMiB returns one kind of memory of a process. It is zero if there is no /proc.
func ProcessMiB(pid int, kind string) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(text), "\n"+kind)
	var kibibytes float64
	fmt.Sscan(rest, &kibibytes)
	return kibibytes / 1024
}

// Written returns how many bytes were written to the members' block device since boot, including the file system's
// journal and the writes of other processes. It first flushes the page cache, which would hide writes without an fsync.
//
// The result is NaN if the count is unavailable, as on tmpfs, so that no figure that is derived from it looks valid.
func (c *Cluster) Written() float64 { return diskWritten(c.spec.Dir) }

// Settle waits until the members' disk has been nearly idle for an interval, but no longer than limit. The difference
// of its results includes the writes that the members defer to the background. The result is that of Written.
func (c *Cluster) Settle(ctx context.Context, interval, limit time.Duration) float64 {
	const idleBytesPerSecond = 2 * mib
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	written := c.Written()
	for ctx.Err() == nil && !math.IsNaN(written) {
		before := written
		load.Sleep(ctx, interval)
		written = c.Written()
		if written-before < idleBytesPerSecond*interval.Seconds() {
			break
		}
	}
	return written
}
