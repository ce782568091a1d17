package instance

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// explainLostState points to a store that the server has not opened, if the node lacks its state. The usual
// advice, to replace the member, would discard the keys. A node that has peers runs anyway, and fetches their state.
func (r *run) explainLostState(n *node.Node[kv.Command, kv.Response], err error) error {
	lost := err
	if err == nil {
		lost = n.CheckCaughtUp()
	}
	if !errors.Is(lost, balsa.ErrStateLost) {
		return err
	}
	unused := r.unusedStore()
	if unused == "" {
		return err
	}
	cause := fmt.Errorf("server: this member has no keys, and has not opened the disk store in %s", unused)
	advice := remedy.Do(remedy.FixSettings, "If that is its store, rename it to %s",
		fspath.Join(r.MemberDir, datadir.StoreDir))
	if err == nil {
		r.Logger.Warn("fetching the keys from another member", "cause", cause.Error(), "advice", advice.String())
		return nil
	}
	return condition.New(condition.Invalid, cause, advice, err)
}

// unusedStore returns a store in the data directory that is not open, or "".
func (r *run) unusedStore() string {
	files, dir := r.files, r.filesDir
	for _, store := range datadir.FindStores(files, dir) {
		if !datadir.HasLockFile(files, store) {
			return store
		}
		if lock, err := datadir.Lock(files, store); err == nil {
			lock.Close()
			return store
		}
	}
	return ""
}
