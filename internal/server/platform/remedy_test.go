package platform

import (
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

// TestExplain: the hint must not send an operator from a member's data directory to an empty one.
func TestExplain(t *testing.T) {
	for _, test := range []struct {
		err  syscall.Errno
		want string
	}{
		{syscall.ENOSPC, "free some space, or move this directory to a larger disk"},
		{syscall.EACCES, "give this user write access"},
		{syscall.EROFS, "repair the file system"},
		{syscall.EDQUOT, "raise the disk quota"},
		{syscall.EFBIG, "ulimit -f"},
		{syscall.EMFILE, "ulimit -n"},
		{syscall.ENFILE, "fs.file-max"},
		{syscall.ENOMEM, "free memory"},
		{syscall.EIO, "check the kernel log"},
		{syscall.EBADMSG, "check the kernel log"},
		{syscall.ENOENT, "check the path"},
		{syscall.ENOTDIR, "choose a directory that this user may write to with --data-dir"},
	} {
		cause := fmt.Errorf("wal: %w", &fs.PathError{Op: "write", Path: "/data/wal/1", Err: test.err})
		got := Remedy(cause).Error()
		if !strings.HasPrefix(got, cause.Error()) || !strings.Contains(got, test.want) {
			t.Errorf("%v: %s", test.err, got)
		}
		if test.err != syscall.ENOTDIR && strings.Contains(got, "choose") {
			t.Errorf("%v suggests an empty data directory: %s", test.err, got)
		}
	}
}
