//go:build !windows

package oserr

import "syscall"

// NotDir says that a path leads through a file, or names a file where a directory is needed.
const NotDir = syscall.ENOTDIR

var equivalents map[syscall.Errno][]syscall.Errno
