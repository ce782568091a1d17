package platform

import "github.com/balsa-raft/balsa/internal/diagnosis/diskprobe"

// ArchiveLogBytes returns how much extra WAL a member may keep during an outage of the archive, or 0 if the disk is
// unknown. It is a small part of the disk and of its surplus, so that the outage ends in a gap and not in NOSPACE.
func (r DiskStatus) ArchiveLogBytes() int64 {
	if !r.Known {
		return 0
	}
	return max(min(diskprobe.ReserveBytesMax, r.Total/32, r.Surplus()/4), 1<<20)
}
