package restore

import (
	"context"
	"io"
	"os"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/vfs"
)

// ForMemory converts a data directory that was restored without Options.Memory, and has not been started yet. It leaves
// any other directory alone.
func ForMemory(ctx context.Context, fsys vfs.FS, dir string) error {
	w := &workspace{ctx: ctx, dir: dir, inPlace: true}
	if _, err := os.Stat(w.path(storeDir)); err != nil {
		return nil
	}
	if f, err := node.InspectDataDir(node.Config{FS: fsys, Dir: dir}); err != nil || !f.StateElsewhere {
		return nil // the start repairs or reports an error
	}
	filled, err := host.FillSnapshot(fsys, dir, func(to io.Writer) error {
		store, err := w.open()
		if err != nil {
			return err
		}
		defer store.Close()
		if i, _, _ := store.Applied(); i != 1 {
			return balsa.ErrStateLost
		}
		r := w.snapshot(store.Store, nil)
		defer r.Close()
		_, err = io.Copy(to, r)
		return err
	})
	if !filled {
		return err
	}
	return w.clear()
}
