package conformance

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/backup"
)

// TestRestoreEtcd kills an etcd under load, and restores three Balsa members from its data directory, using the flags
// with which they are then started. It compares the contents of each.
func TestRestoreEtcd(t *testing.T) {
	port := freePorts(t, 1)
	args := append(memberFlags("restored", port, "restored="+loopback(port+1)), "--unsafe-no-fsync",
		"--log-level=error", "--snapshot-count=300")
	c := connect(t, "restored", []string{address(port)}, start(t, "restored", etcdProgram(), args...))
	c.members[0].write(t, 1, 1500, c.processes[0].kill)
	dir := filepath.Join(workDir, "restored.data")
	want, _, err := backup.Read(dir, backup.Options{})
	if err != nil {
		t.Fatal(err)
	}

	const nodes = 3
	port = freePorts(t, 1, 2, 3, 4, 5)
	var initial, endpoints []string
	for i := range nodes {
		initial = append(initial, fmt.Sprintf("r%d=%s", i, loopback(port+2*i+1)))
		endpoints = append(endpoints, address(port+2*i))
	}
	var all []*process
	for i := range nodes {
		name := fmt.Sprintf("r%d", i)
		flags := memberFlags(name, port+2*i, strings.Join(initial, ","))
		mustRun(t, balsaProgram, append([]string{"snapshot", "restore", dir, "--bump-revision=0"}, flags...)...)
		p := start(t, name, balsaProgram, append([]string{"server"}, flags...)...)
		defer p.kill()
		all = append(all, p)
	}
	for _, m := range connect(t, "restored balsa", endpoints, all...).members {
		m.compare(t, want)
	}
}
