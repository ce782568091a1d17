package restore

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// TestSurvivorKeepsItsPeerKey: with another key, the survivor would not fence the old members.
func TestSurvivorKeepsItsPeerKey(t *testing.T) {
	s := Survivor{Dir: t.TempDir(), ID: 1, Cluster: 2, PreviousIDs: []uint64{3}}
	s.PeerKey, s.HasPeerKey = datadir.PeerKey{7}, true
	if err := s.CreateEmpty(); err != nil {
		t.Fatal(err)
	}
	if key, _, err := datadir.ReadPeerKey(vfs.OS(), s.Dir); key != s.PeerKey {
		t.Errorf("got %x, %v", key, err)
	}
}
