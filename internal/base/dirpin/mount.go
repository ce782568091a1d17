package dirpin

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// IsMountPoint reports whether a volume is mounted at dir.
func IsMountPoint(dir string) bool {
	own, err := os.Lstat(dir)
	parent, errParent := os.Stat(filepath.Dir(dir))
	if err != nil || errParent != nil || !own.IsDir() {
		return false
	}
	// A bind mount may have its parent's device. Linux rejects a rename across it before it looks for the file.
	const absent = ".balsa-no-such-file"
	err = os.Rename(filepath.Join(dir, absent), filepath.Join(filepath.Dir(dir), absent))
	return !sameDevice(own, parent) || errors.Is(err, syscall.EXDEV)
}
