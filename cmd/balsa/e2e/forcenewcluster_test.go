package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/data"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// three starts a cluster of three, bootstrapped with --initial-cluster.
func (n *testCluster) three() []*process {
	n.t.Helper()
	all := []*process{n.make(), n.make(), n.make()}
	for _, p := range all {
		p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer, "--initial-cluster", n.initialCluster())
		n.start(p)
	}
	n.awaitReady(n.t)
	return all
}

// at runs a command at one server. The command must succeed.
func (p *process) at(t *testing.T, args ...string) string {
	t.Helper()
	got := try(t, "", append(args, "--endpoints", p.Client)...)
	if got.code != cli.ExitOK {
		t.Fatalf("%v at %s: %d %s\n%s", args, p.Name, got.code, got.err, p.Log)
	}
	return got.out
}

func (p *process) restart(t *testing.T, more ...string) {
	t.Helper()
	p.Kill()
	args := p.Args
	p.Args = append(args[:len(args):len(args)], more...)
	p.start(t)
	p.Args = args
	p.awaitReady(t)
}

// TestProcessForceNewCluster does what an operator does when two of three servers have lost their disks. Later it
// turns out that one of them has not.
func TestProcessForceNewCluster(t *testing.T) {
	long.Test(t)
	inEverySecurity(t, testProcessForceNewCluster)
}

func testProcessForceNewCluster(t *testing.T) {
	n := newTestCluster(t)
	all := n.three()
	survivor, away, lost := all[0], all[1], all[2]
	for i := range 20 {
		survivor.at(t, "put", fmt.Sprint("key", i), "of before")
	}
	away.Kill()
	lost.Kill()
	if err := os.RemoveAll(lost.Dir); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "folder", survivor.Dir); got.code != cli.ExitInput ||
		!strings.Contains(got.err, "is in use: stop its server first") {
		t.Errorf("the data directory of a running server: %+v", got)
	}
	survivor.Kill()
	if got := try(t, "", "folder", survivor.Dir); got.code != cli.ExitOK ||
		!strings.Contains(got.out, "The other members are") {
		t.Errorf("the survivor's data directory: %+v", got)
	}
	var before, after data.DataDirJSON
	read := func(to *data.DataDirJSON) {
		t.Helper()
		got := try(t, "", "folder", survivor.Dir, "-w", "json")
		if err := json.Unmarshal([]byte(got.out), to); err != nil {
			t.Fatalf("%v: %+v", err, got)
		}
	}
	read(&before)

	survivor.restart(t, "--force-new-cluster")
	if got := strings.Count(survivor.at(t, "get", "key", "--prefix"), "of before"); got != 20 {
		t.Errorf("%d of 20 keys exist", got)
	}
	survivor.at(t, "put", "key", "of after")
	for range 2 {
		n.start(n.make("--join", "http://"+survivor.Client))
	}
	n.processes, n.conns = append(n.processes[:1:1], n.processes[3:]...), append(n.conns[:1:1],
		n.conns[3:]...)
	n.awaitVoters(3)

	away.start(t) // with its data; it waits for the old cluster
	survivor.restart(t, "--force-new-cluster")
	survivor.AwaitLog(t, "ignored the request to force")
	survivor.restart(t)
	n.awaitVoters(3)
	if got := survivor.at(t, "get", "key", "-w", "simple"); got != "key\nof after\n" {
		t.Errorf("the new cluster has %q", got)
	}
	await(t, "the old member to be notified", func() bool {
		return strings.Contains(away.Log.String(), "was forced into a new cluster")
	})

	survivor.Kill()
	read(&after)
	if after.Cluster == before.Cluster || len(after.FormerClusters) != 1 || after.FormerClusters[0] != before.Cluster ||
		len(after.Members) != 3 {
		t.Errorf("the data directory was %+v and is %+v", before, after)
	}
	survivor.start(t)
}

// TestForceNewClusterWithoutData: with a mistyped data directory, the server does not bootstrap a new cluster there.
func TestForceNewClusterWithoutData(t *testing.T) {
	dir := t.TempDir()
	got := try(t, "", "server", "--data-dir", dir, "--force-new-cluster", "--listen-client-urls", "http://127.0.0.1:1",
		"--log-outputs", "stderr")
	if got.code != cli.ExitInput || !strings.Contains(got.err, "there is none in "+dir) {
		t.Errorf("got %+v", got)
	}
	if got := try(t, "", "folder", dir); got.code != cli.ExitInput ||
		!strings.Contains(got.err, "is not the data directory of a server") {
		t.Errorf("got %+v", got)
	}
}
