package conformance

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// migration is an etcd cluster whose members are restarted as Balsa. Its first member is etcd's leader.
type migration struct {
	*cluster
	servers *proctest.Cluster
	flags   map[*member][]string // without the command, which a restart changes
	running map[*member]*proctest.Member
}

func emptyMigration(t testing.TB, version string) *migration {
	return &migration{
		cluster: &cluster{}, servers: proctest.NewCluster(t, t.TempDir(), etcdOf(t, version)),
		flags: map[*member][]string{}, running: map[*member]*proctest.Member{},
	}
}

func newMigration(t testing.TB, version string, size int, walDir bool, extra ...string) *migration {
	s := emptyMigration(t, version)
	for range size {
		s.newServer(t)
	}
	for _, p := range s.servers.Members {
		p.SetInitialCluster(s.servers.Members...)
		p.Args = slices.Concat(p.Args, []string{"--initial-cluster-state=new", "--snapshot-count=100"}, extra)
		if walDir {
			p.SetFlag("--wal-dir", p.Dir+".wal")
		}
	}
	s.cluster = startAndConnect(t, t.Name(), s.servers)
	for _, m := range s.members {
		s.running[m] = s.servers.Members[slices.Index(s.servers.Endpoints(), m.endpoint)]
		s.flags[m] = s.running[m].Args
	}
	return s
}

// newServer returns a server that is not started.
func (s *migration) newServer(t testing.TB) *proctest.Member {
	return s.servers.Add(t, fmt.Sprint("swap", len(s.servers.Members)))
}

// add starts a new server with a command, without a connection to it.
func (s *migration) add(t testing.TB, p *proctest.Member, command ...string) *member {
	m := &member{name: p.Name, endpoint: p.Client}
	s.members, s.processes, s.running[m], s.flags[m] = append(s.members, m), append(s.processes, p), p, p.Args
	p.Binary, p.Args = command[0], slices.Concat(command[1:], s.flags[m])
	p.Start(t)
	return m
}

// setJoining gives a server the flags of a member that was added to a cluster. members include it.
func setJoining(p *proctest.Member, members ...*proctest.Member) {
	p.SetInitialCluster(members...)
	p.SetFlag("--initial-cluster-state", "existing")
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// restart stops a member, and starts a command with the member's flags.
func (s *migration) restart(t testing.TB, m *member, kill bool, command ...string) {
	p := s.running[m]
	if !kill {
		noError(t, p.Stop())
	}
	p.Binary, p.Args = command[0], slices.Concat(command[1:], s.flags[m])
	p.Restart(t)
	if !slices.Contains(s.processes, p) {
		s.processes = append(s.processes, p)
	}
}

func (s *migration) until(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * waitTimeout); !done(); time.Sleep(20 * time.Millisecond) {
		for _, p := range s.processes {
			p.RequireRunning(t)
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// eventually repeats a request until it succeeds.
func (s *migration) eventually(t testing.TB, what string, request func(context.Context) error) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Log(err)
		}
	}()
	s.until(t, what, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout/3)
		defer cancel()
		err = request(ctx)
		return err == nil
	})
}

func (s *migration) awaitLog(t testing.TB, m *member, text string) {
	t.Helper()
	s.until(t, fmt.Sprintf("%q in the log of %s", text, s.running[m].Name), func() bool {
		return strings.Contains(s.running[m].Log.String(), text)
	})
}

// exitCode waits for a member to exit. Its exit then no longer fails the test.
func (s *migration) exitCode(t testing.TB, m *member) int {
	t.Helper()
	p := s.running[m]
	s.processes = slices.DeleteFunc(s.processes, func(o *proctest.Member) bool { return o == p })
	return p.ExitCode()
}

// identity returns what the migration must keep, as one member reports it.
func (s *migration) identity(t *testing.T, m *member, revision int64) (kept string, term uint64) {
	status := m.await(t, s.cluster)
	hash, err := m.maintenance.HashKV(t.Context(), &pb.HashKVRequest{Revision: revision})
	if err != nil {
		t.Fatal(err)
	}
	lease, err := m.lease.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: 7, Keys: true})
	if err != nil {
		t.Fatal(err)
	}
	list, err := pb.NewClusterClient(m.conn).MemberList(t.Context(), &pb.MemberListRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var members []string
	for _, o := range list.Members {
		members = append(members, fmt.Sprint(o.ID, " ", o.Name, o.PeerURLs))
	}
	slices.Sort(members)
	return fmt.Sprintf("cluster %x member %x hash %x lease %d %q members %v", status.Header.ClusterId,
		status.Header.MemberId, hash.Hash, lease.GrantedTTL, lease.Keys, members), status.RaftTerm
}

// registerHistory records puts of unique values, and reads, of one key.
type registerHistory struct {
	clock, acknowledged atomic.Int64
	mu                  sync.Mutex
	ops                 []porcupine.Operation // Input is the value of a put, Output that of a read
	revisions           map[string]int64      // of the acknowledged puts
}

var registerKey = []byte("register")

func (h *registerHistory) call(m *member, put bool) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	op := porcupine.Operation{Call: h.clock.Add(1)}
	value := fmt.Sprint(op.Call)
	var written *pb.PutResponse
	if put {
		op.Input = value
		written, _ = m.kv.Put(ctx, &pb.PutRequest{Key: registerKey, Value: []byte(value)})
	} else if r, err := m.kv.Range(ctx, &pb.RangeRequest{Key: registerKey}); err != nil {
		return
	} else if op.Output = ""; len(r.Kvs) > 0 {
		op.Output = string(r.Kvs[0].Value)
	}
	op.Return = h.clock.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	if written != nil {
		h.revisions[value] = written.Header.Revision
		h.acknowledged.Add(1)
	} else if put {
		op.Return = math.MaxInt64 // it may be applied at any later time
	}
	h.ops = append(h.ops, op)
}

// check compares the history with the events that a watch delivers from a revision on.
func (h *registerHistory) check(t *testing.T, m *member, from int64) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	last, err := m.kv.Put(ctx, &pb.PutRequest{Key: registerKey, Value: []byte("last")}, grpc.WaitForReady(true))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := m.watch.Watch(ctx)
	if err == nil {
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
			CreateRequest: &pb.WatchCreateRequest{Key: registerKey, StartRevision: from}}})
	}
	stored := map[any]int64{}
	for next := from; err == nil && next <= last.Header.Revision; {
		var r *pb.WatchResponse
		r, err = stream.Recv()
		for _, e := range r.GetEvents() {
			if e.Kv.ModRevision != next || stored[string(e.Kv.Value)] != 0 {
				t.Fatalf("the watch delivered %v, want a new value at revision %d", e, next)
			}
			stored[string(e.Kv.Value)] = next
			next++
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	for value, revision := range h.revisions {
		if stored[value] != revision {
			t.Fatalf("put %s was acknowledged at revision %d, and is stored at %d", value, revision, stored[value])
		}
	}
	// Each put with an unknown outcome doubles the search, so drop those that were never applied.
	ops := slices.DeleteFunc(h.ops, func(op porcupine.Operation) bool {
		return op.Input != nil && stored[op.Input] == 0
	})
	model := porcupine.Model{Init: func() any { return "" }, Step: func(state, in, out any) (bool, any) {
		if in != nil {
			return true, in
		}
		return out == state, state
	}}
	if result := porcupine.CheckOperationsTimeout(model, ops, waitTimeout); result != porcupine.Ok {
		t.Fatalf("the linearizability check of %d operations returned %s", len(ops), result)
	}
}

func TestMigrateUnderLoad(t *testing.T) {
	for _, c := range []struct {
		version             string
		order               []int // 0 is the leader
		kill, walDir, again bool  // again: etcd is started again on the first member while that waits
	}{
		{version: "3.4", order: []int{1, 2, 0}},
		{version: "3.4", order: []int{0, 1, 2}, kill: true, walDir: true},
		{version: "3.5", order: []int{1, 2, 0}},
		{version: "3.6", order: []int{0, 1, 2}, kill: true, walDir: true},
		{version: "3.7", order: []int{1, 0, 2}, again: true},
		{version: "3.5", order: []int{0}, kill: true},
		{version: "3.7", order: []int{0}, walDir: true},
		{version: "3.6", order: []int{4, 0, 2, 1, 3}, kill: true},
	} {
		t.Run(fmt.Sprint(c.version, c.order), func(t *testing.T) {
			t.Parallel()
			s := newMigration(t, c.version, len(c.order), c.walDir)
			first := s.members[0]
			if _, err := first.lease.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 7, TTL: 3600}); err != nil {
				t.Fatal(err)
			}
			leased, err := first.kv.Put(t.Context(), &pb.PutRequest{Key: []byte("leased"), Lease: 7})
			if err != nil {
				t.Fatal(err)
			}
			h := &registerHistory{revisions: map[string]int64{}}
			ctx, cancel := context.WithCancel(t.Context())
			var clients sync.WaitGroup
			stop := func() { cancel(); clients.Wait() }
			defer stop()
			for _, m := range slices.Concat(s.members, s.members) {
				clients.Go(func() {
					for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
						h.call(m, rand.IntN(2) == 0)
					}
				})
			}
			progress := func() {
				want := h.acknowledged.Load() + 120
				s.until(t, "acknowledged writes", func() bool { return h.acknowledged.Load() >= want })
			}
			progress()
			revision := leased.Header.Revision + 100
			kept, terms := map[*member]string{}, map[*member]uint64{}
			for _, m := range s.members {
				kept[m], terms[m] = s.identity(t, m, revision)
			}
			for n, i := range c.order {
				m := s.members[i]
				s.restart(t, m, c.kill, balsaServer()...)
				if n < len(c.order)/2 && !*etcdTwice {
					s.awaitLog(t, m, "waiting for a majority of the etcd cluster")
				}
				progress()
				if c.again && n == 0 {
					s.restart(t, m, true, etcdOf(t, c.version))
					m.await(t, s.cluster)
					s.restart(t, m, false, balsaServer()...)
				}
			}
			stop()
			for _, m := range s.members {
				if got, term := s.identity(t, m, revision); got != kept[m] || term < terms[m] {
					t.Errorf("got %s in term %d\nwant %s in term %d or later", got, term, kept[m], terms[m])
				}
			}
			h.check(t, first, leased.Header.Revision+1)
			if *etcdTwice {
				return
			}
			for _, m := range s.members {
				s.restart(t, m, true, etcdOf(t, c.version))
				if s.exitCode(t, m) == 0 {
					t.Fatalf("etcd has run on a converted directory\n%s", s.running[m].Log.Tail())
				}
			}
		})
	}
}
