package restore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/vfs"
)

// syncRecorder records what each file or directory contained when it was last synced.
type syncRecorder struct {
	vfs.FS
	synced   sync.Map // by path
	failOnce sync.Once
	failing  string // the suffix of the files whose first sync fails; as in Linux, no later one reports that
}

type recordedFile struct {
	vfs.File
	recorder *syncRecorder
	path     string
}

func (r *syncRecorder) Open(path string) (vfs.File, error) {
	f, err := r.FS.Open(path)
	return recordedFile{f, r, path}, err
}

func (f recordedFile) Sync() error { return f.recorder.SyncDir(f.path) }

func (r *syncRecorder) SyncDir(path string) (err error) {
	r.synced.Store(path, contentOf(path))
	if r.failing != "" && strings.HasSuffix(path, r.failing) {
		r.failOnce.Do(func() { err = syscall.EIO })
	}
	return err
}

// contentOf returns the bytes of a file, or the names in a directory.
func contentOf(path string) string {
	content, _ := os.ReadFile(path)
	entries, _ := os.ReadDir(path)
	for _, e := range entries {
		content = append(content, e.Name()+"\n"...)
	}
	return string(content)
}

func TestBuiltDirectoryIsDurable(t *testing.T) {
	t.Parallel()
	for _, soleCopy := range []bool{false, true} {
		config, recorder := member(t, 1), &syncRecorder{FS: vfs.OS()}
		config.FS = recorder
		_, err := build(t.Context(), config, Options{soleCopy: soleCopy, Drill: true}, applying(put("a")))
		check(t, err, filepath.WalkDir(config.Dir, func(path string, _ fs.DirEntry, err error) error {
			if synced, _ := recorder.synced.Load(path); synced != contentOf(path) {
				t.Errorf("sole copy %v: %s was not synced after its last change", soleCopy, path)
			}
			return err
		}))
	}
}

func TestFailedSyncFailsTheRestore(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{".blob", "identity", "snapshots"} {
		config := member(t, 1)
		config.FS = &syncRecorder{FS: vfs.OS(), failing: failing}
		_, err := run(t.Context(), config, Options{soleCopy: true}, applying(put("a")))
		if _, errStat := os.Stat(config.Dir); !errors.Is(err, syscall.EIO) || errStat == nil {
			t.Errorf("the sync of %s fails: the restore returns %v; the directory: %v", failing, err, errStat)
		}
	}
}
