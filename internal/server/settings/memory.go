package settings

import (
	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// GoMemoryBytes returns MemoryBytes minus OutsideBytes, but at least a quarter of it, in case the cache is too large.
func (s *Settings) GoMemoryBytes() int64 {
	return max(s.MemoryBytes-max(s.OutsideBytes, 0), s.MemoryBytes/4)
}

// LimitMemory dedicates the process's memory to the server. It sets the Go runtime's soft memory limit, unless
// GOMEMLIMIT is set. Without that, garbage alone can take the process to its limit. Servers that are opened afterwards
// count the whole heap against their limit, so the program must run nothing else.
func (s *Settings) LimitMemory() error {
	budget.OwnsProcess.Store(true)
	limit := func() (uint64, error) { return uint64(platform.GoLimit(s.GoMemoryBytes())), nil }
	_, err := memlimit.Set(memlimit.WithRatio(1), memlimit.WithProvider(limit))
	return err
}
