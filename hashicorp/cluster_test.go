package hashicorp_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa/hashicorp"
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
}

func (f *list) Apply(l *raft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.items = append(f.items, string(l.Data))
	return *l
}

func (f *list) StoreConfiguration(_ uint64, c raft.Configuration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.servers = len(c.Servers)
}

func (f *list) read() ([]string, int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.items), f.servers
}

func (f *list) Snapshot() (raft.FSMSnapshot, error) {
	items, _ := f.read()
	return listSnapshot(items), nil
}

func (f *list) Restore(r io.ReadCloser) error {
	f.mu.Lock()
	defer f.mu.Unlock()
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

// stream is a raft.StreamLayer on a port that the test keeps across restarts.
type stream struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (s *stream) Addr() net.Addr { return s.addr }
func (s *stream) Close() error   { s.once.Do(func() { close(s.closed) }); return nil }

func (s *stream) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (*stream) Dial(a raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(a), timeout)
}

type server struct {
	api
	raft.Server
	*cluster
	conf         *raft.Config
	fsm          *list
	addr         net.Addr
	conns        chan net.Conn
	observations chan raft.Observation

	options   hashicorp.Options
	store     *raft.InmemStore
	snapshots *raft.InmemSnapshotStore
}

type cluster struct {
	t                       *testing.T
	balsa, onDisk, batching bool
	servers                 []*server
}

const electionTimeout = 500 * time.Millisecond

func onBoth(t *testing.T, test func(*testing.T, *cluster)) {
	t.Parallel()
	var both sync.WaitGroup
	for _, name := range []string{"hashicorp", "balsa"} {
		both.Go(func() { t.Run(name, func(t *testing.T) { test(t, &cluster{t: t, balsa: name == "balsa"}) }) })
	}
	both.Wait()
}

func config(id raft.ServerID) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = id, hclog.NewNullLogger()
	c.HeartbeatTimeout, c.ElectionTimeout = electionTimeout, electionTimeout
	return c
}

// server returns a new server that is not running.
func (c *cluster) server() *server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	is(c.t, err, nil)
	c.t.Cleanup(func() { l.Close() })
	s := &server{cluster: c, addr: l.Addr(), conns: make(chan net.Conn)}
	s.ID, s.Address = raft.ServerID(fmt.Sprint("node", len(c.servers))), raft.ServerAddress(l.Addr().String())
	s.conf, s.options = config(s.ID), hashicorp.Options{Dir: c.t.TempDir(), InMemory: !c.onDisk}
	if c.balsa {
		s.conf.Logger = hclog.New(&hclog.LoggerOptions{Name: string(s.ID), Output: c.t.Output()})
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			select {
			case s.conns <- conn:
			case <-time.After(electionTimeout / 10):
				conn.Close()
			}
		}
	}()
	c.servers = append(c.servers, s)
	return s
}

func (s *server) start() *server {
	s.fsm, s.observations = &list{}, make(chan raft.Observation, 1000)
	var fsm raft.FSM = s.fsm
	if s.batching {
		fsm = batchingList{s.fsm}
	}
	s.options.Stream = &stream{addr: s.addr, conns: s.conns, closed: make(chan struct{})}
	if s.balsa {
		r, err := hashicorp.NewRaft(s.conf, fsm, s.options)
		is(s.t, err, nil)
		r.RegisterObserver(hashicorp.NewObserver(s.observations, false, nil))
		s.api = r
	} else {
		if s.store == nil || !s.onDisk {
			s.store, s.snapshots = raft.NewInmemStore(), raft.NewInmemSnapshotStore()
		}
		transport := raft.NewNetworkTransport(s.options.Stream, 3, time.Second, io.Discard)
		r, err := raft.NewRaft(s.conf, fsm, s.store, s.store, s.snapshots, transport)
		is(s.t, err, nil)
		r.RegisterObserver(raft.NewObserver(s.observations, false, nil))
		s.api = r
	}
	s.t.Cleanup(s.stop)
	return s
}

func (s *server) stop() { is(s.t, s.Shutdown().Error(), nil) }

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
