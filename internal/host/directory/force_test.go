package directory

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// survivor returns the directory in which member 1 of a cluster with these voters has run.
func survivor(t *testing.T, voters ...raft.NodeID) string {
	if runtime.GOOS != "linux" && runtime.GOOS != "darwin" {
		t.Skip("no directory is known to be the original")
	}
	dir := filepath.Join(t.TempDir(), "data")
	_, err := Bootstrap(vfs.OS(), dir, BootstrapData{
		Group: 1, ID: 1, ClusterID: 7, Members: raft.NewConfiguration(voters...), Rand: rand.New(rand.NewPCG(1, 1)),
		State: func(io.Writer) error { return nil },
	})
	noError(t, err)
	_, err = datadir.NextEpoch(vfs.OS(), dir, 1)
	noError(t, errors.Join(err, datadir.MarkOriginal(vfs.OS(), dir)))
	return dir
}

func copyOf(t *testing.T, dir string) string {
	copied := filepath.Join(t.TempDir(), "copy")
	noError(t, os.CopyFS(copied, os.DirFS(dir)))
	return copied
}

func fenced(t *testing.T, dir string) string {
	m, err := datadir.ReadManifest(vfs.OS(), dir)
	noError(t, errors.Join(err, datadir.Fence(vfs.OS(), dir, m.ClusterID, 99)))
	return dir
}

func readForced(fsys vfs.FS, dir string) (datadir.Forced, error) {
	s, err := datadir.Inspect(fsys, dir)
	return s.Force, errors.Join(err, s.RecordErr)
}

// forceInto reports whether it has forced the directory, and what that has recorded.
func forceInto(t *testing.T, dir string, cluster uint64, check error) (bool, datadir.Forced) {
	t.Helper()
	done, err := ForceNewCluster(vfs.OS(), dir, cluster, func(DataDir) error { return check })
	noError(t, err)
	forced, err := readForced(vfs.OS(), dir)
	noError(t, err)
	return done, forced
}

// TestForceKnowsWhatIsLost: only the original directory of a member that is in every quorum has every write.
func TestForceKnowsWhatIsLost(t *testing.T) {
	for name, test := range map[string]struct {
		dir  string
		want bool
	}{
		"sole":         {survivor(t, 1), true},
		"one of two":   {survivor(t, 1, 2), true},
		"one of three": {survivor(t, 1, 2, 3), false},
		"fenced":       {fenced(t, survivor(t, 1, 2)), false},
		"a copy":       {copyOf(t, survivor(t, 1, 2)), false},
	} {
		old, err := datadir.ReadManifest(vfs.OS(), test.dir)
		noError(t, err)
		// The second force comes before the history has started, and finds a sole member.
		for _, cluster := range []uint64{8, 9} {
			done, forced := forceInto(t, test.dir, cluster, nil)
			if !done || forced != (datadir.Forced{From: old.ClusterID, HasEveryWrite: test.want}) {
				t.Errorf("%s, into cluster %d: done: %v, with %+v", name, cluster, done, forced)
			}
			noError(t, ForgetNewCluster(vfs.OS(), test.dir))
		}
	}
}

// TestRepeatedForce: a flag that was left in place acts only where the others cannot go on alone, and are gone.
func TestRepeatedForce(t *testing.T) {
	for name, test := range map[string]struct {
		dir   string
		check error
		want  bool
	}{
		"sole":               {survivor(t, 1), nil, false},
		"a copy of a sole":   {copyOf(t, survivor(t, 1)), nil, false},
		"one of two":         {survivor(t, 1, 2), nil, true},
		"the other responds": {survivor(t, 1, 2), errors.New("it is running"), false},
		"one of three":       {survivor(t, 1, 2, 3), nil, false},
		"a copy, of two":     {copyOf(t, survivor(t, 1, 2)), nil, false},
		"fenced, of two":     {fenced(t, survivor(t, 1, 2)), nil, false},
		"a copy, of three":   {copyOf(t, survivor(t, 1, 2, 3)), nil, false},
	} {
		m, err := datadir.ReadManifest(vfs.OS(), test.dir)
		m.Forced = true
		noError(t, errors.Join(err, m.Write(vfs.OS(), test.dir)))
		if done, forced := forceInto(t, test.dir, 9, test.check); done != test.want || forced.Into(9) != test.want {
			t.Errorf("%s: done: %v, with %+v", name, done, forced)
		}
	}
}

func TestIsInEveryQuorum(t *testing.T) {
	const v, l, no = raft.Voter, raft.Learner, raft.NonMember
	for name, test := range map[string]struct {
		old, now []raft.Suffrage // of the members 1, 2 and so on
		want     bool
	}{
		"two voters and a learner": {nil, []raft.Suffrage{v, v, l}, true},
		"a learner":                {nil, []raft.Suffrage{l, v}, false},
		"removed":                  {nil, []raft.Suffrage{no, v}, false},
		"from one to two":          {[]raft.Suffrage{v, l}, []raft.Suffrage{v, v}, true},
		"promoted":                 {[]raft.Suffrage{l, v}, []raft.Suffrage{v, v}, false},
		"two remove a learner":     {[]raft.Suffrage{v, v, l}, []raft.Suffrage{v, v, no}, true},
		"from three to two":        {[]raft.Suffrage{v, v, v}, []raft.Suffrage{v, v, no}, false},
		"from two to three":        {[]raft.Suffrage{v, v, l}, []raft.Suffrage{v, v, v}, false},
	} {
		var g GroupData
		for i, suffrage := range test.now {
			m := raft.Member{ID: raft.NodeID(i + 1), Suffrage: suffrage}
			if test.old != nil {
				m.Old = test.old[i]
			}
			g.Configuration.Members = append(g.Configuration.Members, m)
		}
		f := DataDir{Identity: Identity{Member: 1}, Groups: []GroupData{g}}
		if got := f.isInEveryQuorum(); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// TestForceKeepsAnUnarchivedRestore: with that origin, the forced cluster takes over the archive as the restore would.
func TestForceKeepsAnUnarchivedRestore(t *testing.T) {
	restore := datadir.Origin{Kind: datadir.FromBackup, Revision: 5}
	for backupsBefore, want := range map[uint64]datadir.Origin{0: restore, 8: {}, 9: {}} {
		dir := survivor(t, 1, 2, 3)
		m, err := datadir.ReadManifest(vfs.OS(), dir)
		noError(t, errors.Join(err, restore.Write(vfs.OS(), dir, m.ClusterID)))
		for cluster := uint64(8); cluster <= 9; cluster++ {
			if cluster == backupsBefore {
				backUp := func(f *datadir.Facts) { f.BackedUp = map[raft.GroupID]uint64{0: 1} }
				noError(t, datadir.UpdateFacts(vfs.OS(), dir, backUp))
			}
			noError(t, ForgetNewCluster(vfs.OS(), dir))
			forceInto(t, dir, cluster, nil)
		}
		if facts, err := datadir.ReadFacts(vfs.OS(), dir); err != nil || facts.Restore != want {
			t.Errorf("with a backup before cluster %d: %+v, %v", backupsBefore, facts, err)
		}
	}
}
