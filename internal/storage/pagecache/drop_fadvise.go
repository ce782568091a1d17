//go:build linux && (amd64 || arm64)

package pagecache

import "syscall"

func drop(fd uintptr, offset, n int64) {
	const dontNeed = 4 // POSIX_FADV_DONTNEED
	syscall.Syscall6(syscall.SYS_FADVISE64, fd, uintptr(offset), uintptr(n), dontNeed, 0, 0)
}
