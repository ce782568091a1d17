package directory

import (
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func restoreInto(disk *memfs.FS) error {
	_, err := Bootstrap(disk, "data", BootstrapData{
		Group: 1, ID: 1, ClusterID: 7, Members: raft.NewConfiguration(1, 2, 3), Rand: rand.New(rand.NewPCG(1, 1)),
		State: func(io.Writer) error { return nil },
	})
	return err
}

func force(disk *memfs.FS) error {
	_, err := ForceNewCluster(disk, "data", 9, func(DataDir) error { return nil })
	return err
}

// TestForeignDirectoryIsNotLocked: the lock would leave a file in it.
func TestForeignDirectoryIsNotLocked(t *testing.T) {
	read := func(disk *memfs.FS) error { return WithDir(disk, "data", nil) }
	for name, do := range map[string]func(*memfs.FS) error{"restore": restoreInto, "force": force, "read": read} {
		disk := memfs.New()
		noError(t, disk.MkdirAll("data"))
		noError(t, datadir.WriteFile(disk, "data/notes", strings.NewReader("text")))
		disk.SetHook(func(op memfs.Op, _ string) error {
			if op == memfs.OpLock {
				t.Errorf("%s locks the directory", name)
			}
			return nil
		})
		if do(disk) == nil {
			t.Errorf("%s accepts the directory", name)
		}
	}
}

// TestPowerFailureDuringRestore: the directory is complete, or the restore can be repeated.
func TestPowerFailureDuringRestore(t *testing.T) {
	for _, disk := range crashes.During(memfs.New(), func(disk *memfs.FS) { noError(t, restoreInto(disk)) }) {
		if m, err := datadir.ReadManifest(disk, "data"); err != nil || m.Restoring {
			noError(t, restoreInto(disk))
		}
		f, err := ReadDataDir(disk, "data", nil)
		noError(t, err)
		initial, err := datadir.InitialMembers(disk, "data", raft.Configuration{})
		if err != nil || len(f.Groups) != 1 || len(initial.Members) != 3 {
			t.Fatalf("%d groups, and the initial members %v (%v)", len(f.Groups), initial, err)
		}
	}
}

// TestPowerFailureDuringForce: the new ID, its origin, the request for a new history and the entry that removes the
// other members go together.
func TestPowerFailureDuringForce(t *testing.T) {
	restored := memfs.New()
	noError(t, restoreInto(restored))
	do := func(disk *memfs.FS) { noError(t, force(disk)) }
	for i, disk := range crashes.During(restored, do) {
		m, err := datadir.ReadManifest(disk, "data")
		noError(t, err)
		noError(t, FinishNewCluster(disk, "data", &m))
		f, err := ReadDataDir(disk, "data", nil)
		noError(t, err)
		isNew, members := m.ClusterID == 9, f.Groups[0].Configuration.Members
		origin := datadir.ReadOrigin(disk, "data", m.ClusterID)
		if isNew != (len(members) == 1) || isNew != (origin.Kind == datadir.Recovered) {
			t.Fatalf("crash %d: cluster %x has the members %v and the origin %+v", i, m.ClusterID, members, origin)
		}
		if forced, err := readForced(disk, "data"); err != nil || forced.Into(m.ClusterID) != isNew {
			t.Fatalf("crash %d: cluster %x has %+v, %v", i, m.ClusterID, forced, err)
		}
	}
}
