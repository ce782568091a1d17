package snapshot

import (
	"context"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// WithStore calls use with the store that load returns, and then removes its temporary files. If ctx is done first, it
// does not wait for load.
func WithStore(ctx context.Context, load func(backup.OpenDisk) (*kv.Store, error), use func(*kv.Store) error) error {
	temp := &tempDir{}
	return withTempDir(context.WithoutCancel(ctx), temp, func() error {
		var store *kv.Store
		loaded := make(chan error, 1)
		go func() {
			var err error
			store, err = load(temp.openDisk)
			loaded <- err
		}()
		select {
		case <-ctx.Done():
			return cli.ErrInterrupted
		case err := <-loaded:
			if err != nil {
				return err
			}
		}
		defer closeStore(store)
		return use(store)
	})
}
