package restore

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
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

// TestLargeSurvivorOpens: a state so large that a restore would keep it only in the store.
func TestLargeSurvivorOpens(t *testing.T) {
	s := Survivor{Dir: t.TempDir(), ID: 1, Cluster: 2, PreviousIDs: []uint64{3}}
	self := raft.Member{ID: 1, Address: "a:1", Suffrage: raft.Voter, Target: raft.Voter}
	members := raft.Configuration{Members: []raft.Member{self}}
	check(t, s.create(t.Context(), members, Options{soleCopy: true}, applying(put("v"))))
	if dir, err := node.InspectDataDir(node.Config{Dir: s.Dir}); err != nil || dir.Cluster != s.Cluster {
		t.Errorf("got %+v, %v", dir, err)
	}
}
