package diskprobe

import (
	"cmp"
	"syscall"
)

// blockBytes is the unit of the block counts. Bsize is only the preferred I/O size, which on FUSE and NFS can be
// hundreds of times larger.
func blockBytes(at *syscall.Statfs_t) int64 { return cmp.Or(int64(at.Frsize), int64(at.Bsize)) }
