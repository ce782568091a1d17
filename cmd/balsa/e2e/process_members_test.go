package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/dev"
	"github.com/balsa-raft/balsa/internal/testkit/long"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var membersSeed = flag.Uint64("members-seed", 1, "the seed of TestProcessMembers")

// testCluster creates the servers of one cluster.
type testCluster struct {
	t    *testing.T
	c    *processCluster
	dir  string
	port int
	made int
}

func newTestCluster(t *testing.T, servers int) *testCluster {
	n := &testCluster{t: t, c: &processCluster{}, dir: t.TempDir(), port: freePorts(t, servers)}
	t.Cleanup(n.c.close)
	return n
}

// make creates a server without starting it.
func (n *testCluster) make(more ...string) *process {
	n.t.Helper()
	i := n.made
	n.made++
	p := &process{
		name: fmt.Sprintf("m%d", i), binary: binary(n.t), log: &proctest.Buffer{},
		client: fmt.Sprintf("127.0.0.1:%d", n.port+dev.PortStep*i),
		peer:   fmt.Sprintf("http://127.0.0.1:%d", n.port+dev.PortStep*i+1),
	}
	p.args = append([]string{"server", "--name", p.name, "--data-dir", n.dataDir(p), "--listen-client-urls",
		"http://" + p.client,
		"--listen-peer-urls", p.peer, "--heartbeat-interval", "50", "--election-timeout", "500"}, more...)
	return p
}

func (n *testCluster) dataDir(p *process) string { return filepath.Join(n.dir, p.name) }

// bootstrap starts the first member.
func (n *testCluster) bootstrap() *process {
	n.t.Helper()
	p := n.make()
	p.args = append(p.args, "--initial-advertise-peer-urls", p.peer)
	n.start(p)
	p.awaitReady(n.t)
	return p
}

func (n *testCluster) start(p *process) {
	n.t.Helper()
	p.start(n.t)
	n.c.connect(n.t, p)
}

func (n *testCluster) endpoints() string {
	var all []string
	for _, p := range n.c.processes {
		all = append(all, p.client)
	}
	return strings.Join(all, ",")
}

// do runs a command and returns its output. It retries, because on a stalled host members lose contact and leadership
// transfers fail.
func (n *testCluster) do(args ...string) string {
	n.t.Helper()
	for until := time.Now().Add(clitest.Timeout); ; time.Sleep(50 * time.Millisecond) {
		got := try(n.t, "", append(args, "--endpoints", n.endpoints())...)
		if got.code == cli.ExitOK {
			return got.out
		}
		again := args[0] == "move-leader" || strings.Contains(got.err, "which the leader cannot reach")
		if !again || time.Now().After(until) {
			n.t.Fatalf("%v: %d %s", args, got.code, got.err)
		}
	}
}

// awaitVoters waits until the cluster has exactly that many members, all started and voting.
func (n *testCluster) awaitVoters(voters int) {
	n.t.Helper()
	last := ""
	defer func() {
		if n.t.Failed() {
			n.t.Log(last)
		}
	}()
	await(n.t, fmt.Sprintf("%d voters", voters), func() bool {
		got := try(n.t, "", "members", "-w", "simple", "--endpoints", n.endpoints())
		last = got.out + got.err
		return got.code == cli.ExitOK && strings.Count(got.out, "\n") == voters &&
			strings.Count(got.out, ", started, ") == voters && !strings.Contains(got.out, "catching up")
	})
}

// drop waits until a process has exited because its member was removed, and forgets it.
func (n *testCluster) drop(p *process) {
	n.t.Helper()
	n.c.mu.Lock()
	for i, q := range n.c.processes {
		if p == q {
			n.c.conns[i].Close()
			n.c.processes = append(n.c.processes[:i:i], n.c.processes[i+1:]...)
			n.c.conns = append(n.c.conns[:i:i], n.c.conns[i+1:]...)
			break
		}
	}
	n.c.mu.Unlock()
	if code := p.ExitCode(); code != cli.ExitRemoved {
		n.t.Errorf("%s was removed and exited with %d:\n%s", p.name, code, p.log)
	}
}

// end starts the process, waits for it to exit, and returns the exit code.
func (p *process) end(t *testing.T) int {
	t.Helper()
	p.start(t)
	return p.ExitCode()
}

// TestProcessMembers: under write load, a cluster grows from one member to three and five, and shrinks to three, by the
// documented commands. At each step a member is killed and restarted. No acknowledged write is lost.
func TestProcessMembers(t *testing.T) {
	long.Test(t)
	t.Parallel()
	random := rand.New(rand.NewPCG(*membersSeed, 0))
	n := newTestCluster(t, 5)
	n.bootstrap()
	l := startLoad(n.c, 4)
	defer l.wait.Wait()
	defer l.stop()
	killOne := func() {
		t.Helper()
		p := n.c.processes[random.IntN(len(n.c.processes))]
		p.Kill()
		resumed := l.from(t)
		time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
		p.start(t)
		p.awaitReady(t)
		t.Logf("%s killed, of %d; writes resumed after %v", p.name, len(n.c.processes), resumed())
	}
	killOne()

	n.start(n.make("--join", n.endpoints()))
	killOne()
	n.awaitVoters(2)

	// This follows etcd's runbook.
	third := n.make()
	n.do("members", "add", third.peer)
	var initial []string
	for _, p := range append(n.c.processes, third) {
		initial = append(initial, p.name+"="+p.peer)
	}
	third.args = append(third.args, "--initial-advertise-peer-urls", third.peer, "--initial-cluster-state", "existing",
		"--initial-cluster", strings.Join(initial, ","))
	n.start(third)
	killOne()
	n.awaitVoters(3)

	for voters := 4; voters <= 5; voters++ {
		n.start(n.make("--join", n.endpoints()))
		killOne()
		n.awaitVoters(voters)
	}
	to := n.c.processes[random.IntN(5)].name
	n.do("move-leader", to)
	for voters := 4; voters >= 3; voters-- {
		p := n.c.processes[random.IntN(voters+1)]
		n.do("members", "remove", p.name)
		n.drop(p)
		killOne()
		n.awaitVoters(voters)
	}
	l.awaitMore(t, 100)
	l.stop()
	l.wait.Wait()
	t.Logf("%d acknowledged; failed: %v", len(l.acked), l.failed)
	n.c.verify(t, l.acked)
}

// TestProcessJoin: a join can be interrupted and retried any number of times. A server whose data directory is lost or
// is another server's is rejected, and the advice in the error works.
func TestProcessJoin(t *testing.T) {
	long.Test(t)
	t.Parallel()
	n := newTestCluster(t, 3)
	first := n.bootstrap()
	second := n.make("--join", "http://"+first.client)
	for delay := 0 * time.Millisecond; delay < 60*time.Millisecond; delay += 6 * time.Millisecond {
		second.start(t)
		time.Sleep(delay)
		second.Kill()
	}
	n.start(second)
	second.awaitReady(t)
	n.awaitVoters(2)

	// This member is added by hand first.
	third := n.make("--join", second.client)
	if out := n.do("members", "add", "--learner", third.peer); !strings.Contains(out, "--join http://") ||
		!strings.Contains(out, third.peer) {
		t.Errorf("wrong next steps: %s", out)
	}
	n.start(third)
	third.awaitReady(t)
	if out := n.do("status", "-w", "simple"); strings.Count(out, ", true, ") != 2 { // a leader and a learner
		t.Errorf("status: %s", out)
	}
	await(t, "the learner to be promoted", func() bool {
		return try(t, "", "members", "promote", third.name, "--endpoints", n.endpoints()).code == cli.ExitOK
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
	n.useForeignDataDir(n.c.processes[1])

	// This member is removed, and started again.
	n.do("members", "remove", "m2")
	n.drop(third)
	if code := third.end(t); code != cli.ExitRemoved ||
		!strings.Contains(third.log.String(), "was removed from the cluster") {
		t.Errorf("after its removal, a restart exited with %d: %s", code, third.log)
	}
}

// loseDataDir removes the data directory of a stopped server, starts it, and follows the advice in its error.
func (n *testCluster) loseDataDir(p *process) {
	t := n.t
	t.Helper()
	if err := os.RemoveAll(n.dataDir(p)); err != nil {
		t.Fatal(err)
	}
	if code := p.end(t); code != cli.ExitReplaced {
		t.Fatalf("without its data directory it exited with %d: %s", code, p.log)
	}
	said := regexp.MustCompile(`(?m)^  balsa doctor --endpoints (.*)$`).FindStringSubmatch(p.log.String())
	if said == nil {
		t.Fatalf("the error has no advice: %s", p.log)
	}
	runPrinted(t, newDoctor(t, &process{client: said[1]}).replacement())
	p.start(t)
	p.awaitReady(t)
	n.awaitVoters(3)
}

// useForeignDataDir starts a server with the data directory of another cluster, and then with its own again.
func (n *testCluster) useForeignDataDir(p *process) {
	t := n.t
	t.Helper()
	p.Kill()
	args := p.args
	other := newTestCluster(t, 1)
	alone := other.bootstrap()
	alone.Kill()
	p.args = append(args[:4:4], other.dataDir(alone))
	p.args = append(p.args, args[5:]...)
	if code := p.end(t); code != cli.ExitInput || !strings.Contains(p.log.String(), "belongs to cluster") {
		t.Errorf("with another cluster's data directory it exited with %d: %s", code, p.log)
	}
	p.args = args
	p.start(t)
	p.awaitReady(t)
}

// TestProcessAlone: the settings of a cluster's first member name no other member. If it loses its data directory, it
// does not bootstrap a second cluster.
func TestProcessAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	n := newTestCluster(t, 2)
	first := n.bootstrap()
	second := n.make("--join", first.client)
	n.start(second)
	second.awaitReady(t)
	n.awaitVoters(2)
	first.Kill()
	if err := os.RemoveAll(n.dataDir(first)); err != nil {
		t.Fatal(err)
	}
	if code := first.end(t); code != cli.ExitReplaced || !strings.Contains(first.log.String(), "balsa doctor ") {
		t.Errorf("without its data directory it exited with %d: %s", code, first.log)
	}
	if _, err := os.Stat(n.dataDir(first)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it created a data directory: %v", err)
	}
}

// TestProcessLost: an initial member, started with etcd's flags, loses its data directory. Then it tries to bootstrap a
// second cluster, and then it is removed. Each time the server exits and reports why.
func TestProcessLost(t *testing.T) {
	long.Test(t)
	t.Parallel()
	c := startCluster(t, "--heartbeat-interval", "50", "--election-timeout", "500")
	ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
	defer cancel()
	if _, err := pb.NewKVClient(c.conns[0]).Put(ctx, &pb.PutRequest{Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	first, last := c.processes[0], c.processes[2]
	last.Kill()
	dir := last.args[4]
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	if code := last.end(t); code != cli.ExitReplaced || !strings.Contains(last.log.String(), "balsa doctor ") {
		t.Errorf("without its data directory it exited with %d: %s", code, last.log)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it created a data directory: %v", err)
	}
	beside := *last
	beside.args = append(append([]string{}, last.args...), "--initial-cluster-token", "another")
	if code := beside.end(t); code != cli.ExitInput ||
		!strings.Contains(beside.log.String(), "these settings bootstrap a different one") {
		t.Errorf("bootstrapping another cluster, it exited with %d: %s", code, beside.log)
	}
	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
	last.start(t)
	last.awaitReady(t)
	for until := time.Now().Add(clitest.Timeout); ; time.Sleep(50 * time.Millisecond) {
		got := try(t, "", "members", "remove", "m2", "--endpoints", first.client)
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
			t.Errorf("after its removal it exited with %d: %s", code, last.log)
		}
	}
}
