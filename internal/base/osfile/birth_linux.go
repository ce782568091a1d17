package osfile

import (
	"runtime"
	"syscall"
	"unsafe"
)

// statxCalls has the number of statx(2), which package syscall lacks. The library cannot link x/sys.
var statxCalls = map[string]uintptr{
	"386": 383, "amd64": 332, "arm": 397, "arm64": 291, "loong64": 291, "ppc64": 383, "ppc64le": 383, "riscv64": 291,
	"s390x": 379,
}

// statx is the kernel's struct of 256 bytes.
type statx struct {
	mask         uint32
	_            [76]byte
	birthSeconds int64
	birthNanos   uint32
	_            [164]byte
}

// BirthTime returns when a file was created, in nanoseconds. No program can set that time. It is zero if the system or
// the file system does not tell, and after any error.
func BirthTime(path string) int64 {
	const hasBirthTime = 0x800 // STATX_BTIME
	workingDir := -100         // AT_FDCWD
	call, isKnown := statxCalls[runtime.GOARCH]
	name, err := syscall.BytePtrFromString(path)
	if !isKnown || err != nil {
		return 0
	}
	var info statx
	_, _, errno := syscall.Syscall6(call, uintptr(workingDir), uintptr(unsafe.Pointer(name)), 0, hasBirthTime,
		uintptr(unsafe.Pointer(&info)), 0)
	if errno != 0 || info.mask&hasBirthTime == 0 {
		return 0
	}
	return info.birthSeconds*1e9 + int64(info.birthNanos)
}
