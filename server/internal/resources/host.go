// Package resources reports the memory, file descriptors and disk space that the process may use, and decides when a
// disk is too full.
package resources

import (
	"math"
	"os"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// MemoryBytes returns how much memory this process may use: all of the machine's, or what its control groups
// allow. If neither is known it is the largest number.
func MemoryBytes() int64 { return leastMemory(memlimit.FromCgroup, memlimit.FromSystem) }

func leastMemory(limits ...memlimit.Provider) int64 {
	least := uint64(math.MaxInt64)
	for _, from := range limits {
		if n, err := from(); err == nil && n > 0 {
			least = min(least, n)
		}
	}
	return int64(least)
}

// OpenFiles returns how many files and connections the process has open, if the system tells.
func OpenFiles() (n int, ok bool) {
	folder, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0, false
	}
	defer folder.Close()
	names, err := folder.Readdirnames(-1)
	return len(names) - 1, err == nil // without the folder itself
}

// GoLimit is what Go's part of the process may take of its memory. The rest is for the program itself, and for what the
// system keeps for connections.
func GoLimit(memory int64) int64 {
	return min(memory/10*9, max(memory/2, memory-nonGoBytes))
}

// nonGoBytes is the least that is left for that, but for half of a small memory.
const nonGoBytes = 80 << 20
