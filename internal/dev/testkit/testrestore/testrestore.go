// Package testrestore creates a server's data directory from a store, in the plainest way. It shares no code with
// package restore, whose tests take it as their oracle.
package testrestore

import (
	"io"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Options are those of restore.Continuation. The leases end, unless it is an exact copy.
type Options struct {
	Raise       int64
	IsExactCopy bool
}

// Restore creates the data directory config.Dir, with a full snapshot of the store. It changes the store.
func Restore(config node.Config, store *kv.Store, o Options) error {
	if !o.IsExactCopy {
		if err := store.RequireNewHistory(o.Raise, true); err != nil {
			return err
		}
	}
	store.Detach()
	write, err := store.Snapshot()
	if err != nil {
		return err
	}
	return node.InitDataDir(config, node.InitialState{Write: write, Check: func(r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	}})
}
