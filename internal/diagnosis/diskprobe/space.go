// Package diskprobe measures the free space and the fsync latency of a data directory, for callers that must respond
// while its disk is stalled.
package diskprobe

const (
	// ReserveBytesMax is the reserve on a disk of 2 GiB or more. A smaller disk reserves 1/reserveShare of its size.
	ReserveBytesMax = 256 << 20
	reserveShare    = 8
)

// Space is the free and total space of a file system that is available to this process.
type Space struct {
	Free, Total             int64
	FreeInodes, TotalInodes int64 // both 0 if the file system reports no limit
}

// Reserve is the free space that a member needs for the writes in flight, elections and log compaction.
func (s Space) Reserve() int64 { return min(ReserveBytesMax, s.Total/reserveShare) }

// FullBytes is the free space below which the disk counts as full. The next WAL segment may no longer fit.
func (s Space) FullBytes() int64 { return s.Reserve() / 4 }
