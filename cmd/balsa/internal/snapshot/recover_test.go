package snapshot

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/internal/server/recovery"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
)

func TestArchiveAdvice(t *testing.T) {
	survivor := recovery.Report{Cluster: 1, Store: &recovery.Store{Revision: 5}, Groups: make([]recovery.Group, 1)}
	survivor.Groups[0].Last.Index = 10
	for _, c := range []struct {
		cluster uint64
		loss    lineage.Loss
		end     archive.Point
		want    string
	}{
		{1, lineage.LossNone, archive.Point{Index: 8, Revision: 3}, "no newer writes"},
		{1, lineage.LossCertain, archive.Point{Index: 11, Revision: 6}, "RESTORE"},
		{1, lineage.LossCertain, archive.Point{Index: 11, Revision: 5}, "RESTORE"},
		{1, lineage.LossPossible, archive.Point{Index: 9, Term: 1, Revision: 5}, "RESTORE"},
		{1, lineage.LossPossible, archive.Point{Index: 9, Revision: 5}, "after index 9, up to 10"},
		{1, lineage.LossPossible, archive.Point{Index: 8, Revision: 3}, "after revision 3, up to 5"},
		{2, lineage.LossCertain, archive.Point{Index: 11, Revision: 6}, "Check --backup-url"},
	} {
		got := archiveAdvice(archive.Comparison{Loss: c.loss, End: c.end, Cluster: c.cluster}, survivor, "RESTORE")
		if !strings.Contains(got, c.want) || strings.Contains(got, "RESTORE") != (c.want == "RESTORE") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestMoveCommandKeepsOtherFiles(t *testing.T) {
	proctest.Require(t)
	if runtime.GOOS == "windows" {
		t.Skip("needs a POSIX shell")
	}
	dir := filepath.Join(t.TempDir(), "a b")
	err := os.CopyFS(dir, fstest.MapFS{
		"identity": {}, "wal/wal-1": {}, "wal/lost+found": {}, "before-1/a": {}, "tls/peer.key": {}, "fixtures/a": {},
		"snapshots/snap-monday.db": {}, "snapshots/snap-0000000000000001-0000000000000001-0000000000000001": {},
	})
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("sh", "-c", moveCommand(dir, "before-2")).CombinedOutput()
	got, _ := fs.Glob(os.DirFS(dir), "*/*")
	const want = "[before-1/a before-2/identity before-2/snapshots before-2/wal fixtures/a " +
		"snapshots/snap-monday.db tls/peer.key wal/lost+found]"
	if err != nil || len(out) > 0 || fmt.Sprint(got) != want {
		t.Errorf("got the files %v, the output %q and the error %v", got, out, err)
	}
}
