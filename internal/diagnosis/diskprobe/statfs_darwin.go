package diskprobe

import "syscall"

// blockBytes is the unit of the block counts.
func blockBytes(at *syscall.Statfs_t) int64 { return int64(at.Bsize) }
