package osfile

import "syscall"

// Inode returns a file's inode number, and its change time in nanoseconds.
func Inode(path string) (inode uint64, changed int64, ok bool) {
	var info syscall.Stat_t
	err := syscall.Stat(path, &info)
	return info.Ino, info.Ctim.Nano(), err == nil
}

func durableFields(path string) (keepsInode, keepsBirth bool) {
	const (
		ext4, xfs, btrfs, zfs = 0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1
		f2fs, bcachefs, tmpfs = 0xf2f52010, 0xca451a4e, 0x01021994
		overlayfs             = 0x794c7630
	)
	var info syscall.Statfs_t
	if syscall.Statfs(path, &info) != nil {
		return false, false
	}
	switch uint32(info.Type) {
	case ext4, xfs, btrfs, zfs, f2fs, bcachefs, tmpfs:
		return true, true
	case overlayfs: // its inode numbers depend on the mount's options
		return false, true
	}
	return false, false
}
