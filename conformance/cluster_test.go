package conformance

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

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
	processes []*process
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
			p.check(t)
		}
		return c
	}
}

// startEtcd starts one member. It is the oracle for responses, not for timing, so it runs without fsync.
func startEtcd(t testing.TB) *cluster {
	port := freePorts(t, 1)
	args := append(memberFlags("etcd", port, fmt.Sprintf("etcd=%s", loopback(port+1))), "--unsafe-no-fsync",
		"--log-level=error")
	return connect(t, "etcd", []string{address(port)}, start(t, "etcd", etcdProgram(), args...))
}

// startBalsa starts three members, each in its own process.
func startBalsa(t testing.TB) *cluster {
	const nodes = 3
	port := freePorts(t, 1, 2, 3, 4, 5)
	var initial, endpoints []string
	for i := range nodes {
		initial = append(initial, fmt.Sprintf("n%d=%s", i, loopback(port+2*i+1)))
		endpoints = append(endpoints, address(port+2*i))
	}
	var all []*process
	for i := range nodes {
		name := fmt.Sprintf("n%d", i)
		server := balsaServer()
		args := append(server[1:], memberFlags(name, port+2*i, strings.Join(initial, ","))...)
		all = append(all, start(t, "balsa-"+name, server[0], args...))
	}
	return connect(t, "balsa server", endpoints, all...)
}

// balsaServer returns the command prefix that starts a Balsa member.
func balsaServer() []string {
	if *etcdTwice {
		return []string{etcdProgram(), "--unsafe-no-fsync", "--log-level=error"}
	}
	return []string{balsaProgram, "server"}
}

// startBalsaDev starts a cluster of three in one process.
func startBalsaDev(t testing.TB) *cluster {
	port := freePorts(t, 1, 100, 101, 200, 201)
	p := start(t, "balsa-dev", balsaProgram, "dev", "--data-dir", filepath.Join(workDir, "dev"), "--client-port",
		fmt.Sprint(port))
	return connect(t, "balsa dev", []string{address(port), address(port + 100), address(port + 200)}, p)
}

// memberFlags returns the flags that etcd and Balsa share. The peer port is the client port plus one.
func memberFlags(name string, port int, initialCluster string) []string {
	return []string{
		"--name=" + name, "--data-dir=" + filepath.Join(workDir, name+".data"),
		"--listen-client-urls=" + loopback(port), "--advertise-client-urls=" + loopback(port),
		"--listen-peer-urls=" + loopback(port+1), "--initial-advertise-peer-urls=" + loopback(port+1),
		"--initial-cluster=" + initialCluster, "--initial-cluster-state=new",
	}
}

func address(port int) string  { return fmt.Sprintf("127.0.0.1:%d", port) }
func loopback(port int) string { return "http://" + address(port) }

// connect waits until every member responds, and puts the leader first.
func connect(t testing.TB, name string, endpoints []string, processes ...*process) *cluster {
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
			p.check(t)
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
