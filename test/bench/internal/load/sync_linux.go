package load

import (
	"os"
	"syscall"
)

// DataSync calls fdatasync, as the measured systems do where they can.
func DataSync(f *os.File) error { return syscall.Fdatasync(int(f.Fd())) }
