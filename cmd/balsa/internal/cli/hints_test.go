package cli

import (
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

// TestExplain: if the folder of a server holds a member, the advice that people get does not make them lose that
// member.
func TestExplain(t *testing.T) {
	for _, test := range []struct {
		err  syscall.Errno
		want string
	}{
		{syscall.ENOSPC, "free some space, or move this folder to a larger disk"},
		{syscall.EACCES, "let this user write there"},
		{syscall.EROFS, "let this user write there"},
		{syscall.EIO, ""},
		{syscall.ENOTDIR, "choose a folder that this user may write with --data-dir"},
	} {
		cause := fmt.Errorf("wal: %w", &fs.PathError{Op: "write", Path: "/data/wal/1", Err: test.err})
		got := WithHint(cause).Error()
		if !strings.HasPrefix(got, cause.Error()) || !strings.Contains(got, test.want) ||
			test.want == "" && got != cause.Error() {
			t.Errorf("%v: %s", test.err, got)
		}
		if test.err != syscall.ENOTDIR && strings.Contains(got, "choose") {
			t.Errorf("%v leads to an empty folder: %s", test.err, got)
		}
	}
}
