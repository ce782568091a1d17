package directory

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// withGroups returns the directory of member 1. Each group has a letter for each member from 1 on: a voter, a learner,
// a replica, a replica that is being promoted, or one that is still a voter.
func withGroups(groups ...string) DataDir {
	f := DataDir{Identity: Identity{Member: 1}}
	for _, letters := range groups {
		var g GroupData
		for i, letter := range letters {
			m := map[rune]raft.Member{
				'v': {Suffrage: raft.Voter, Target: raft.Voter},
				'l': {Suffrage: raft.Learner, Target: raft.Learner},
				'r': {Suffrage: raft.Learner, Target: raft.Learner, Data: health.ReplicaLabel},
				'p': {Suffrage: raft.Learner, Target: raft.Voter, Data: health.ReplicaLabel},
				'd': {Suffrage: raft.Voter, Target: raft.Learner, Data: health.ReplicaLabel},
			}[letter]
			m.ID = raft.NodeID(i + 1)
			g.Configuration.Members = append(g.Configuration.Members, m)
		}
		f.Groups = append(f.Groups, g)
	}
	return f
}

// TestWhenAForceIsRepeated: a needless one would cut off the replicas, and an unsafe one would split the cluster.
func TestWhenAForceIsRepeated(t *testing.T) {
	const original, copied, unknown = datadir.IsOriginal, datadir.IsCopy, datadir.MayBeCopy
	for _, test := range []struct {
		groups              []string
		provenance          datadir.Provenance
		hasEveryWrite, want bool
	}{
		{[]string{"v"}, original, true, false},
		{[]string{"v"}, copied, false, false}, // a server starts a new history without a force
		{[]string{"v"}, unknown, false, false},
		{[]string{"vv"}, unknown, false, false},
		{[]string{"vl"}, original, true, true},
		{[]string{"vl"}, copied, false, false},
		{[]string{"vr"}, original, true, false},
		{[]string{"vr"}, copied, false, false},
		{[]string{"vrl"}, original, true, true},
		{[]string{"vp"}, original, true, true},
		{[]string{"vd"}, original, true, true},
		{[]string{"lv"}, original, false, false},
		{[]string{"v", "vv"}, original, true, true},
		{[]string{"v", "vv"}, copied, false, false},
		{[]string{"vv", "vvv"}, original, false, false},
	} {
		f := withGroups(test.groups...)
		for _, isIntact := range []bool{true, false} {
			s := standing{provenance: test.provenance, isIntact: isIntact}
			every, again := f.hasEveryWrite(s), f.mayForceAgain(s)
			if every != (test.hasEveryWrite && isIntact) || again != (test.want && isIntact) {
				t.Errorf("%+v, intact: %t: it has every write: %t, and is forced: %t", test, isIntact, every, again)
			}
		}
	}
}

// TestForceAfterADoubt: an earlier record that cannot be read, or that the check has just written, is one.
func TestForceAfterADoubt(t *testing.T) {
	for name, doubt := range map[string]func(dir string) error{
		"recorded": func(dir string) error { return datadir.Forced{From: 7}.Write(vfs.OS(), dir) },
		"corrupt": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "new-history"), []byte("x"), 0o600)
		},
	} {
		dir := survivor(t, 1, 2)
		done, err := ForceNewCluster(vfs.OS(), dir, 8, func(DataDir) error { return doubt(dir) })
		noError(t, err)
		if forced, err := readForced(vfs.OS(), dir); !done || !forced.MayLackWrites() {
			t.Errorf("%s: done: %t, with %+v, %v", name, done, forced, err)
		}
	}
}
