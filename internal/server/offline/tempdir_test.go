package offline

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestTempDir: temporary files are removed, also if the command is stopped while it uses them.
func TestTempDir(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	ctx, cancel := context.WithCancelCause(t.Context())
	stopped := errors.New("stopped")
	use := func(s *tempDir, then func() error) error {
		return withTempDir(ctx, s, func() error {
			disk, err := s.openDisk("", memoryBytesMax+1)
			if err != nil {
				return err
			}
			defer disk.Close()
			if left, _ := filepath.Glob(filepath.Join(temporary, "balsa-temporary-*")); len(left) != 1 {
				t.Errorf("there are %v", left)
			}
			something := &kv.DiskBatch{Notes: []kv.DiskNote{{Name: "a", Value: []byte("b")}}}
			return errors.Join(disk.Commit(something), then())
		})
	}
	err := use(&tempDir{}, func() error { return syscall.ENOSPC })
	if !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "set TMPDIR") {
		t.Errorf("a full disk: %v", err)
	}
	expectEmpty(t, temporary)
	s, end := &tempDir{}, make(chan struct{})
	defer close(end)
	if err := use(s, func() error { cancel(stopped); <-end; return nil }); err != stopped {
		t.Errorf("a command that was stopped: %v", err)
	}
	expectEmpty(t, temporary)
	if _, err := s.openDisk("", memoryBytesMax+1); err == nil {
		t.Error("a command that was stopped opens another disk")
	}
}

// TestTempDirBeside: without TMPDIR, temporary files are on the disk of the new data directory.
func TestTempDirBeside(t *testing.T) {
	t.Setenv("TMPDIR", "")
	dir := t.TempDir()
	s := &tempDir{beside: filepath.Join(dir, "not", "there", "yet")}
	defer s.remove()
	if err := s.make(); err != nil || filepath.Dir(s.dir) != dir {
		t.Errorf("it is %s, %v", s.dir, err)
	}
	// The target of a restore must stay empty, however it is spelled.
	empty := filepath.Join(dir, "empty")
	if err := os.Mkdir(empty, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(empty)
	for _, name := range []string{empty + "/", "."} {
		s := &tempDir{beside: name}
		defer s.remove()
		if err := s.make(); err != nil || filepath.Base(filepath.Dir(s.dir)) != filepath.Base(dir) {
			t.Errorf("beside %s it is %s, %v", name, s.dir, err)
		}
	}
}

func expectEmpty(t *testing.T, dir string) {
	t.Helper()
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}
