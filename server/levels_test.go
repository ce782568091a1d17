package server

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/long"
	"github.com/balsa-raft/balsa/internal/loopback"
	"github.com/balsa-raft/balsa/internal/released"
	"github.com/balsa-raft/balsa/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// grant proposes a lease, which is of level 2.
func (s *testServer) grant(t *testing.T, id int64) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := pb.NewLeaseClient(s.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: 60})
	return err
}

// mustRefuse checks that no lease is granted, and that the error says why. An earlier refusal may still count for
// a moment.
func (s *testServer) mustRefuse(t *testing.T, want string) {
	t.Helper()
	var err error
	defer func() {
		if t.Failed() {
			t.Logf("last: %v", err)
		}
	}()
	eventually(t, want, func() bool {
		err = s.grant(t, 1)
		if err == nil || s.store.Level() != 1 {
			t.Fatalf("a lease is granted, or %v; the store has level %d", err, s.store.Level())
		}
		return status.Code(err) == codes.FailedPrecondition && strings.Contains(status.Convert(err).Message(), want)
	})
}

// TestFirstUseWaitsForAllMembers: the first use of a new command waits for each member that has data. After that
// it waits for no member.
func TestFirstUseWaitsForAllMembers(t *testing.T) {
	t.Parallel()
	one := startFounder(t, nil)
	two := one.join(t, false)
	three := one.join(t, true)
	eventually(t, "two voters", func() bool { return one.voters() == 2 })
	unstarted := one.add(t, false) // which does not count
	_, err := pb.NewLeaseClient(one.conn).LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: 1})
	if status.Convert(err).Message() != kv.ErrLeaseNotFound.Error() {
		t.Errorf("revoked a lease that there is not: %v", err)
	}
	if err := three.Server.Close(); err != nil {
		t.Fatal(err)
	}
	one.mustRefuse(t,
		fmt.Sprintf("start %s (%x), which does not answer (connect: connection refused)",
			three.config.Name, three.config.ID))
	three = open(t, three.config)
	<-three.Ready()
	eventually(t, "a lease to be granted", func() bool {
		err := two.grant(t, 1)
		return err == nil || strings.HasSuffix(err.Error(), kv.ErrLeaseExists.Error()) // after an unknown outcome
	})
	if err := three.Server.Close(); err != nil {
		t.Fatal(err)
	}
	for i, s := range []*testServer{one, two} {
		if err := s.grant(t, int64(10+i)); err != nil {
			t.Errorf("with a member that is down: %v", err)
		}
	}
	if m := one.roster().find(unstarted.ID); m == nil {
		t.Error("the member that has not started is none, and nothing was tried")
	}
}

// oldPeer is a node with an empty store and another member that runs 0.1.0.
type oldPeer struct {
	node
	store
	dialled atomic.Int64
}

func (o *oldPeer) Read(context.Context, balsa.Level) (balsa.Index, error) { return 1, nil }
func (o *oldPeer) Level() int                                             { return 1 }
func (o *oldPeer) Members() []kv.MemberAttributes                         { return nil }
func (o *oldPeer) Status() balsa.Status {
	return balsa.Status{ID: 1, Members: []balsa.Member{{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 1}}}
}

func (o *oldPeer) Dial(context.Context, balsa.NodeID) (net.Conn, error) {
	o.dialled.Add(1)
	return nil, fmt.Errorf("no conversation: %w", balsa.ErrNoConversation)
}

// TestRefusalIsRemembered: however many clients try for the first time, the members are asked once, and again only
// after a while.
func TestRefusalIsRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &oldPeer{}
		m := &member{node: n, store: n, levels: newLevels(), timeout: patience}
		for round := range int64(3) {
			var clients sync.WaitGroup
			for range 100 {
				clients.Go(func() {
					_, err := m.mayPropose(t.Context(), kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1, TTL: 1}})
					want := "balsa: there are no leases and alarms before every member understands them: " +
						"upgrade member 2"
					if status.Convert(err).Message() != want {
						t.Errorf("%v, want %q", err, want)
					}
				})
			}
			clients.Wait()
			if got := n.dialled.Load(); got != round+1 {
				t.Errorf("round %d: %d connections", round, got)
			}
			time.Sleep(refusalAge)
		}
	})
}

// inUse is a store that has had a lease.
type inUse struct{ store }

func (inUse) Level() int { return 2 }

// TestKnownCommandsAskNobody: what 0.1.0 can read, and what is already in use, is proposed without
// asking. There is no member to ask here.
func TestKnownCommandsAskNobody(t *testing.T) {
	for command, m := range map[*kv.Command]*member{
		{Put: &kv.PutRequest{}}:                 {},
		{LeaseGrant: &kv.LeaseGrantRequest{}}:   {store: inUse{}},
		{KeepLeases: &kv.KeepLeasesRequest{}}:   {store: inUse{}},
		{LeaseRevoke: &kv.LeaseRevokeRequest{}}: {store: inUse{}},
	} {
		if _, err := m.mayPropose(t.Context(), *command); err != nil {
			t.Errorf("%+v: %v", command, err)
		}
	}
}

// releasedServer is a member that runs the program of 0.1.0, in a process of its own.
type releasedServer struct {
	t    *testing.T
	cmd  *exec.Cmd
	said *logBuffer
}

// logBuffer is what a process has written so far.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// startReleased starts the member of a configuration of foundersOf as another program.
func startReleased(t *testing.T, program string, c Config) *releasedServer {
	t.Helper()
	var initial []string
	for _, m := range c.Members {
		initial = append(initial, m.Name+"="+m.PeerURLs[0])
	}
	self, _ := c.member(c.ID)
	r := &releasedServer{t: t, said: &logBuffer{}}
	r.cmd = exec.Command(program, "server", "--name", c.Name, "--data-dir", c.Dir,
		"--listen-client-urls", "http://"+loopback.Address(t), "--listen-peer-urls", self.PeerURLs[0],
		"--initial-advertise-peer-urls", self.PeerURLs[0],
		"--initial-cluster", strings.Join(initial, ","), "--initial-cluster-token", foundersToken)
	r.cmd.Stdout, r.cmd.Stderr = r.said, r.said
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.cmd.Process.Kill()
		r.cmd.Wait()
	})
	return r
}

func (r *releasedServer) awaitReady() *releasedServer {
	r.t.Helper()
	eventually(r.t, "the released program",
		func() bool { return strings.Contains(r.said.String(), "ready to serve client requests") })
	return r
}

// stop ends the process as systemctl does.
func (r *releasedServer) stop() {
	r.t.Helper()
	r.cmd.Process.Signal(syscall.SIGTERM)
	if err := r.cmd.Wait(); err != nil {
		r.t.Fatalf("%v\n%s", err, r.said)
	}
}

// TestFirstUseWaitsForTheUpgrade: while one member runs 0.1.0, the cluster takes no command that
// 0.1.0 cannot read, and each member can go back. When all members are upgraded, it takes such commands. After
// the first one, the released program does not run on the folders.
func TestFirstUseWaitsForTheUpgrade(t *testing.T) {
	long.Test(t)
	if testing.Short() {
		t.Skip("starts processes")
	}
	t.Parallel()
	old := released.Named(t, "0.1.0").Build(t, "./cmd/balsa")
	configs := foundersOf(t, 3)
	id := func(i int) string { return fmt.Sprintf("m%d (%x)", i, configs[i].ID) }
	one, two := open(t, configs[0]), open(t, configs[1])
	three := startReleased(t, old, configs[2]).awaitReady()
	<-one.Ready()
	<-two.Ready()
	one.mustRefuse(t, "upgrade "+id(2))
	two.mustRefuse(t, "upgrade "+id(2))

	if err := two.Server.Close(); err != nil {
		t.Fatal(err)
	}
	back := startReleased(t, old, configs[1]).awaitReady()
	one.mustRefuse(t, "upgrade "+id(1))
	three.stop()
	upgraded := open(t, configs[2])
	<-upgraded.Ready()
	upgraded.mustRefuse(t, "upgrade "+id(1))
	back.stop()
	one.mustRefuse(t, "start "+id(1))
	two = open(t, configs[1])
	<-two.Ready()
	eventually(t, "a lease to be granted", func() bool {
		err := one.grant(t, 7)
		return err == nil || strings.HasSuffix(err.Error(), kv.ErrLeaseExists.Error()) // after an unknown outcome
	})

	if err := two.Server.Close(); err != nil {
		t.Fatal(err)
	}
	late := startReleased(t, old, configs[1])
	err := late.cmd.Wait()
	if err == nil || !strings.Contains(late.said.String(),
		"is not a command that this program can read") { // docs/operating.md has its words
		t.Errorf("on a folder that it cannot read the released program ends with %v\n%s", err, late.said)
	}
	again := open(t, configs[1])
	<-again.Ready()
	eventually(t, "the lease to be there", func() bool {
		_, there := again.store.(*kv.Store).Lease(7)
		return there
	})
}
