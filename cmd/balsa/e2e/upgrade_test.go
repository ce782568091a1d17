package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// upgrade is a cluster whose members change between two versions of the program, while clients write and read.
type upgrade struct {
	t     *testing.T
	c     *testCluster
	load  *load
	reads atomic.Int64
}

// read reads keys whose writes were acknowledged, at one member after the other, until ctx ends. None may be
// missing.
func (u *upgrade) read(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		key, value := u.load.any()
		waiting, cancel := context.WithTimeout(ctx, 3*time.Second)
		r, err := pb.NewKVClient(u.c.conn(i)).Range(waiting, &pb.RangeRequest{Key: []byte(key)})
		cancel()
		switch {
		case err != nil || key == "":
			time.Sleep(5 * time.Millisecond) // that member is being replaced
		case len(r.Kvs) != 1 || string(r.Kvs[0].Value) != value:
			u.t.Errorf("%s was acknowledged, and %s reads %v", key, u.c.processes[i%len(u.c.processes)].Name, r.Kvs)
			return
		default:
			u.reads.Add(1)
		}
	}
}

// any returns one of the acknowledged writes.
func (l *load) any() (key, value string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, value = range l.acked {
		break
	}
	return key, value
}

// change stops a member with a signal, and restarts it with another binary and the same flags. Clients keep running
// throughout.
func (u *upgrade) change(p *process, signal syscall.Signal, to string) {
	t := u.t
	t.Helper()
	u.load.awaitMore(t, 100)
	start := time.Now()
	p.Signal(signal)
	if err := p.Wait(); err != nil && signal != syscall.SIGKILL {
		t.Fatalf("%s: %v\n%s", p.Name, err, p.Log)
	}
	u.load.awaitMore(t, 100)
	p.Binary = to
	p.start(t)
	p.awaitReady(t)
	u.load.awaitMore(t, 100)
	t.Logf("%s: %v, then %s; %v", p.Name, signal, to, time.Since(start))
}

// TestUpgrade: three voters and a replica of the latest release get a rolling upgrade under read and write load, with
// the same data directories and flags. Before the last voter is upgraded, the others are rolled back. Both versions
// lead, and members of both are killed. In the end every acknowledged write is on all members.
func TestUpgrade(t *testing.T) {
	long.Test(t)
	inEverySecurity(t, testUpgrade)
}

func testUpgrade(t *testing.T) {
	old, today := released.BuildLatest(t, "./cmd/balsa"), binary(t)
	u := &upgrade{t: t, c: startClusterOf(t, old)}
	a, b, c := u.c.processes[0], u.c.processes[1], u.c.processes[2]
	replica := &process{u.c.servers.Add(t, "replica")}
	replica.Args = append(replica.Args, "--join", "http://"+c.Client, "--replica")
	replica.Env = append(os.Environ(), rootLogin...)
	u.c.start(replica)
	replica.awaitReady(t)
	u.load = startLoad(u.c, 4)
	reading, stop := context.WithCancel(t.Context())
	for range 2 {
		u.load.wait.Go(func() { u.read(reading) })
	}
	defer u.load.wait.Wait()
	defer u.load.stop()
	defer stop()

	u.change(a, syscall.SIGTERM, today)
	for _, asked := range []*process{a, b} {
		newDoctor(t, asked).first("mixed-versions", "different versions", a.Name)
	}
	u.change(b, syscall.SIGKILL, today)
	u.change(replica, syscall.SIGTERM, today)
	u.lead(c)
	u.lead(a)

	u.change(a, syscall.SIGTERM, old)
	u.change(b, syscall.SIGKILL, old)
	u.change(replica, syscall.SIGTERM, old)

	u.change(c, syscall.SIGTERM, today)
	u.lead(c)
	u.lead(a)
	u.change(a, syscall.SIGKILL, today)
	u.change(replica, syscall.SIGKILL, today)
	u.change(b, syscall.SIGTERM, today)

	stop()
	u.load.stop()
	u.load.wait.Wait()
	t.Logf("%d acknowledged, %d read; failed: %v", len(u.load.acked), u.reads.Load(), u.load.failed)
	if u.reads.Load() == 0 {
		t.Error("nothing was read")
	}
	u.c.verify(t, u.load.acked)
	for _, p := range u.c.processes {
		if strings.Contains(p.Log.String(), `"level":"error"`) {
			t.Errorf("%s:\n%s", p.Name, p.Log)
		}
	}
}

// lead makes a member the leader, and takes a lock through each member. That needs a lease, a watch and, on a follower,
// the calls that members forward to the leader.
func (u *upgrade) lead(leader *process) {
	u.t.Helper()
	u.c.do("move-leader", leader.Name)
	u.load.awaitMore(u.t, 100)
	for _, p := range u.c.processes {
		p.AwaitResponse(u.t, func() error {
			if got := try(u.t, "", "lock", "--endpoints", p.Client, "l", "true"); got.code != cli.ExitOK {
				return fmt.Errorf("lock: %+v", got)
			}
			return nil
		})
	}
}

// TestUpgradeWithCheckpoints: during an upgrade, a member of each version restores the files of the other's store.
func TestUpgradeWithCheckpoints(t *testing.T) {
	long.Test(t)
	t.Parallel()
	old, today := released.BuildLatest(t, "./cmd/balsa"), binary(t)
	n := newTestClusterIn(t, t.TempDir(), old)
	leader := n.bootstrap()
	n.putLarge(64, 0)
	for i, program := range []string{today, old} {
		p := n.make("--join", leader.Client)
		p.Binary = program
		n.start(p)
		n.awaitVoters(2 + i)
		leader.AwaitLog(t, `"checkpoint":true`)
		n.do("move-leader", p.Name)
		leader = p
	}
	n.awaitSameHash(t)
}
