package embed

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/oldpeer"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/vfs"
)

// flatten gives a stopped member the directory of an earlier release.
func flatten(t *testing.T, dir string) {
	nested := datadir.Nested(dir)
	for _, name := range []string{"snap", "wal/placeholder.wal", "placeholder-stamp", "balsa-release"} {
		noError(t, os.RemoveAll(filepath.Join(nested, name)))
	}
	noError(t, datadir.MoveFiles(vfs.OS(), nested, dir, "*"))
	noError(t, os.Remove(nested))
}

func readTree(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	noError(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(name) // a directory has none
		all[name] = string(content)
		return err
	}))
	return all
}

func expectUnchanged(t *testing.T, c Config, want ...string) {
	t.Helper()
	before := readTree(t, c.Settings["data-dir"])
	s, err := Start(bounded(t), c)
	if err == nil {
		s.Close()
		t.Fatal("it has started")
	}
	for _, text := range want {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
	if !maps.Equal(before, readTree(t, c.Settings["data-dir"])) {
		t.Error("the data directory has changed")
	}
}

func expectMoved(t *testing.T, dir string) {
	t.Helper()
	if state, err := datadir.InspectWithEtcd(vfs.OS(), dir); state.Dir != datadir.Nested(dir) || !state.BlocksEtcd {
		t.Errorf("got %+v, %v", state, err)
	}
}

func TestFirstStartOfAFlatDirectory(t *testing.T) {
	t.Parallel()
	configs := three(t, "http", "unsafe-no-fsync=true")
	all := run(t, configs...)
	all[0].put("k")
	all[2].mustHave("k")
	noError(t, all[0].Close())
	noError(t, all[2].Close())
	c, dir := with(configs[0], "initial-cluster="), configs[0].Settings["data-dir"] // only the log has the addresses
	flatten(t, dir)
	third, err := datadir.InspectWithEtcd(vfs.OS(), configs[2].Settings["data-dir"])
	noError(t, err)
	config := transport.Config{
		ID: third.Member, ClusterID: third.ClusterID, Incarnation: third.Incarnation,
		Listen: strings.TrimPrefix(configs[2].Settings["listen-peer-urls"], "http://"),
	}
	old := oldpeer.Start(t, config)
	expectUnchanged(t, c, third.Member.Hex()+" at "+config.Listen, "through 0.8.1")

	old.Close()
	noError(t, start(t, c).Close())
	expectMoved(t, dir)
	old = oldpeer.Start(t, config)
	start(t, c).mustHave("k")
	if n := old.Packets.Load(); n > 0 {
		t.Errorf("the old peer has %d packets", n)
	}
}

// TestFlatDirectoryWithItsWALElsewhere: an operator has moved the segments, after or just before the last start.
func TestFlatDirectoryWithItsWALElsewhere(t *testing.T) {
	t.Parallel()
	for _, isLinked := range []bool{false, true} {
		wal := t.TempDir()
		c := single(t, "unsafe-no-fsync=true", "wal-dir="+wal)
		m, dir := run(t, c)[0], c.Settings["data-dir"]
		m.put("k")
		noError(t, m.Close())
		flatten(t, dir)
		noError(t, os.WriteFile(filepath.Join(wal, datadir.WALOwnerName), []byte(dir+"\n"), 0o600))
		if !isLinked {
			noError(t, os.Remove(filepath.Join(dir, datadir.WALDir)))
		}
		start(t, c).mustHave("k")
		expectMoved(t, dir)
	}
}

func TestHostsDirectoryStaysFlat(t *testing.T) {
	t.Parallel()
	c := single(t)
	h, err := balsa.OpenHost(t.Context(), balsa.Config{
		Dir: c.Settings["data-dir"], ID: 1, Members: []balsa.Member{{ID: 1, Address: loopback.Address(t)}},
		Logger: c.Logger,
	})
	noError(t, err)
	noError(t, h.Close())
	expectUnchanged(t, c, "host with many groups")
}
