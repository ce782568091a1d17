package instance

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestUnimplemented: a call of a method that no service has fails with an error that names the method and
// Balsa.
func TestUnimplemented(t *testing.T) { simulate(t, testUnimplemented) }

func testUnimplemented(t *testing.T) {
	err := dial(t, start(t, nil).address()).Invoke(t.Context(), "/etcdserverpb.Future/Call", &emptypb.Empty{},
		&emptypb.Empty{})
	if status.Code(err) != codes.Unimplemented || !strings.Contains(err.Error(), "balsa: etcdserverpb.Future/Call") {
		t.Error(err)
	}
}

// testTimeout is how long a test waits for something that takes milliseconds.
const testTimeout = 30 * time.Second

// testConfig is a cluster of one on free ports.
func testConfig(t testing.TB) Config {
	urls := []string{"http://localhost:2380"}
	id := etcdapi.MemberID(urls, "etcd-cluster")
	env, dir := newEnv(t)
	c := Config{
		Settings: settings.Settings{
			BcryptCost: settings.BcryptCostMin,
			Name:       "default", Dir: dir,
			ListenClients: []string{"127.0.0.1:0"}, ListenPeer: "127.0.0.1:0",
			AdvertiseClientURLs: []string{"http://localhost:2379"},
			HeartbeatInterval:   10 * time.Millisecond, ElectionTimeout: 50 * time.Millisecond,
			Version: "1.2.3",
		},
		Identity: settings.Identity{
			ID: id, ClusterID: etcdapi.ClusterID([]uint64{id}),
			Members: []settings.Member{{ID: id, Name: "default", PeerURLs: urls}},
		},
		Deps: settings.Deps{
			Env: env, Logger: slog.New(slog.NewTextHandler(testLog{t},
				&slog.HandlerOptions{Level: slog.LevelWarn})),
		},
	}
	diskStore(&c)
	return c
}

// testLog sends log lines to the test.
type testLog struct{ t testing.TB }

func (l testLog) Write(b []byte) (int, error) {
	l.t.Logf("%s", b)
	return len(b), nil
}

// faultyNode is a node whose calls a test can replace.
type faultyNode struct {
	part.Node
	propose atomic.Pointer[func(context.Context, kv.Command) (node.Result[kv.Response], error)]
	read    atomic.Pointer[func(context.Context) error]
	change  atomic.Pointer[func(context.Context, node.Change) error]
	lead    atomic.Pointer[func(balsa.NodeID) error]
	status  atomic.Pointer[func(node.Status) node.Status]
	behind  atomic.Pointer[error]
	delay   atomic.Int64 // of CheckCaughtUp, and so of a report
	close   func() error
}

func (n *faultyNode) CheckCaughtUp() error {
	time.Sleep(time.Duration(n.delay.Load()))
	if why := n.behind.Load(); why != nil {
		return *why
	}
	return n.Node.CheckCaughtUp()
}

// A test may call Close before the server does.
func (n *faultyNode) Close() error { return n.close() }

func (n *faultyNode) Propose(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
	return n.ProposeTagged(ctx, c, nil)
}

// tagKey is the context key under which a replaced proposal finds its tag.
type tagKey struct{}

func (n *faultyNode) ProposeTagged(
	ctx context.Context, c kv.Command, tag *proposaltag.Tag,
) (node.Result[kv.Response], error) {
	if f := n.propose.Load(); f != nil {
		return (*f)(context.WithValue(ctx, tagKey{}, tag), c)
	}
	return n.Node.ProposeTagged(ctx, c, tag)
}

func (n *faultyNode) Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error) {
	if f := n.read.Load(); f != nil {
		if err := (*f)(ctx); err != nil {
			return 0, err
		}
	}
	return n.Node.Read(ctx, level)
}

func (n *faultyNode) ChangeMembers(ctx context.Context, c node.Change) error {
	if f := n.change.Load(); f != nil {
		if err := (*f)(ctx, c); err != nil {
			return err
		}
	}
	return n.Node.ChangeMembers(ctx, c)
}

func (n *faultyNode) TransferLeadership(ctx context.Context, to balsa.NodeID) error {
	if f := n.lead.Load(); f != nil {
		return (*f)(to)
	}
	return n.Node.TransferLeadership(ctx, to)
}

func (n *faultyNode) Status() node.Status {
	s := n.Node.Status()
	if f := n.status.Load(); f != nil {
		return (*f)(s)
	}
	return s
}

// failPropose makes every proposal fail with err.
func (n *faultyNode) failPropose(err error) {
	f := func(context.Context, kv.Command) (node.Result[kv.Response], error) {
		return node.Result[kv.Response]{}, err
	}
	n.propose.Store(&f)
}

// failRead makes every linearizable read fail with err.
func (n *faultyNode) failRead(err error) {
	f := func(context.Context) error { return err }
	n.read.Store(&f)
}

// loseLeader makes the member believe that there is no leader.
func (n *faultyNode) loseLeader() {
	f := func(s node.Status) node.Status {
		s.Leader = 0
		return s
	}
	n.status.Store(&f)
}

// testServer is a member of a cluster of one, and a connection to it.
type testServer struct {
	*Server
	*member.Member
	config Config // to open the member again
	node   *faultyNode
	conn   *grpc.ClientConn

	corruptDisk *atomic.Bool // see makeDiskCorruptible
}

// address is the server's client address.
func (s *testServer) address() string { return s.Addrs()[0].String() }

// start starts a member and waits until it is ready.
func start(t testing.TB, change func(*Config)) *testServer {
	t.Helper()
	config := testConfig(t)
	if change != nil {
		change(&config)
	}
	s := open(t, config)
	select {
	case <-s.Ready():
	case <-time.After(testTimeout):
		t.Fatalf("the member is not ready after %v", testTimeout)
	}
	return s
}

// open starts a member and does not wait.
func open(t testing.TB, config Config) *testServer {
	t.Helper()
	return openOver(t, config, func(st part.Store) part.Store { return st })
}

// openOver is open with the member's store wrapped by over.
func openOver(t testing.TB, config Config, over func(part.Store) part.Store) *testServer {
	t.Helper()
	return openRun(t, newTestRun(t, config), over)
}

// openRun is openOver for a run that the test has prepared.
func openRun(t testing.TB, r *run, over func(part.Store) part.Store) *testServer {
	t.Helper()
	validated := fmt.Sprintf("%+v", *r.Settings)
	clients, err := listener.Listen(r.Env.Listen, r.ListenClients, r.ClientTLS)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.readLastStart(); err != nil {
		t.Fatal(err)
	}
	inner, st := openTestNode(t, r)
	r.events = nil
	n := &faultyNode{Node: inner, close: once(inner.Close)}
	inside := newServer(r, n, over(st)).serve(listener.Set{Clients: clients})
	s := &testServer{Server: inside, Member: inside.member, config: configOf(r), node: n}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
		if now := fmt.Sprintf("%+v", *r.Settings); now != validated {
			t.Errorf("the member has changed its settings from\n%s to\n%s", validated, now)
		}
	})
	s.conn = dial(t, s.address())
	return s
}

// TestRestart: after a restart, a member has its data, and its clients find it.
func TestRestart(t *testing.T) { simulate(t, testRestart) }

func testRestart(t *testing.T) {
	config := testConfig(t)
	first := open(t, config)
	<-first.Ready()
	c := caller{t, first.conn}
	c.call("Put", `key: "a" value: "1"`)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second := open(t, config)
	<-second.Ready()
	c = caller{t, second.conn}
	const want = `header:{cluster_id:C member_id:M revision:2 raft_term:T} ` +
		`kvs:{key:"a" create_revision:2 mod_revision:2 version:1 value:"1"} count:1`
	got := c.call("Range", `key: "a"`)
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := second.Store.Members(); len(got) != 1 || got[0].Name != "default" {
		t.Errorf("members: %v", got)
	}
}

func TestListenTaken(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	config := testConfig(t)
	config.ListenClients = []string{"127.0.0.1:0", l.Addr().String()}
	if _, err := openPublic(t, config); err == nil {
		t.Fatal("Open succeeded on an address that is in use")
	}
}

// TestOpenThatFailsLeavesThePort: the next start in the same process needs the port.
func TestOpenThatFailsLeavesThePort(t *testing.T) {
	t.Parallel()
	config := testConfig(t)
	config.ListenClients = []string{loopback.Address(t)}
	config.Dir = filepath.Join(config.Dir, "a file")
	if err := os.WriteFile(config.Dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if s, err := openPublic(t, config); err == nil {
		s.Close()
		t.Fatal("a file was accepted as the data directory")
	}
	l, err := net.Listen("tcp", config.ListenClients[0])
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}

// TestCloseWhileWaiting: a call that waits for a cluster without a quorum must not delay a shutdown.
func TestCloseWhileWaiting(t *testing.T) { simulate(t, testCloseWhileWaiting) }

func testCloseWhileWaiting(t *testing.T) {
	s := start(t, nil)
	waiting := make(chan struct{}, 1)
	f := func(ctx context.Context, _ kv.Command) (node.Result[kv.Response], error) {
		waiting <- struct{}{}
		select {
		case <-ctx.Done():
		case <-s.node.Done():
		}
		return node.Result[kv.Response]{}, balsa.ErrUnknownOutcome
	}
	s.node.propose.Store(&f)
	ended := make(chan string, 1)
	go func() { ended <- caller{t, s.conn}.call("Put", `key: "a"`) }()
	<-waiting
	started := time.Now()
	go s.Close() // a second caller waits for the first
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if took := time.Since(started); took != closeGrace {
		t.Errorf("Close took %v, want %v", took, closeGrace)
	}
	<-ended
}
