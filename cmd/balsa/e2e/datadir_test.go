package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// readFiles returns the contents of the files in a directory.
func readFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(name string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if e.Type() == os.ModeSymlink {
			files[name], err = os.Readlink(name)
			return err
		}
		b, err := os.ReadFile(name)
		files[name] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// TestDataDirWithoutKeysInSnapshots: every offline command accepts a data directory whose keys are only in the store,
// not in its snapshots.
func TestDataDirWithoutKeysInSnapshots(t *testing.T) {
	long.Test(t)
	n := newTestCluster(t)
	p := n.bootstrap()
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	conn := n.conns[0]
	if _, err := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 7, TTL: 600}); err != nil {
		t.Fatal(err)
	}
	p.at(t, "put", "leased", "value", "--lease", "7")
	want := map[string]string{"leased": "value"}
	for i := range 400 {
		key, value := fmt.Sprint("key", i%300), fmt.Sprint(i, strings.Repeat("x", 50_000))
		put := &pb.PutRequest{Key: []byte(key), Value: []byte(value)}
		if _, err := pb.NewKVClient(conn).Put(t.Context(), put); err != nil {
			t.Fatal(err)
		}
		want[key] = value
	}
	hash := hashKV(t, conn, 0)
	dir := p.Dir
	p.Kill()

	// startRestored starts a server on a data directory restored from this one.
	startRestored := func(isExact bool, more ...string) {
		t.Helper()
		made := n.make()
		made.Args = append(made.Args, "--initial-advertise-peer-urls", made.Peer)
		n.restore(made, dir, more...)
		n.start(made)
		made.awaitReady(t)
		conn := n.conns[len(n.conns)-1]
		expectKeys(t, conn, want)
		if h := hashKV(t, conn, 0); isExact && h.Hash != hash.Hash {
			t.Errorf("the new cluster has HashKV %d, the old one %d", h.Hash, hash.Hash)
		}
		if got := made.at(t, "lease", "timetolive", "7", "--keys"); !strings.Contains(got, "leased") {
			t.Errorf("the lease has the keys %s", got)
		}
	}
	read := func(when string) {
		t.Helper()
		files := readFiles(t, dir)
		if got := try(t, "", "folder", dir); got.code != cli.ExitOK ||
			!strings.Contains(got.out, "The keys are in "+filepath.Join(dir, "member/store")) {
			t.Fatalf("%s: balsa folder returns %+v", when, got)
		}
		if st := statusOf(t, dir); st.HashKV != hash.Hash || st.Leases != 1 || st.TotalKey != int64(len(want)) {
			t.Errorf("%s: the data directory has %+v, and the server had %+v", when, st, hash)
		}
		startRestored(true, "--bump-revision", "0")
		startRestored(false, "--keep-leases")
		if !maps.Equal(readFiles(t, dir), files) {
			t.Errorf("%s: the data directory has changed", when)
		}
		clitest.NoTemporaryFiles(t, temporary)
	}
	read("killed")
	p.restart(t, "--force-new-cluster")
	expectKeys(t, conn, want)
	hash = hashKV(t, conn, 0) // the force has compacted
	noError(t, p.Stop())
	read("stopped")

	if err := os.Rename(filepath.Join(dir, "member/store"), filepath.Join(n.servers.Dir, "away")); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "snapshot", "status", dir); got.code != cli.ExitFailure ||
		!strings.Contains(got.err, "put that directory back") {
		t.Errorf("without the keys: %+v", got)
	}
	if got := try(t, "", "folder", dir); !strings.Contains(got.out, "use another survivor") {
		t.Errorf("without the keys: %+v", got)
	}
}
