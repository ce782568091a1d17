package instance

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// rejectsUnauthenticated fails the test if an unauthenticated client can make one of the calls.
func (s *testServer) rejectsUnauthenticated(t *testing.T, calls ...string) {
	t.Helper()
	for name := range rpcinfo.Methods {
		if method := path.Base(name); strings.Contains(" "+strings.Join(calls, " ")+" ", " "+method+" ") {
			got := s.firstError(t, name, false, true)
			if got != "etcdserver: user name is empty" {
				t.Errorf("%s without a user: %q", method, got)
			}
		}
	}
}

// TestAnonymousClientsAfterAStart: a member that has just started has not yet applied the entry that enables
// authentication. Anonymous clients cannot exploit that, and users do not notice it.
func TestAnonymousClientsAfterAStart(t *testing.T) { simulate(t, testAnonymousClientsAfterAStart) }

func testAnonymousClientsAfterAStart(t *testing.T) {
	configs := pairOf(t)
	var pair [2]*testServer
	for i := range pair {
		losesStore(&configs[i]) // or it would know the users at once
		pair[i] = open(t, configs[i])
	}
	<-pair[0].Ready()
	<-pair[1].Ready()
	_, root, _ := pair[0].withUsers(t)
	for _, s := range pair {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	s := open(t, configs[0])
	if s.Store.Auth().Enabled() {
		t.Fatal("the member already knows that authentication is on, so the test proves nothing")
	}
	var all sync.WaitGroup
	for _, method := range []string{"Snapshot", "MemberRemove", "Compact", "LeaseGrant", "Put"} {
		all.Go(func() { s.rejectsUnauthenticated(t, method) })
	}
	synctest.Wait() // the calls have started
	open(t, configs[1])
	c := caller{t, s.conn}
	for got := ""; !strings.HasPrefix(got, "header"); {
		if got = c.call("Put", `key:"a"`, "token", root); strings.Contains(got, "user") {
			t.Fatal(got)
		}
	}
	all.Wait()
}

// staleAuthStore is the store of a lagging member that does not know yet that authentication is on.
type staleAuthStore struct {
	part.Store
	late atomic.Bool
}

func (l *staleAuthStore) Auth() *auth.State {
	if l.late.Load() {
		return auth.New()
	}
	return l.Store.Auth()
}

// TestAnonymousClientsAtALaggingMember: authentication was turned on at another member a moment ago.
func TestAnonymousClientsAtALaggingMember(t *testing.T) {
	simulate(t, testAnonymousClientsAtALaggingMember)
}

func testAnonymousClientsAtALaggingMember(t *testing.T) {
	config := testConfig(t)
	store := &staleAuthStore{}
	s := openOver(t, config, func(st part.Store) part.Store {
		store.Store = st
		return store
	})
	<-s.Ready()
	c, root, _ := s.withUsers(t)
	// Any read or proposal makes the member catch up.
	read := func(context.Context) error {
		store.late.Store(false)
		return nil
	}
	propose := func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
		defer store.late.Store(false)
		return s.node.Node.Propose(ctx, c)
	}
	s.node.read.Store(&read)
	s.node.propose.Store(&propose)
	for _, method := range []string{
		"Snapshot", "MemberRemove", "MemberUpdate", "MemberPromote", "MoveLeader", "Downgrade", "Alarm",
		"Compact", "UserAdd", "AuthDisable", "Range", "RangeStream", "Put", "DeleteRange", "Txn", "LeaseRevoke",
		"LeaseKeepAlive",
	} {
		store.late.Store(true)
		s.rejectsUnauthenticated(t, method)
	}
	for _, call := range [][2]string{
		{"Put", `key:"a"`}, {"Txn", `success:{request_put:{key:"a"}}`}, {"DeleteRange", `key:"a"`},
		{"Range", `key:"a"`}, {"Compact", `revision:2`}, {"Lock", `name:"l"`},
	} {
		store.late.Store(true)
		c.mustCall(call[0], call[1], "token", root)
	}
}

// staleLeaseStore is the store of a member that knows a lease's keys only from the second query on.
type staleLeaseStore struct {
	part.Store
	looked atomic.Bool
}

func (l *staleLeaseStore) VisitLeaseKeys(id int64, visit func(string) bool) {
	if l.looked.Swap(true) {
		l.Store.VisitLeaseKeys(id, visit)
	}
}

// TestLeaseKeysAreForReaders: the keys in the response are authorized, not those that this member knew earlier.
func TestLeaseKeysAreForReaders(t *testing.T) { simulate(t, testLeaseKeysAreForReaders) }

func testLeaseKeysAreForReaders(t *testing.T) {
	config := testConfig(t)
	keys := &staleLeaseStore{}
	s := openOver(t, config, func(st part.Store) part.Store {
		keys.Store = st
		return keys
	})
	<-s.Ready()
	c, root, ann := s.withUsers(t)
	c.mustCall("LeaseGrant", `ID:7 TTL:600`, "token", root)
	c.mustCall("Put", `key:"a" lease:7`, "token", root)
	keys.looked.Store(false)
	if got := c.mustCall("LeaseTimeToLive", `ID:7 keys:true`, "token", ann); !strings.Contains(got, `keys:"a"`) {
		t.Errorf("a key that ann may read: %s", got)
	}
	c.mustCall("Put", `key:"z" lease:7`, "token", root)
	keys.looked.Store(false)
	if got := c.call("LeaseTimeToLive", `ID:7 keys:true`, "token", ann); got != denied {
		t.Errorf("a key that ann may not read: %s", got)
	}
}

// TestRenewalsThroughAMemberThatLags: the member forwards an anonymous client's renewal, and learns that authentication
// is on later than the active lessor.
func TestRenewalsThroughAMemberThatLags(t *testing.T) {
	simulate(t, testRenewalsThroughAMemberThatLags)
}

func testRenewalsThroughAMemberThatLags(t *testing.T) {
	var all [2]*testServer
	var stores [2]*staleAuthStore
	for i, config := range pairOf(t) {
		stores[i] = &staleAuthStore{}
		all[i] = openOver(t, config, func(st part.Store) part.Store {
			stores[i].Store = st
			return stores[i]
		})
	}
	<-all[0].Ready()
	<-all[1].Ready()
	follower := 0
	if all[0].isLeading() {
		follower = 1
	}
	id := newHolder(t, all[follower]).grant(60)
	_, root, _ := all[1-follower].withUsers(t)
	stores[follower].late.Store(true)
	anonymous := make(chan error, 1)
	go func() {
		stream, err := pb.NewLeaseClient(all[follower].conn).LeaseKeepAlive(t.Context())
		if err == nil {
			err = stream.Send(&pb.LeaseKeepAliveRequest{ID: id})
		}
		if err == nil {
			_, err = stream.Recv()
		}
		anonymous <- err
	}()
	select {
	case err := <-anonymous:
		t.Fatalf("the lagging member responded before it caught up: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	stores[follower].late.Store(false)
	if err := <-anonymous; status.Convert(err).Message() != "etcdserver: user name is empty" {
		t.Errorf("an anonymous client renewed a lease: %v", err)
	}
	c := caller{t, all[follower].conn}
	c.mustCall("LeaseKeepAlive", fmt.Sprintf("ID:%d", id), "token", root)
}
