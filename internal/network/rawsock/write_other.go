//go:build unix && (!linux || race)

package rawsock

import "syscall"

// Write writes the start of b to a non-blocking socket. It returns the number of bytes written, or zero on an error.
func Write(fd uintptr, b []byte) int {
	n, _ := syscall.Write(int(fd), b)
	return max(n, 0)
}
