//go:build unix

package audit

import (
	"io/fs"
	"syscall"
)

// isDeleted reports whether an open file has no name any more, so that lines written to it would be lost.
func isDeleted(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Nlink == 0 }
