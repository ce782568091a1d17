package instance

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
)

func TestFsyncIsOffOnlyOnRequest(t *testing.T) {
	filesOf := func(noFsync bool) vfs.FS {
		c := testConfig(t)
		c.Env, c.Dir, c.UnsafeNoFsync = platform.Env{}, t.TempDir(), noFsync
		return newTestRun(t, c).files
	}
	if files := filesOf(false); files != vfs.OS() {
		t.Errorf("the default file system is %T", files)
	}
	if files := filesOf(true); files != nosyncfs.OS() {
		t.Errorf("the file system with UnsafeNoFsync is %T", files)
	}
}
