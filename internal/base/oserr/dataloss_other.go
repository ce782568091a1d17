//go:build !linux

package oserr

import "syscall"

var dataLoss = []syscall.Errno{syscall.EIO, syscall.EBADMSG}
