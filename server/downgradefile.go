package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/balsa-raft/balsa/vfs"
)

// downgradeFile is in the data directory while a downgrade is enabled. 0.1.0 and 0.2.0 ignore it.
//
// It holds the cluster's ID, so that it does not outlast --force-new-cluster. With any other content it applies to
// whatever cluster the directory has: an operator may create it empty, and a crash may leave it incomplete.
const downgradeFile = "downgrade"

var downgradeFileText = regexp.MustCompile(`^[0-9a-f]{16}\n$`)

func clusterLine(cluster uint64) string { return fmt.Sprintf("%016x\n", cluster) }

// hasDowngradeFile reports whether the directory has the file for this cluster. A file that cannot be read counts,
// because a raised level cannot be taken back.
func hasDowngradeFile(dir string, cluster uint64) bool {
	text, err := os.ReadFile(filepath.Join(dir, downgradeFile))
	return !errors.Is(err, fs.ErrNotExist) && (!downgradeFileText.Match(text) || string(text) == clusterLine(cluster))
}

func writeDowngradeFile(dir string, cluster uint64) error {
	f, err := os.OpenFile(filepath.Join(dir, downgradeFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(clusterLine(cluster))
	return errors.Join(err, f.Sync(), f.Close(), vfs.OS().SyncDir(dir))
}

func removeDowngradeFile(dir string) error {
	switch err := os.Remove(filepath.Join(dir, downgradeFile)); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return vfs.OS().SyncDir(dir)
}
