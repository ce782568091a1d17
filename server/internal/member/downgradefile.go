package member

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/balsa-raft/balsa/vfs"
)

// DowngradeFile is in the data directory while a downgrade is enabled. 0.1.0 and 0.2.0 ignore it.
//
// It holds the cluster's ID, so that it does not outlast --force-new-cluster. With any other content it applies to
// whatever cluster the directory has: an operator may create it empty, and a crash may leave it incomplete.
//
// A member in memory has an empty dir, and no such file. It must not use one in the working directory.
const DowngradeFile = "downgrade"

var downgradeFileText = regexp.MustCompile(`^[0-9a-f]{16}\n$`)

func clusterLine(cluster uint64) string { return fmt.Sprintf("%016x\n", cluster) }

// HasDowngradeFile reports whether the directory has the file for this cluster. A file that cannot be read counts,
// because a raised level cannot be taken back.
func HasDowngradeFile(dir string, cluster uint64) bool {
	if dir == "" {
		return false
	}
	text, err := os.ReadFile(filepath.Join(dir, DowngradeFile))
	return !errors.Is(err, fs.ErrNotExist) && (!downgradeFileText.Match(text) || string(text) == clusterLine(cluster))
}

func writeDowngradeFile(dir string, cluster uint64) error {
	if dir == "" {
		return nil
	}
	f, err := os.OpenFile(filepath.Join(dir, DowngradeFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(clusterLine(cluster))
	return errors.Join(err, f.Sync(), f.Close(), vfs.OS().SyncDir(dir))
}

func RemoveDowngradeFile(dir string) error {
	if dir == "" {
		return nil
	}
	switch err := os.Remove(filepath.Join(dir, DowngradeFile)); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return vfs.OS().SyncDir(dir)
}
