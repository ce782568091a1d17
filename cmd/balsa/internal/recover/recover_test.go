package recover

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

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// TestRecoveryFileFromWindows: PowerShell's > writes UTF-16.
func TestRecoveryFileFromWindows(t *testing.T) {
	text, path := string(recovery.File{Report: &recovery.Report{Member: 1}}.Encode()), filepath.Join(t.TempDir(), "a")
	for _, content := range []string{"\ufeff" + text, "\xff\xfe" + strings.ReplaceAll(text, "", "\x00")[1:]} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readRecoveryFile(path); err != nil {
			t.Error(err)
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
