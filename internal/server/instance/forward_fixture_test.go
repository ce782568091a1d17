package instance

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// proxyCluster has three members, whose health signals the test publishes. The caller calls origin.
type proxyCluster struct {
	caller
	leader, proxy, origin *testServer
}

func newProxyCluster(t *testing.T, change func(*Config)) *proxyCluster {
	var all []*testServer
	for _, c := range initialMembersOf(t, 3) {
		c.ScrubInterval = -1 // see stallWALSyncs
		if simulationOf(t) != nil {
			c.ElectionTimeout, c.HeartbeatInterval = time.Second, 100*time.Millisecond
		}
		if change != nil {
			change(&c)
		}
		all = append(all, openUnmonitored(t, c))
	}
	awaitLeaderFirst(t, all)
	return &proxyCluster{caller{t, all[2].conn}, all[0], all[1], all[2]}
}

// awaitLeaderFirst waits until the members are ready, and moves the leader to the front.
func awaitLeaderFirst(t *testing.T, all []*testServer) {
	for _, s := range all {
		<-s.Ready()
	}
	leader := -1
	eventually(t, "there is a leader", func() bool {
		leader = slices.IndexFunc(all, (*testServer).isLeading)
		return leader >= 0
	})
	all[0], all[leader] = all[leader], all[0]
}

// openUnmonitored opens a member whose node reports its health to a signal that the server does not read.
func openUnmonitored(t *testing.T, c Config) *testServer {
	r := newTestRun(t, c)
	clients, err := listener.Listen(c.Env.Listen, c.ListenClients, nil)
	if err != nil {
		t.Fatal(err)
	}
	inner, st := openTestNode(t, r)
	r.Health = &health.Signal{}
	r.events = nil
	n := &faultyNode{Node: inner, close: once(inner.Close)}
	s := newServer(r, n, st).serve(listener.Set{Clients: clients})
	t.Cleanup(func() { s.Close() })
	conn := dial(t, s.Addrs()[0].String())
	return &testServer{Server: s, Member: s.member, config: configOf(r), node: n, conn: conn}
}

// forwardTo makes the member forward its calls.
func (s *testServer) forwardTo(t *testing.T, proxy *testServer) {
	id := balsa.NodeID(proxy.config.ID)
	s.Config.Health.Publish(health.View{Proxy: id})
	eventually(t, "the member forwards", func() bool {
		route := s.Routing.Route()
		return route != nil && route.Proxy == id
	})
}

// loseProxy makes the member serve its calls again, even if it is behind.
func (s *testServer) loseProxy(t *testing.T) {
	s.Config.Health.Publish(health.View{})
	eventually(t, "the member serves locally", func() bool { return s.Routing.Route() == nil })
}

// stallWALSyncs blocks each fsync of the member's WAL until resume is called, or the test ends. The simulated clock
// stops if anything waits for a sync.Mutex of the WAL meanwhile, as the scrubber may.
func (s *testServer) stallWALSyncs(t *testing.T) (resume func()) {
	resumed := make(chan struct{})
	s.config.Env.FS.(*memfs.FS).SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpSync && strings.Contains(name, "/wal/") {
			<-resumed
		}
		return nil
	})
	resume = sync.OnceFunc(func() { close(resumed) })
	t.Cleanup(resume)
	return resume
}

// callAsync is call in a new goroutine.
func (c caller) callAsync(method, request string, md ...string) <-chan string {
	result := make(chan string, 1)
	go func() { result <- c.call(method, request, md...) }()
	return result
}

func expectText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %.300q, want it to contain %q", got, want)
	}
}
