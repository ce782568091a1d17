package osfile

import "syscall"

// Inode returns a file's inode number, and its change time in nanoseconds.
func Inode(path string) (inode uint64, changed int64, ok bool) {
	var info syscall.Stat_t
	err := syscall.Stat(path, &info)
	return info.Ino, info.Ctim.Nano(), err == nil
}
