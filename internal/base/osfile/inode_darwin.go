package osfile

import "syscall"

// Inode returns a file's inode number, and its change time in nanoseconds.
func Inode(path string) (inode uint64, changed int64, ok bool) {
	var info syscall.Stat_t
	err := syscall.Stat(path, &info)
	return info.Ino, info.Ctimespec.Nano(), err == nil
}

func durableFields(path string) (keepsInode, keepsBirth bool) {
	var info syscall.Statfs_t
	return syscall.Statfs(path, &info) == nil && info.Fstypename == [16]int8{'a', 'p', 'f', 's'}, false
}
