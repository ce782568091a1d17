// Package platform is what a server's process runs on: the memory, file descriptors and disk space that it may use, and
// the network and file system, which a test may simulate. It decides when a disk is too full.
package platform

import (
	"math"
	"os"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// MemoryBytes returns the lowest of the cgroup limits and the host's memory, or math.MaxInt64 if none is known.
func MemoryBytes() int64 {
	return leastMemory(memlimit.FromCgroup, memlimit.Limit(memoryHigh(os.DirFS("/"))), memlimit.FromSystem)
}

func leastMemory(limits ...memlimit.Provider) int64 {
	least := uint64(math.MaxInt64)
	for _, from := range limits {
		if n, err := from(); err == nil && n > 0 {
			least = min(least, n)
		}
	}
	return int64(least)
}

// OpenFiles returns the number of open file descriptors, if the system reports it.
func OpenFiles() (n int, ok bool) {
	dir, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0, false
	}
	defer dir.Close()
	names, err := dir.Readdirnames(-1)
	return len(names) - 1, err == nil // without the directory itself
}

// GoLimit returns the part of a process's memory that the Go runtime may use. The rest is for the binary and for socket
// buffers.
func GoLimit(memory int64) int64 {
	return min(memory/10*9, max(memory/2, memory-nonGoBytes))
}

// nonGoBytes is the minimum memory left outside the Go runtime, unless that is more than half of the total.
const nonGoBytes = 80 << 20
