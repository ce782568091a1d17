package diskprobe

import (
	"syscall"
	"testing"
)

// TestSpaceIsCountedInFragments: a FUSE file system that prefers writes of 1 MiB counts in blocks of 4 KiB.
func TestSpaceIsCountedInFragments(t *testing.T) {
	got := spaceOf(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1 << 20, Bavail: 2560})
	if got.Free != 10<<20 || got.Total != 4<<30 {
		t.Errorf("%+v", got)
	}
}

func TestUnlimitedInodes(t *testing.T) {
	for _, at := range []syscall.Statfs_t{{}, {Files: 9, Ffree: 1<<64 - 1}, {Files: 1<<64 - 1}} {
		if got := spaceOf(&at); got != (Space{}) {
			t.Errorf("%d of %d inodes: %+v", at.Ffree, at.Files, got)
		}
	}
}
