package conformance

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

// TestRestoreEtcd kills an etcd under load, and restores three Balsa members from its data directory, using the flags
// with which they are then started. It compares the contents of each.
func TestRestoreEtcd(t *testing.T) {
	c := startSingle(t, "restored", etcdServer("--snapshot-count=300")...)
	c.members[0].write(t, 1, 1500, c.processes[0].Kill)
	dir := c.processes[0].Dir
	want, _, err := backup.Read(dir, backup.Options{})
	if err != nil {
		t.Fatal(err)
	}

	servers := proctest.NewCluster(t, t.TempDir(), balsaProgram, "server")
	for _, p := range servers.AddInitial(t, "r0", "r1", "r2") {
		mustRun(t, balsaProgram, append([]string{"snapshot", "restore", dir, "--bump-revision=0"}, p.Args[1:]...)...)
		p.Start(t)
	}
	for _, m := range connect(t, "restored balsa", servers.Endpoints(), servers.Members...).members {
		m.compare(t, want)
	}
}
