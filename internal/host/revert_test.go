package host

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestLostWriteIsNeverReplaced: a directory with a lost write is not replaced, even if it is also reverted. Only
// removing the group clears that.
func TestLostWriteIsNeverReplaced(t *testing.T) {
	config := Config{FS: memfs.New(), Dir: "data", ID: 1, ClusterID: 1, Rand: rand.New(rand.NewPCG(1, 2))}
	h, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	h.reverts.MarkLostWrite(datadir.LostWrite{Group: 7})
	h.reverts.MarkLostWrite(datadir.LostWrite{Group: 8})
	if err := errors.Join(h.Remove(7), h.reverts.CheckLostWrite(7)); err != nil {
		t.Error(err)
	}
	running := h.reverts.Verify(2, stamp.Stamp{Position: 100})
	h.Close()
	_, reopened := Open(config)
	datadir.SetMarker(config.FS, "data/"+datadir.Replacement.Clearing, true)
	_, interrupted := Open(config)
	for _, err := range []error{running, reopened, interrupted} {
		if !errors.Is(err, ErrLostWrite) || errors.Is(err, ErrDataDirLost) {
			t.Errorf("got %v", err)
		}
	}
}
