package hashicorp_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa/hashicorp"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// api is what both libraries offer, with identical signatures.
type api interface {
	Apply([]byte, time.Duration) raft.ApplyFuture
	ApplyLog(raft.Log, time.Duration) raft.ApplyFuture
	Barrier(time.Duration) raft.Future
	VerifyLeader() raft.Future
	BootstrapCluster(raft.Configuration) raft.Future
	GetConfiguration() raft.ConfigurationFuture
	AddVoter(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture
	AddNonvoter(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture
	DemoteVoter(raft.ServerID, uint64, time.Duration) raft.IndexFuture
	RemoveServer(raft.ServerID, uint64, time.Duration) raft.IndexFuture
	LeadershipTransfer() raft.Future
	LeadershipTransferToServer(raft.ServerID, raft.ServerAddress) raft.Future
	Snapshot() raft.SnapshotFuture
	Restore(*raft.SnapshotMeta, io.Reader, time.Duration) error
	Shutdown() raft.Future
	State() raft.RaftState
	Leader() raft.ServerAddress
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	LeaderCh() <-chan bool
	AppliedIndex() uint64
	CommitIndex() uint64
	LastIndex() uint64
	CurrentTerm() uint64
	LastContact() time.Time
	Stats() map[string]string
}

// list is an FSM that shows lost, repeated and reordered commands.
type list struct {
	mu      sync.Mutex
	items   []string
	servers int
	calls   []string // since the last takeCalls
	index   uint64   // of the last command

	blocked atomic.Pointer[chan struct{}] // if set, Apply waits until it is closed
	hook    func(call string)             // optional; gets each command, "Snapshot" and "Restore"
}

func (f *list) callHook(call string) {
	if f.hook != nil {
		f.hook(call)
	}
}

func (f *list) Apply(l *raft.Log) any {
	if c := f.blocked.Load(); c != nil {
		<-*c
	}
	f.callHook(string(l.Data))
	f.mu.Lock()
	defer f.mu.Unlock()
	f.items = append(f.items, string(l.Data))
	f.calls = append(f.calls, fmt.Sprintf("Apply %.20s", l.Data))
	if l.Index <= f.index {
		f.calls = append(f.calls, "with an index that does not ascend")
	}
	f.index = l.Index
	return *l
}

func (f *list) StoreConfiguration(_ uint64, c raft.Configuration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.servers = len(c.Servers)
	f.calls = append(f.calls, fmt.Sprint("StoreConfiguration ", sorted(c.Servers)))
}

func sorted(servers []raft.Server) []raft.Server {
	return slices.SortedFunc(slices.Values(servers), func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
}

func (f *list) takeCalls() (calls []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	calls, f.calls = f.calls, nil
	return calls
}

func (f *list) read() ([]string, int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.items), f.servers
}

func (f *list) Snapshot() (raft.FSMSnapshot, error) {
	f.callHook("Snapshot")
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, "Snapshot")
	return listSnapshot(slices.Clone(f.items)), nil
}

func (f *list) Restore(r io.ReadCloser) error {
	f.callHook("Restore")
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls, f.items = append(f.calls, "Restore"), nil
	return json.NewDecoder(r).Decode(&f.items)
}

type listSnapshot []string

func (s listSnapshot) Persist(sink raft.SnapshotSink) error { return json.NewEncoder(sink).Encode(s) }
func (listSnapshot) Release()                               {}

type batchingList struct{ *list }

func (batchingList) Apply(*raft.Log) any { panic("a BatchingFSM receives batches") }

func (f batchingList) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	for i, l := range logs {
		if l.Type == raft.LogCommand {
			responses[i] = f.list.Apply(l)
		}
	}
	return responses
}

// stream is a raft.StreamLayer on a network in memory.
type stream struct {
	net.Listener
	from *server
}

func (s *stream) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c := s.from.cluster
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	conn, err := c.network.Host(hostOf(s.from.Address)).DialContext(ctx, "tcp", string(a))
	if err != nil {
		return nil, err
	}
	for _, end := range []raft.ServerAddress{s.from.Address, a} {
		firewall := c.firewall(end)
		if context.AfterFunc(firewall, func() { conn.Close() }); firewall.Err() != nil {
			return nil, syscall.ECONNREFUSED
		}
	}
	return conn, nil
}

func hostOf(a raft.ServerAddress) string {
	host, _, _ := net.SplitHostPort(string(a))
	return host
}

// firewall is a context that is canceled to reset and refuse a server's connections. It is also canceled at the end of
// the test, because hashicorp/raft leaves them open.
type firewall struct {
	context.Context
	reject context.CancelFunc
}

func (c *cluster) firewall(a raft.ServerAddress) firewall {
	ctx, reject := context.WithCancel(c.t.Context())
	f, _ := c.firewalls.LoadOrStore(a, firewall{ctx, reject})
	return f.(firewall)
}

// isolate partitions a server from the others. Its packets are dropped, or else its connections are refused.
func (s *server) isolate(drop bool) (heal func()) {
	link := func(l memnet.Link) {
		for _, other := range s.servers {
			if other != s {
				s.network.BothWays(hostOf(s.Address), hostOf(other.Address), l)
			}
		}
	}
	if drop {
		link(memnet.Link{Down: true})
		return func() { link(memnet.Link{}) }
	}
	s.firewall(s.Address).reject()
	return func() { s.firewalls.Delete(s.Address) }
}

type server struct {
	api
	raft.Server
	*cluster
	conf         *raft.Config
	fsm          *list
	wrap         func(*list) raft.FSM // optional
	observations chan raft.Observation

	disk      disk
	options   hashicorp.Options
	store     *raft.InmemStore
	snapshots *raft.InmemSnapshotStore
}

type cluster struct {
	t                       *testing.T
	network                 *memnet.Network
	firewalls               sync.Map
	balsa, onDisk, batching bool
	shortLogs               bool // for serverOnDisk
	servers                 []*server
	hook                    func(r api, call string) // see list.hook; not called before NewRaft has returned
	seen                    []observed               // see differential_test.go
}

const electionTimeout = 500 * time.Millisecond

func onBoth(t *testing.T, test func(*testing.T, *cluster)) {
	t.Run("hashicorp", func(t *testing.T) { withCluster(t, false, test) })
	t.Run("balsa", func(t *testing.T) { onBalsa(t, test) })
}

func onBalsa(t *testing.T, test func(*testing.T, *cluster)) { withCluster(t, true, test) }

// withCluster runs a test on a simulated clock. On the real one, a busy machine makes leaders step down.
func withCluster(t *testing.T, balsa bool, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // hashicorp/raft's goroutines outlive Shutdown
		// The clock advances during a deadlock too, so the test would run until its timeout.
		defer time.AfterFunc(time.Hour, func() { panic(t.Name() + " hangs") }).Stop()
		test(t, &cluster{t: t, network: memnet.New(), balsa: balsa})
	})
}

func config(id raft.ServerID) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = id, hclog.NewNullLogger()
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = electionTimeout, electionTimeout, electionTimeout/2
	return c
}

// server returns a new server that is not running.
func (c *cluster) server() *server {
	s, n := &server{cluster: c}, len(c.servers)
	s.ID, s.Address = raft.ServerID(fmt.Sprint("node", n)), raft.ServerAddress(fmt.Sprintf("127.0.0.%d:7000", n+1))
	s.conf, s.options = config(s.ID), hashicorp.Options{Dir: c.t.TempDir(), InMemory: !c.onDisk}
	if c.balsa {
		s.conf.Logger = hclog.New(&hclog.LoggerOptions{Name: string(s.ID), Output: c.t.Output()})
	}
	c.network.Host(hostOf(s.Address)) // or its address would lead to the dialer itself
	c.servers = append(c.servers, s)
	return s
}

func (s *server) start() *server {
	s.t.Helper()
	is(s.t, s.open(), nil)
	return s
}

func (s *server) open() error {
	s.fsm, s.observations = &list{}, make(chan raft.Observation, 1000)
	var opened atomic.Pointer[api]
	s.fsm.hook = func(call string) {
		if r := opened.Load(); r != nil && s.hook != nil {
			s.hook(*r, call)
		}
	}
	var fsm raft.FSM = s.fsm
	if s.batching {
		fsm = batchingList{s.fsm}
	}
	if s.wrap != nil {
		fsm = s.wrap(s.fsm)
	}
	listener, err := s.network.Host(hostOf(s.Address)).Listen(s.t.Context(), "tcp", string(s.Address))
	is(s.t, err, nil)
	s.options.Stream = &stream{listener, s}
	if s.balsa {
		r, err := hashicorp.NewRaft(s.conf, fsm, s.options)
		if err != nil {
			listener.Close()
			return err
		}
		r.RegisterObserver(hashicorp.NewObserver(s.observations, false, nil))
		s.api = r
	} else {
		if s.store == nil || !s.onDisk {
			s.store, s.snapshots = raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		}
		transport := raft.NewNetworkTransport(s.options.Stream, 3, time.Second, io.Discard)
		s.t.Cleanup(func() { transport.Close() }) // a server that has removed itself leaves it open
		r, err := raft.NewRaft(s.conf, fsm, logsOnDisk{s.store, &s.disk}, s.store,
			snapshotsOnDisk{s.snapshots, &s.disk}, transport)
		is(s.t, err, nil)
		r.RegisterObserver(raft.NewObserver(s.observations, false, nil))
		s.api = r
	}
	opened.Store(new(s.api))
	s.t.Cleanup(s.stop)
	return nil
}

func (s *server) stop() { is(s.t, s.Shutdown().Error(), nil) }

// wipe erases the disk of a stopped server.
func (s *server) wipe() *server {
	s.store, s.options.Dir = nil, s.t.TempDir()
	return s
}

func (s *server) put(item string) {
	s.t.Helper()
	is(s.t, s.Apply([]byte(item), 0).Error(), nil)
}

func (s *server) has(want ...string) {
	s.t.Helper()
	eventually(s.t, func() bool { items, _ := s.fsm.read(); return len(items) >= len(want) })
	items, _ := s.fsm.read()
	is(s.t, fmt.Sprint(items), fmt.Sprint(want))
}

func (s *server) add(other *server) {
	s.t.Helper()
	is(s.t, s.AddVoter(other.ID, other.Address, 0, 0).Error(), nil)
}

func (s *server) members() []raft.Server { return s.GetConfiguration().Configuration().Servers }

func (c *cluster) configuration() (all raft.Configuration) {
	for _, s := range c.servers {
		all.Servers = append(all.Servers, s.Server)
	}
	return all
}

// bootstrap starts n servers, and returns the leader.
func (c *cluster) bootstrap(n int) *server {
	for range n {
		c.server().start()
	}
	for _, s := range c.servers {
		if err := s.BootstrapCluster(c.configuration()).Error(); err != raft.ErrCantBootstrap {
			is(c.t, err, nil)
		}
	}
	return c.in(raft.Leader)
}

func (c *cluster) in(state raft.RaftState) *server {
	c.t.Helper()
	var i int
	eventually(c.t, func() bool {
		i = slices.IndexFunc(c.servers, func(s *server) bool { return s.api != nil && s.State() == state })
		return i >= 0
	})
	return c.servers[i]
}

func is[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func eventually(t *testing.T, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out")
		}
	}
}
