package osfile_test

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

func TestCheckReplaceable(t *testing.T) {
	t.Chdir(t.TempDir())
	f, err := os.Create("file")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	descriptor := fmt.Sprint("/proc/self/fd/", f.Fd())
	err = errors.Join(syscall.Mkfifo("pipe", 0o600), syscall.Mknod("socket", syscall.S_IFSOCK|0o600, 0))
	for link, target := range map[string]string{
		"to-file": "file", "to-pipe": "pipe", "to-device": os.DevNull, "dangling": "absent", "loop": "loop",
		"stdout": descriptor, "to-stdout": "stdout",
	} {
		err = errors.Join(err, os.Symlink(target, link))
	}
	if err != nil {
		t.Fatal(err)
	}
	type kind struct{ isReplaceable, isStream bool }
	file, stream, neither := kind{isReplaceable: true}, kind{isStream: true}, kind{}
	for name, want := range map[string]kind{
		"absent": file, "file": file, "to-file": file, "dangling": file, "socket": neither, "loop": neither,
		"pipe": stream, "to-pipe": stream, "to-device": stream, descriptor: stream, "to-stdout": stream,
	} {
		if got := (kind{osfile.CheckReplaceable(name) == nil, osfile.IsStream(name)}); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}
