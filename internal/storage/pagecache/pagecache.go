// Package pagecache evicts files from the operating system's page cache, so that a scrubber reads the disk.
package pagecache

import "syscall"

// Drop evicts the clean pages in n bytes of a file, or with n zero up to its end. It does nothing if the file is not
// one of the operating system, or the system has no such call.
func Drop(file any, offset, n int64) {
	if f, ok := file.(syscall.Conn); ok {
		if conn, err := f.SyscallConn(); err == nil {
			conn.Control(func(fd uintptr) { drop(fd, offset, n) })
		}
	}
}
