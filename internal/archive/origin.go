package archive

import (
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// OriginName is the file in a restored data directory that names the history from which it was restored. It is only a
// hint: without it, the next restore may ask which history to take.
const OriginName = datadir.ArchiveOriginName

// WriteOrigin records that the cluster of a data directory was restored from a history.
func WriteOrigin(fsys vfs.FS, dir string, cluster uint64, history string) error {
	if fsys == nil {
		fsys = vfs.OS()
	}
	fsys.Remove(path.Join(dir, OriginName)) // if that fails and the file exists, so does Create
	f, err := fsys.Create(path.Join(dir, OriginName))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(fmt.Appendf(nil, "%016x %s\n", cluster, history), 0)
	return errors.Join(err, f.Sync(), f.Close(), fsys.SyncDir(dir))
}

// ReadOrigin returns what WriteOrigin has recorded for a cluster, or nothing.
func ReadOrigin(fsys vfs.FS, dir string, cluster uint64) (history string) {
	f, err := fsys.Open(path.Join(dir, OriginName))
	if err != nil {
		return ""
	}
	defer f.Close()
	var of uint64
	if _, err := fmt.Fscanf(io.NewSectionReader(f, 0, 64), "%x %s\n", &of, &history); err != nil || of != cluster {
		return ""
	}
	return history
}
