//go:build unix

package platform

import "syscall"

// OpenFilesMax returns how many files and connections the process may have open.
func OpenFilesMax() (n uint64, ok bool) {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	return uint64(limit.Cur), err == nil
}
