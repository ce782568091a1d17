package newmember

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/shell"
)

func TestChownNamesLinkTargets(t *testing.T) {
	dir := t.TempDir()
	volume, err := filepath.EvalSymlinks(t.TempDir())
	err = errors.Join(err, os.Symlink(volume, filepath.Join(dir, "wal")), os.Mkdir(filepath.Join(dir, "store"), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := chownCommand(dir), "chown -R USER: "+shell.Path(dir)+" "+shell.Path(volume); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
