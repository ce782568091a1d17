package offline

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// MarkMoved makes a proven copy the original. It changes no other directory.
func (d *Dir) MarkMoved() (wasCopy bool, _ error) {
	if datadir.ProvenanceOf(readOnly, d.path) != datadir.IsCopy {
		return false, nil
	}
	err := datadir.MarkOriginal(vfs.OS(), d.path)
	if err != nil {
		return true, fmt.Errorf("cannot mark %s: run this as the server's user, on a writable volume: %w", d.path, err)
	}
	return true, nil
}
