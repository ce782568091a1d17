package server

import (
	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/balsa-raft/balsa/server/internal/resources"
)

// AvailableMemory returns how many bytes of memory this process may use, by its control group or the machine. If
// neither is known it is the largest number.
func AvailableMemory() int64 { return resources.MemoryBytes() }

// memory is MemoryBytes, or its default.
func (c Config) memory() int64 {
	if c.MemoryBytes == 0 {
		return resources.MemoryBytes()
	}
	return c.MemoryBytes
}

// goMemory is what is left of the memory for Go and the program. A store's cache that was made too large leaves it a
// quarter.
func (c Config) goMemory() int64 {
	all := c.memory()
	return max(all-max(c.OutsideBytes, 0), all/4)
}

// pendingBytes bounds the proposals that wait for a quorum. They stay when their callers leave, so no account has them.
func (c Config) pendingBytes() int {
	return int(min(max(resources.GoLimit(c.goMemory())/8, 16<<20), 64<<20))
}

// LimitMemory has the garbage collector keep the process below MemoryBytes, and leave a tenth of it or 80 MiB for what
// is not Go's. Without it, a process that is far from its limit can reach it with garbage alone. It is for the whole
// process. GOMEMLIMIT has precedence.
func (c Config) LimitMemory() error {
	_, err := memlimit.Set(memlimit.WithRatio(1),
		memlimit.WithProvider(func() (uint64, error) { return uint64(resources.GoLimit(c.goMemory())), nil }))
	return err
}
