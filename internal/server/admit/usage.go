package admit

import (
	"fmt"
	"os"
)

// Usage returns the resident memory of the process and the memory limit. Without /proc, and for a member that shares
// its process, it returns the part of both that the budget tracks.
func (b *Budget) Usage() (used, limit int64) {
	var pages, resident int64
	statm, _ := os.ReadFile("/proc/self/statm") // without it, the scan fails
	_, err := fmt.Sscan(string(statm), &pages, &resident)
	if err != nil || b.estimated {
		return b.read().live, b.Limit()
	}
	return resident * int64(os.Getpagesize()), b.limits.Load().total
}
