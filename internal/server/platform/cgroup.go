package platform

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// memoryHigh returns the lowest memory.high of the process's cgroup v2 and its ancestors, or math.MaxUint64. Above it,
// the kernel throttles the process until it misses heartbeats. Package memlimit reads only the hard limits.
func memoryHigh(root fs.FS) uint64 {
	least := uint64(math.MaxUint64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	_, group, _ := strings.Cut("\n"+string(groups), "\n0::")
	group, _, _ = strings.Cut(group, "\n")
	if !path.IsAbs(group) || group != path.Clean(group) { // "/.." is outside the cgroup namespace
		return least
	}
	// A container may have only its own cgroup mounted. Then all files but the last are missing.
	for ; ; group = path.Dir(group) {
		text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", group, "memory.high"))
		if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
			least = min(least, n)
		}
		if group == "/" {
			return least
		}
	}
}
