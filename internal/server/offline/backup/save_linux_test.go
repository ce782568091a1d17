package backup_test

import (
	"os"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/nobody"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

func TestSaveInUnlistableDirectory(t *testing.T) {
	conn := (&sender{blob: snapshotOf(t, "3.6.16")}).dial(t)
	dir := nobody.Become(t)
	nobody.Restrict(t, dir, 0o300)
	if _, err := backup.Save(t.Context(), conn, dir+"/snapshot", nil); err != nil {
		t.Error(err)
	}
}

func TestSaveKeepsPipe(t *testing.T) {
	conn, path := (&sender{blob: snapshotOf(t, "3.6.16")}).dial(t), t.TempDir()+"/pipe"
	makePipe := func(backup.Info) error { return syscall.Mkfifo(path, 0o600) }
	for _, when := range []string{"during", "before"} {
		_, err := backup.SaveIf(t.Context(), conn, path, nil, makePipe)
		if info, _ := os.Stat(path); err == nil || info == nil || info.Mode()&os.ModeNamedPipe == 0 {
			t.Fatalf("with a pipe made %s the download: %v, and the file is %v", when, err, info)
		}
	}
}
