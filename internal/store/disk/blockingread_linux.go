//go:build amd64 || arm64

package disk

import (
	"syscall"
	"time"
	"unsafe"
)

// A goroutine keeps its P (one of GOMAXPROCS) during a system call, until the runtime notices that the call is
// slow. That can take 20 ms. So a few goroutines that read the disk would stop all others, including the writes, and
// only GOMAXPROCS reads would overlap. The runtime keeps the following functions linkable: see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

//go:linkname nanotime runtime.nanotime
func nanotime() int64

// readBlocking is pread, but first hands its P to another thread. took excludes the wait for the next one. ok
// is false unless b was filled.
//
// Without a P the stack must not grow, and no instrumentation may run.
//
//go:nosplit
//go:norace
func readBlocking(fd uintptr, b []byte, offset int64) (took time.Duration, ok bool) {
	entersyscallblock()
	start := nanotime()
	n, _, _ := syscall.RawSyscall6(syscall.SYS_PREAD64, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))),
		uintptr(len(b)), uintptr(offset), 0, 0)
	took = time.Duration(nanotime() - start)
	exitsyscall()
	return took, int(n) == len(b)
}
