package newhistory

import (
	"context"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// soleNode applies each proposal at once.
type soleNode struct {
	alone
	*kv.Store
}

func (n soleNode) Propose(_ context.Context, c kv.Command) (result node.Result[kv.Response], err error) {
	entry := balsa.NewEntry(0, 0, c, func(r kv.Response) { result.Value = r })
	err = n.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{entry}))
	return result, err
}

func TestStart(t *testing.T) {
	const old, cluster = 7, 8
	for name, test := range map[string]struct {
		isRestored         bool
		forced             datadir.Forced
		raises, endsLeases bool
	}{
		"an ordinary start":          {},
		"restored, with its leases":  {isRestored: true, raises: true},
		"forced":                     {forced: datadir.Forced{From: old}, raises: true, endsLeases: true},
		"forced, with every write":   {forced: datadir.Forced{From: old, HasEveryWrite: true}, raises: true},
		"a force without its new ID": {forced: datadir.Forced{From: cluster}},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			node, files := soleNode{Store: memdisk.NewStore()}, memfs.New()
			_, err := node.Propose(t.Context(), kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 60}})
			check(err)
			if test.isRestored {
				check(node.Store.RequireNewHistory(0, false))
			}
			check(files.MkdirAll("member"))
			check(test.forced.Write(files, "member"))
			found := Directory{Forced: test.forced}
			base := nodetest.Given{
				FS: files, Node: node, Store: node.Store, MemberDir: "member",
			}.Base()
			if got := New(base, found, nil).IsDue(); got != test.raises {
				t.Errorf("a new history is due: %v", got)
			}
			check(New(base, found, nil).Start(t.Context()))
			revision, _ := node.Revision()
			if revision > revclock.Margin != test.raises || node.Store.IsEnding(1) != test.endsLeases {
				t.Errorf("revision %d; the lease has ended: %v", revision, node.Store.IsEnding(1))
			}
			if left, err := datadir.Inspect(files, "member"); err != nil || left.Force != (datadir.Forced{}) {
				t.Errorf("the directory still has %+v, %v", left.Force, err)
			}
			if New(base, found, nil).IsDue() { // a power failure may bring the record back
				t.Error("another history is due")
			}
		})
	}
}
