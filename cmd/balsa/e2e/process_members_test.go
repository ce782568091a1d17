package e2e

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var membersSeed = flag.Uint64("members-seed", 1, "the seed of TestProcessMembers")

// TestProcessMembers: under write load, a cluster grows from one member to three and five, and shrinks to three, by the
// documented commands. At each step a member is killed and restarted. No acknowledged write is lost.
func TestProcessMembers(t *testing.T) {
	long.Test(t)
	inEverySecurity(t, testProcessMembers)
}

func testProcessMembers(t *testing.T) {
	random := rand.New(rand.NewPCG(*membersSeed, 0))
	n := newTestCluster(t)
	n.bootstrap()
	l := startLoad(n, 4)
	defer l.wait.Wait()
	defer l.stop()
	killOne := func() {
		t.Helper()
		p := n.processes[random.IntN(len(n.processes))]
		p.Kill()
		resumed := l.from(t)
		time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
		p.start(t)
		p.awaitReady(t)
		t.Logf("%s killed, of %d; writes resumed after %v", p.Name, len(n.processes), resumed())
	}
	killOne()

	n.start(n.make("--join", n.clientURLs()))
	killOne()
	n.awaitVoters(2)

	// This follows etcd's runbook.
	third := n.make()
	n.do("members", "add", third.Peer)
	third.Args = append(third.Args, "--initial-advertise-peer-urls", third.Peer, "--initial-cluster-state", "existing",
		"--initial-cluster", n.initialCluster())
	n.start(third)
	killOne()
	n.awaitVoters(3)

	for voters := 4; voters <= 5; voters++ {
		n.start(n.make("--join", n.clientURLs()))
		killOne()
		n.awaitVoters(voters)
	}
	to := n.processes[random.IntN(5)].Name
	n.do("move-leader", to)
	for voters := 4; voters >= 3; voters-- {
		p := n.processes[random.IntN(voters+1)]
		n.do("members", "remove", p.Name)
		n.drop(p)
		killOne()
		n.awaitVoters(voters)
	}
	l.awaitMore(t, 100)
	l.stop()
	l.wait.Wait()
	t.Logf("%d acknowledged; failed: %v", len(l.acked), l.failed)
	n.verify(t, l.acked)
}

// TestProcessJoin: a join can be interrupted and retried any number of times. A server whose data directory is lost or
// is another server's is rejected, and the advice in the error works.
func TestProcessJoin(t *testing.T) {
	long.Test(t)
	inEverySecurity(t, testProcessJoin)
}

func testProcessJoin(t *testing.T) {
	n := newTestCluster(t)
	first := n.bootstrap()
	second := n.make("--join", "http://"+first.Client)
	for delay := 0 * time.Millisecond; delay < 60*time.Millisecond; delay += 6 * time.Millisecond {
		second.start(t)
		time.Sleep(delay)
		second.Kill()
	}
	n.start(second)
	second.awaitReady(t)
	n.awaitVoters(2)

	// This member is added by hand first.
	third := n.make("--join", "http://"+second.Client)
	if out := n.do("members", "add", "--learner", third.Peer); !containsURL(t, out, "--join http://") ||
		!containsURL(t, out, third.Peer) {
		t.Errorf("wrong next steps: %s", out)
	}
	n.start(third)
	third.awaitReady(t)
	if out := n.do("status", "-w", "simple"); strings.Count(out, ", true, ") != 2 { // a leader and a learner
		t.Errorf("status: %s", out)
	}
	await(t, "the learner to be promoted", func() bool {
		return try(t, "", "members", "promote", third.Name, "--endpoints", n.endpoints()).code == cli.ExitOK
	})
	n.awaitVoters(3)

	// A change that would leave no reachable quorum is rejected. The error names the unreachable members.
	third.Kill()
	time.Sleep(2 * time.Second) // four election timeouts: by now the leader has noticed
	got := try(t, "", "members", "remove", "m1", "--endpoints", n.endpoints())
	if !strings.Contains(got.err, "without m2 (") || !strings.Contains(got.err, "--force") {
		t.Errorf("a member is removed, and one of two would be left: %+v", got)
	}

	n.loseDataDir(third)
	n.useForeignDataDir(n.processes[1])

	// This member is removed, and started again.
	n.do("members", "remove", "m2")
	n.drop(third)
	if code := third.end(t); code != cli.ExitRemoved ||
		!strings.Contains(third.Log.String(), "was removed from the cluster") {
		t.Errorf("after its removal, a restart exited with %d: %s", code, third.Log)
	}
}

// loseDataDir removes the data directory of a stopped server, starts it, and follows the advice in its error.
func (n *testCluster) loseDataDir(p *process) {
	t := n.t
	t.Helper()
	if err := os.RemoveAll(p.Dir); err != nil {
		t.Fatal(err)
	}
	if code := p.end(t); code != cli.ExitReplaced {
		t.Fatalf("without its data directory it exited with %d: %s", code, p.Log)
	}
	said := regexp.MustCompile(`(?m)^  balsa doctor --endpoints (\S*)`).FindStringSubmatch(p.Log.String())
	if said == nil {
		t.Fatalf("the error has no advice: %s", p.Log)
	}
	runPrinted(t, newDoctor(t, serverAt(said[1])).replacement())
	p.start(t)
	p.awaitReady(t)
	n.awaitVoters(3)
}

// useForeignDataDir starts a server with the data directory of another cluster, and then with its own again.
func (n *testCluster) useForeignDataDir(p *process) {
	t := n.t
	t.Helper()
	p.Kill()
	args := p.Args
	other := newTestCluster(t)
	alone := other.bootstrap()
	alone.Kill()
	p.SetFlag("--data-dir", alone.Dir)
	if code := p.end(t); code != cli.ExitInput || !strings.Contains(p.Log.String(), "belongs to cluster") {
		t.Errorf("with another cluster's data directory it exited with %d: %s", code, p.Log)
	}
	p.Args = args
	p.start(t)
	p.awaitReady(t)
}

// TestProcessAlone: the settings of a cluster's first member name no other member. If it loses its data directory, it
// does not bootstrap a second cluster.
func TestProcessAlone(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	n := newTestCluster(t)
	first := n.bootstrap()
	second := n.make("--join", first.Client)
	n.start(second)
	second.awaitReady(t)
	n.awaitVoters(2)
	first.Kill()
	if err := os.RemoveAll(first.Dir); err != nil {
		t.Fatal(err)
	}
	if code := first.end(t); code != cli.ExitReplaced || !strings.Contains(first.Log.String(), "balsa doctor ") {
		t.Errorf("without its data directory it exited with %d: %s", code, first.Log)
	}
	if _, err := os.Stat(first.Dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it created a data directory: %v", err)
	}
}

// TestProcessLost: an initial member, started with etcd's flags, loses its data directory. Then it tries to bootstrap a
// second cluster, and then it is removed. Each time the server exits and reports why.
func TestProcessLost(t *testing.T) {
	long.Test(t)
	inEverySecurity(t, testProcessLost)
}

func testProcessLost(t *testing.T) {
	c := startCluster(t, "--heartbeat-interval", "50", "--election-timeout", "500")
	ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
	defer cancel()
	if _, err := pb.NewKVClient(c.conns[0]).Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	first, last := c.processes[0], c.processes[2]
	last.Kill()
	dir := last.Dir
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	if code := last.end(t); code != cli.ExitReplaced || !strings.Contains(last.Log.String(), "balsa doctor ") {
		t.Errorf("without its data directory it exited with %d: %s", code, last.Log)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it created a data directory: %v", err)
	}
	beside := last.withFlags("--initial-cluster-token", "another")
	if code := beside.end(t); code != cli.ExitInput ||
		!strings.Contains(beside.Log.String(), "these settings bootstrap a different one") {
		t.Errorf("bootstrapping another cluster, it exited with %d: %s", code, beside.Log)
	}
	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
	last.start(t)
	last.awaitReady(t)
	for until := time.Now().Add(clitest.Timeout); ; time.Sleep(50 * time.Millisecond) {
		got := try(t, "", "members", "remove", "m2", "--endpoints", first.Client)
		if got.code == cli.ExitOK {
			break
		}
		if !strings.Contains(got.err, "which the leader cannot reach") || time.Now().After(until) {
			t.Fatalf("%+v", got)
		}
	}
	// The first time the server is notified of its removal. The second time it finds out by itself.
	for _, again := range []bool{false, true} {
		if again {
			last.start(t)
		}
		if code := last.ExitCode(); code != cli.ExitRemoved {
			t.Errorf("after its removal it exited with %d: %s", code, last.Log)
		}
	}
}
