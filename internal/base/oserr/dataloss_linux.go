package oserr

import "syscall"

// The page cache turns every failure of a device into EIO, but a read with O_DIRECT gets the block layer's own code:
// see blk_errors in block/blk-core.c. Without those codes, the same sector would be corrupt for one reader only.
var dataLoss = []syscall.Errno{
	syscall.EIO,
	syscall.ENODATA,   // a medium error: a bad sector
	syscall.EILSEQ,    // a protection error, also from dm-integrity
	syscall.EREMOTEIO, // a target error
	syscall.EBADE,     // a nexus error, and a checksum error of ZFS
	syscall.ENOLINK,   // a transport error
	syscall.ETIMEDOUT, // a drive may retry a bad sector for longer than the kernel waits
	syscall.ETIME,     // or for longer than its command duration limit
	syscall.ENODEV,    // the device is offline

	syscall.EBADMSG, // EFSBADCRC: the file system's metadata has a wrong checksum
	syscall.EUCLEAN, // EFSCORRUPTED: its metadata is inconsistent
	syscall.ESTALE,  // the inode no longer exists
}
