package api_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
)

// snapshotVersion returns the format version of the newest snapshot in a data directory, or zero.
func snapshotVersion(dir string) (version byte) {
	names, _ := filepath.Glob(filepath.Join(dir, "snapshots", "snap-*[0-9a-f]"))
	for _, name := range names {
		if file, err := os.ReadFile(name); err == nil {
			version = file[8]
		}
	}
	return version
}

// TestCompressionIsTransparent: LoadDataDir, Open, Restore and the archive need no setting to read what a member with
// compression has written, and a snapshot without the setting allows a rollback.
func TestCompressionIsTransparent(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	plain := balsa.Config{Dir: t.TempDir(), ID: 1, Members: []balsa.Member{{ID: 1, Address: loopback.Address(t)}}}
	config, restored := plain, plain
	config.CompressSnapshots, config.SnapshotEntries, config.Archive = true, 1, &balsa.Archive{Store: newBucket()}
	n, err := balsa.Open(t.Context(), config, &counter{})
	check(n, err)
	defer n.Close()
	check(n.Propose(t.Context(), 7))
	eventually(t, "a compressed snapshot", func() bool { return snapshotVersion(config.Dir) == 3 })
	eventually(t, "the archive has the command", func() bool {
		var c counter
		_, err := balsa.ReplayArchive(t.Context(), config.Archive, newestMoment, &c, nil)
		return err == nil && c.sum == 7
	})
	var backup bytes.Buffer
	check(n.Backup(t.Context(), &backup, balsa.Linearizable))
	check(nil, n.Close())
	restored.Dir = t.TempDir()
	check(balsa.Restore(restored, &backup))
	for _, config := range []balsa.Config{plain, restored} {
		var c counter
		if check(balsa.LoadDataDir(config, &c)); c.sum != 7 {
			t.Errorf("loaded the sum %d from %s", c.sum, config.Dir)
		}
	}

	plain.SnapshotInterval = 1
	n, err = balsa.Open(t.Context(), plain, &counter{})
	check(n, err)
	defer n.Close()
	if r, err := n.Propose(t.Context(), 1); err != nil || r.Value != 8 {
		t.Errorf("after a restart: %+v, %v", r, err)
	}
	eventually(t, "an uncompressed snapshot", func() bool { return snapshotVersion(config.Dir) == 1 })
}
