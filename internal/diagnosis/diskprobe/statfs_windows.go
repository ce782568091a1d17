package diskprobe

import (
	"syscall"
	"unsafe"
)

var getDiskFreeSpaceEx = syscall.NewLazyDLL("kernel32.dll").NewProc("GetDiskFreeSpaceExW")

// Measure returns the space available to this process on the file system of a directory.
func Measure(dir string) (Space, error) {
	encoded, err := syscall.UTF16PtrFromString(dir)
	if err != nil {
		return Space{}, err
	}
	var space Space
	succeeded, _, err := getDiskFreeSpaceEx.Call(uintptr(unsafe.Pointer(encoded)),
		uintptr(unsafe.Pointer(&space.Free)), uintptr(unsafe.Pointer(&space.Total)), 0)
	if succeeded == 0 {
		return Space{}, err
	}
	return space, nil
}
