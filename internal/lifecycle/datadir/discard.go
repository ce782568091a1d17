package datadir

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// Discard deletes the Bulky entries of the member with the identity id, for a disk that has no space to keep them as
// Replace does. The caller must know that other members have all of that data. Afterwards, and after a crash, the
// directory is Discarding or unchanged.
func Discard(fsys vfs.FS, dir string, id Identity) error {
	lock, err := Lock(fsys, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	state, err := Inspect(fsys, dir)
	if err != nil {
		return err
	}
	if state.Kind != Usable || state.Identity != id {
		return fmt.Errorf("balsa: %s has changed, and was not discarded", dir)
	}
	// The marker comes first, or a member could start on the remaining files.
	//mutant:later data-deleted-before-its-marker
	if err := SetMarker(fsys, fspath.Join(dir, Replacement.Clearing), true); err != nil {
		return err
	}
	for _, name := range Bulky() {
		if err := removeOwn(fsys, fspath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}
