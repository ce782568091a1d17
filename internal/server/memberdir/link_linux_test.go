package memberdir

import (
	"os"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nobody"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

func TestRelativeWALDirBelowClosedDirectory(t *testing.T) {
	nobody.ChdirBelowClosed(t)
	d := Dirs{FS: vfs.OS(), Data: "data", WAL: "log"}
	check(t, os.MkdirAll("data/member", 0o700), d.Link("data/member"))
	if !datadir.IsSameDir("data/member/wal", "log") {
		t.Error("the link does not lead to --wal-dir")
	}
}
