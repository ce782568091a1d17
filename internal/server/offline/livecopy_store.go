package offline

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/store/disk"
)

// cp lists a directory before it copies the files. So the MANIFEST of a copied store may list tables that were created
// in between, and that the copy lacks. Without its last records it describes an earlier state of the store, as after a
// crash, whose tables the copy may have.

// rewindChunksMax is how many chunks are cut from a MANIFEST. After that the store counts as unreadable.
const rewindChunksMax = 256

// fromCopiedStore opens the newest state of the store that has all its files, or returns nil.
func (d *Dir) fromCopiedStore() (_ *Salvaged, isRewound bool, _ error) {
	linked := d.diskOptions().Dir
	manifest, err := d.linkStore(linked)
	if errors.Is(err, bounded.ErrTooLarge) { // like any other corrupt MANIFEST
		return nil, false, nil
	}
	if err != nil || manifest == "" {
		return nil, false, err
	}
	content, err := bounded.ReadFile(manifest, bounded.ManifestBytesMax)
	if err != nil {
		return nil, false, err
	}
	ends := disk.ManifestCuts(content)
	for _, end := range slices.Backward(ends[max(0, len(ends)-rewindChunksMax):]) {
		if err := os.Truncate(manifest, int64(end)); err != nil {
			return nil, false, err
		}
		s, err := d.baseOf(storeOn(disk.OpenCopy(d.diskOptions(), linked)))
		if !errors.Is(err, errUnusable) {
			return s, end < len(content), err
		}
		// The earlier states of a store that a restore has just built have the indexes of another cluster's log.
		if !datadir.HasRun(readOnly, d.path) {
			break
		}
	}
	return nil, false, nil
}

// linkStore recreates the store in the directory to, without its lock. It copies each MANIFEST, and returns the last.
func (d *Dir) linkStore(to string) (manifest string, _ error) {
	for _, from := range d.glob(datadir.StoreDir+"/current*", datadir.Stores+"/*") {
		name := filepath.Join(to, strings.TrimPrefix(from, d.join(datadir.StoreDir)))
		err := os.MkdirAll(filepath.Dir(name), 0o700)
		if err != nil {
			return "", err
		}
		if disk.IsManifest(name) {
			manifest = name
			err = copyFile(from, name)
		} else {
			err = linkFile(from, name)
		}
		if err != nil {
			return "", err
		}
	}
	return manifest, nil
}

func copyFile(from, to string) error {
	content, err := bounded.ReadFile(from, bounded.ManifestBytesMax)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, 0o600)
}

// linkFile prefers a hard link, which keeps a table that a running member deletes.
func linkFile(from, to string) error {
	if os.Link(from, to) == nil {
		return nil
	}
	from, err := filepath.Abs(from)
	if err != nil {
		return err
	}
	return os.Symlink(from, to)
}
