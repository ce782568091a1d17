// Package oserr recognizes the errors of the operating system by their Unix names.
//
// On Windows, package syscall defines names such as ENOSPC, but no system call returns them. A test with errors.Is
// compiles there, and never matches.
package oserr

import (
	"errors"
	"slices"
	"syscall"
)

// Is reports whether err wraps the Unix error, or an error of this system with the same meaning.
func Is(err error, unix syscall.Errno) bool {
	isCause := func(code syscall.Errno) bool { return errors.Is(err, code) }
	return isCause(unix) || slices.ContainsFunc(equivalents[unix], isCause)
}

// IsDataLoss reports whether a file operation has failed because stored data is lost or unreadable. A lack of
// descriptors, memory, space or permission says nothing about the data, and does not count.
func IsDataLoss(err error) bool {
	return err != nil && slices.ContainsFunc(dataLoss, func(code syscall.Errno) bool { return Is(err, code) })
}

// IsDiskFull reports whether a write has failed for lack of free space, or because of a quota.
func IsDiskFull(err error) bool { return Is(err, syscall.ENOSPC) || Is(err, syscall.EDQUOT) }
