package conformance

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// member is one server of the etcd API.
type member struct {
	name, endpoint string
	conn           *grpc.ClientConn
	kv             pb.KVClient
	watch          pb.WatchClient
	lease          pb.LeaseClient
	maintenance    pb.MaintenanceClient
}

// cluster is an etcd or Balsa cluster. Its first member was the leader when it started.
type cluster struct {
	name      string
	members   []*member
	processes []*proctest.Member
}

// The first test that needs one of these clusters starts it, and all others share it. Parallel tests have their own
// clusters.
var (
	etcd      = shared(startEtcd)
	balsa     = shared(startBalsa)
	balsaDev  = shared(startBalsaDev)
	startTime = waitTimeout
)

// waitTimeout bounds a test's wait for something that takes at most a second on an idle host.
const waitTimeout = 30 * time.Second

// shared returns a function that starts the cluster once, and checks at each call that it still runs.
func shared(start func(testing.TB) *cluster) func(testing.TB) *cluster {
	var once sync.Once
	var c *cluster
	return func(t testing.TB) *cluster {
		t.Helper()
		once.Do(func() { c = start(t) })
		if c == nil {
			t.Fatal("the cluster did not start in an earlier test")
		}
		for _, p := range c.processes {
			p.RequireRunning(t)
		}
		return c
	}
}

func startEtcd(t testing.TB) *cluster { return startSingle(t, "etcd", etcdServer()...) }

// startBalsa starts three members, each in its own process.
func startBalsa(t testing.TB) *cluster {
	servers := newServers(t, balsaServer()...)
	servers.AddInitial(t, "n0", "n1", "n2")
	return startAndConnect(t, "balsa server", servers)
}

// startSingle starts a cluster of one member.
func startSingle(t testing.TB, name string, command ...string) *cluster {
	t.Helper()
	servers := newServers(t, command...)
	servers.AddInitial(t, name)
	return startAndConnect(t, name, servers)
}

func startAndConnect(t testing.TB, name string, servers *proctest.Cluster) *cluster {
	t.Helper()
	servers.Start(t)
	return connect(t, name, servers.Endpoints(), slices.Clone(servers.Members)...)
}

// etcdServer returns the command prefix that starts etcd as the oracle for responses. It is none for timing, so it runs
// without fsync.
func etcdServer(flags ...string) []string {
	return append([]string{etcdProgram(), "--unsafe-no-fsync", "--log-level=error"}, flags...)
}

// balsaServer returns the command prefix that starts a Balsa member.
func balsaServer() []string {
	if *etcdTwice {
		return etcdServer()
	}
	return []string{balsaProgram, "server"}
}

// startBalsaDev starts a cluster of three in one process.
func startBalsaDev(t testing.TB) *cluster {
	servers := newServers(t, balsaProgram)
	p, port := servers.Add(t, "dev"), servers.Port(t, 1, 100, 101, 200, 201)
	p.Args = []string{"dev", "--data-dir", p.Dir, "--client-port", fmt.Sprint(port)}
	p.Start(t)
	return connect(t, "balsa dev", []string{address(port), address(port + 100), address(port + 200)}, p)
}

func address(port int) string  { return fmt.Sprintf("127.0.0.1:%d", port) }
func loopback(port int) string { return "http://" + address(port) }

// connect waits until every member responds, and puts the leader first.
func connect(t testing.TB, name string, endpoints []string, processes ...*proctest.Member) *cluster {
	t.Helper()
	c := &cluster{name: name, processes: processes}
	leader := 0
	for i, endpoint := range endpoints {
		conn, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.MaxCallSendMsgSize(math.MaxInt32)))
		if err != nil {
			t.Fatal(err)
		}
		m := &member{
			name: fmt.Sprintf("%s %d", name, i), endpoint: endpoint, conn: conn,
			kv: pb.NewKVClient(conn), watch: pb.NewWatchClient(conn), lease: pb.NewLeaseClient(conn),
			maintenance: pb.NewMaintenanceClient(conn),
		}
		status := m.await(t, c)
		if status.Leader == status.Header.MemberId {
			leader = i
		}
		c.members = append(c.members, m)
	}
	say("%s is serving at %s", name, strings.Join(endpoints, " "))
	first := c.members[leader]
	c.members = slices.Insert(slices.Delete(c.members, leader, leader+1), 0, first)
	return c
}

// await waits until the member serves a linearizable read, and returns its status.
func (m *member) await(t testing.TB, c *cluster) *pb.StatusResponse {
	t.Helper()
	deadline := time.Now().Add(startTime)
	for {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		_, err := m.kv.Range(ctx, &pb.RangeRequest{Key: []byte("a")})
		var status *pb.StatusResponse
		if err == nil {
			status, err = m.maintenance.Status(ctx, &pb.StatusRequest{})
		}
		cancel()
		if err == nil {
			return status
		}
		for _, p := range c.processes {
			p.RequireRunning(t)
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s does not respond: %v\n%s", m.name, err, c.processes[0].Log.Tail())
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// role returns "leader" or "follower" for the member at this index, as of the cluster's start.
func role(member int) string {
	if member == 0 {
		return "leader"
	}
	return fmt.Sprintf("follower %d", member)
}

// endpoints returns the addresses of the members, the leader's first.
func (c *cluster) endpoints() string {
	var all []string
	for _, m := range c.members {
		all = append(all, m.endpoint)
	}
	return strings.Join(all, ",")
}
