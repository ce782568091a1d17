package oserr

import (
	"fmt"
	"io/fs"
	"syscall"
	"testing"
)

func TestIsDataLoss(t *testing.T) {
	for want, codes := range map[bool][]syscall.Errno{
		true: {
			syscall.EIO, syscall.ENODATA, syscall.EILSEQ, syscall.EREMOTEIO, syscall.EBADE, syscall.ETIMEDOUT,
			syscall.EBADMSG, syscall.EUCLEAN,
		},
		false: {
			syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EACCES, syscall.EPERM, syscall.ENOSPC,
			syscall.EROFS, syscall.EAGAIN, syscall.EINTR, syscall.EINVAL, syscall.ENOENT,
		},
	} {
		for _, code := range codes {
			err := fmt.Errorf("disk: %w", &fs.PathError{Op: "read", Path: "table", Err: code})
			if IsDataLoss(err) != want {
				t.Errorf("IsDataLoss(%v) is %v", err, !want)
			}
		}
	}
}
