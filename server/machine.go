package server

import (
	"math"
	"os"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// memoryBytes returns how much memory this process may use: all of the machine's, or what its control groups
// allow. If neither is known it is the largest number.
func memoryBytes() int64 { return leastMemory(memlimit.FromCgroup, memlimit.FromSystem) }

func leastMemory(limits ...memlimit.Provider) int64 {
	least := uint64(math.MaxInt64)
	for _, from := range limits {
		if n, err := from(); err == nil && n > 0 {
			least = min(least, n)
		}
	}
	return int64(least)
}

// openFiles returns how many files and connections the process has open, if the system tells.
func openFiles() (n int, ok bool) {
	folder, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0, false
	}
	defer folder.Close()
	names, err := folder.Readdirnames(-1)
	return len(names) - 1, err == nil // without the folder itself
}
