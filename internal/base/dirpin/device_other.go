//go:build !unix

package dirpin

import "io/fs"

func sameDevice(_, _ fs.FileInfo) bool { return true }
