package server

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

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/status"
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

// TestStrangersAfterAStart: a member that has just started has not read in its log yet that authentication is on.
// Nobody may use that, and users do not notice it.
func TestStrangersAfterAStart(t *testing.T) { simulate(t, testStrangersAfterAStart) }

func testStrangersAfterAStart(t *testing.T) {
	configs := pairOf(t)
	var pair [2]*testServer
	for i := range pair {
		keysInMemory(&configs[i]) // a store on disk knows the users at once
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
		t.Fatal("it knows at once that authentication is on, so this shows nothing")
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

// lateRights is the store of a member that lags, and has not heard that authentication is on.
type lateRights struct {
	raftnode.Store
	late atomic.Bool
}

func (l *lateRights) Auth() *auth.State {
	if l.late.Load() {
		return auth.New()
	}
	return l.Store.Auth()
}

// TestStrangersAtAMemberThatLags: authentication was turned on at another member a moment ago.
func TestStrangersAtAMemberThatLags(t *testing.T) { simulate(t, testStrangersAtAMemberThatLags) }

func testStrangersAtAMemberThatLags(t *testing.T) {
	config := testConfig(t)
	rights := &lateRights{}
	s := openOver(t, config, func(st raftnode.Store) raftnode.Store {
		rights.Store = st
		return rights
	})
	<-s.Ready()
	c, root, _ := s.withUsers(t)
	// It hears of it with whatever it waits for.
	read := func(context.Context) error {
		rights.late.Store(false)
		return nil
	}
	propose := func(ctx context.Context, c kv.Command) (balsa.Result[kv.Response], error) {
		defer rights.late.Store(false)
		return s.node.Node.Propose(ctx, c)
	}
	s.node.read.Store(&read)
	s.node.propose.Store(&propose)
	for _, method := range []string{
		"Snapshot", "MemberRemove", "MemberUpdate", "MemberPromote", "MoveLeader", "Downgrade", "Alarm",
		"Compact", "UserAdd", "AuthDisable", "Range", "RangeStream", "Put", "DeleteRange", "Txn", "LeaseRevoke",
		"LeaseKeepAlive",
	} {
		rights.late.Store(true)
		s.rejectsUnauthenticated(t, method)
	}
	for _, call := range [][2]string{
		{"Put", `key:"a"`}, {"Txn", `success:{request_put:{key:"a"}}`}, {"DeleteRange", `key:"a"`},
		{"Range", `key:"a"`}, {"Compact", `revision:2`}, {"Lock", `name:"l"`},
	} {
		rights.late.Store(true)
		c.mustCall(call[0], call[1], "token", root)
	}
}

// lateKeys is the store of a member that knows a lease's keys only from the second look on.
type lateKeys struct {
	raftnode.Store
	looked atomic.Bool
}

func (l *lateKeys) VisitLeaseKeys(id int64, visit func(string) bool) {
	if l.looked.Swap(true) {
		l.Store.VisitLeaseKeys(id, visit)
	}
}

// TestLeaseKeysAreForReaders: the keys in the response count, and not those that this member knew before it.
func TestLeaseKeysAreForReaders(t *testing.T) { simulate(t, testLeaseKeysAreForReaders) }

func testLeaseKeysAreForReaders(t *testing.T) {
	config := testConfig(t)
	keys := &lateKeys{}
	s := openOver(t, config, func(st raftnode.Store) raftnode.Store {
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

// TestRenewalsThroughAMemberThatLags: it passes on what a client without a user wants, and hears that authentication is
// on after the member that keeps the leases.
func TestRenewalsThroughAMemberThatLags(t *testing.T) {
	simulate(t, testRenewalsThroughAMemberThatLags)
}

func testRenewalsThroughAMemberThatLags(t *testing.T) {
	var all [2]*testServer
	var rights [2]*lateRights
	for i, config := range pairOf(t) {
		rights[i] = &lateRights{}
		all[i] = openOver(t, config, func(st raftnode.Store) raftnode.Store {
			rights[i].Store = st
			return rights[i]
		})
	}
	<-all[0].Ready()
	<-all[1].Ready()
	follows := 0
	if all[0].leads() {
		follows = 1
	}
	id := newHolder(t, all[follows]).grant(60)
	_, root, _ := all[1-follows].withUsers(t)
	rights[follows].late.Store(true)
	anonymous := make(chan error, 1)
	go func() {
		stream, err := pb.NewLeaseClient(all[follows].conn).LeaseKeepAlive(t.Context())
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
		t.Fatalf("it is answered by a member that does not know better: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	rights[follows].late.Store(false)
	if err := <-anonymous; status.Convert(err).Message() != "etcdserver: user name is empty" {
		t.Errorf("a lease is renewed without a user: %v", err)
	}
	c := caller{t, all[follows].conn}
	c.mustCall("LeaseKeepAlive", fmt.Sprintf("ID:%d", id), "token", root)
}
