package memberdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/vfs"
)

// etcdutl ignores ETCD_DATA_DIR, and restores into its working directory. The server may run in another one, so it
// finds that restore by a note: a file with the restore's absolute path. The note is beside the data directory, because
// "mv default.etcd DIR" needs DIR to be missing or empty. It has no effect once the restore has moved, or has run.

func notePath(dataDir string) string {
	dir := absPath(dataDir)
	return filepath.Join(filepath.Dir(dir), "."+filepath.Base(dir)+".balsa-restore")
}

// NoteRestore records that the directory restored may have been meant as dataDir, unless that has data.
func NoteRestore(dataDir, restored string) error {
	if has, _ := hasMemberFiles(vfs.OS(), dataDir); has { // in doubt, the note is written
		return nil
	}
	return os.WriteFile(notePath(dataDir), []byte(absPath(restored)+"\n"), 0o644) // the server may be another user
}

// notedRestores returns the directory of NoteRestore, if there is one.
func notedRestores(dataDir string) ([]string, error) {
	// The working directory may be below one that this user cannot traverse.
	if _, err := os.Lstat(notePath(dataDir)); errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
		return nil, nil
	}
	text, err := bounded.ReadFile(notePath(dataDir), bounded.NoteBytesMax)
	if err != nil {
		return nil, err
	}
	return []string{strings.TrimSuffix(string(text), "\n")}, nil
}

// noteAbout names the note, if that is why a server looks into dir. It may have outlived its restore.
func noteAbout(dataDir, dir string) string {
	if noted, _ := notedRestores(dataDir); !slices.Contains(noted, dir) {
		return ""
	}
	return fmt.Sprintf(", according to %s, which you can delete if it is outdated", notePath(dataDir))
}
