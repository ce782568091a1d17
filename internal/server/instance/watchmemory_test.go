package instance

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestWatchWaitsForMemory: while other calls hold the budget, small events flow and a large one waits. In the end
// nothing stays charged.
func TestWatchWaitsForMemory(t *testing.T) { simulate(t, testWatchWaitsForMemory) }

func testWatchWaitsForMemory(t *testing.T) {
	s := start(t, nil)
	w := newWatcher(t, pb.NewWatchClient(s.conn))
	c, large := caller{t, s.conn}, strings.Repeat("x", 500<<10)
	c.call("Put", fmt.Sprintf(`key: "large" value: %q`, large))
	w.create(&pb.WatchCreateRequest{Key: []byte("small")})
	w.expect("0 @2 created")

	s.WatchMemory.Events.Add(1 << 50)
	w.create(&pb.WatchCreateRequest{Key: []byte("large"), StartRevision: 1})
	w.expect("1 @2 created")
	c.call("Put", `key: "small" value: "1"`)
	w.expect("0 @3 PUT small=1")
	s.WatchMemory.Events.Add(-1 << 50)
	w.expect("1 @2 PUT large=" + large)

	w.send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{}}})
	w.expect("0 @3 canceled")
	w.create(&pb.WatchCreateRequest{Key: []byte("a"), WatchId: 1})
	w.expect("-1 @3 created canceled: mvcc: duplicate watch ID provided on the WatchStream")
	w.create(&pb.WatchCreateRequest{Key: []byte("a")})
	w.expect("2 @3 created")
	s.conn.Close()
	eventually(t, "no memory for watches", func() bool {
		return s.WatchMemory.Watchers.Held() == 0 && s.WatchMemory.Events.Load() == 0 && s.Budget.Held() == 0
	})
}

// writeMany applies puts of long keys under a lease.
func writeMany(t *testing.T, s *testServer, lease int64, keys, keyBytes int) {
	t.Helper()
	for first := 0; first < keys; first += 100 {
		txn := &kv.TxnRequest{}
		for i := first; i < min(keys, first+100); i++ {
			key := fmt.Appendf(nil, "%06d%s", i, strings.Repeat("k", keyBytes))
			txn.Success = append(txn.Success, kv.Op{Put: &kv.PutRequest{Key: key, Lease: lease}})
		}
		if r, err := s.node.Propose(t.Context(), kv.Command{Txn: txn}); err != nil || r.Value.Err != nil {
			t.Fatal(err, r.Value.Err)
		}
	}
}

// TestKeysOfALargeLease: a follower returns more keys than fit in a message between members.
func TestKeysOfALargeLease(t *testing.T) { simulate(t, testKeysOfALargeLease) }

func testKeysOfALargeLease(t *testing.T) {
	leader := startInitialMember(t, nil)
	follower := leader.join(t, false)
	eventually(t, "two voters", func() bool { return leader.voters() == 2 })
	id := newHolder(t, leader).grant(600)
	writeMany(t, leader, id, 600, 8<<10)
	eventually(t, "the keys", func() bool {
		r, err := pb.NewLeaseClient(follower.conn).LeaseTimeToLive(t.Context(),
			&pb.LeaseTimeToLiveRequest{ID: id, Keys: true}, grpc.MaxCallRecvMsgSize(8<<20))
		if status.Code(err) == codes.ResourceExhausted || err == nil && (len(r.Keys) != 600 || r.TTL <= 0) {
			t.Fatalf("%d keys, %d s: %v", len(r.GetKeys()), r.GetTTL(), err)
		}
		return err == nil
	})
}

// TestListsAreCharged: a response that grows with the stored data is charged, and fails if that does not fit.
func TestListsAreCharged(t *testing.T) { simulate(t, testListsAreCharged) }

func testListsAreCharged(t *testing.T) {
	s := start(t, nil)
	leases, users := rpc.NewLeaseService(s.Member), rpc.NewAuthService(s.Member)
	id := newHolder(t, s).grant(600)
	writeMany(t, s, id, 10, 2<<10)
	client, ctx := pb.NewAuthClient(s.conn), t.Context()
	client.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: "r"})
	client.UserAdd(ctx, &pb.AuthUserAddRequest{Name: "u", Options: &authpb.UserAddOptions{NoPassword: true}})
	client.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{
		Name: "r", Perm: &authpb.Permission{Key: []byte("a")},
	})
	for name, call := range map[string]func(context.Context) (any, error){
		"LeaseTimeToLive": func(ctx context.Context) (any, error) {
			return leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		},
		"LeaseLeases": func(ctx context.Context) (any, error) {
			return leases.LeaseLeases(&callctx.Unary{Context: ctx}, nil)
		},
		"UserList": func(ctx context.Context) (any, error) { return users.UserList(ctx, nil) },
		"RoleList": func(ctx context.Context) (any, error) { return users.RoleList(ctx, nil) },
		"RoleGet": func(ctx context.Context) (any, error) {
			return users.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: "r"})
		},
	} {
		var account budget.Account
		account.Open(&s.Budget.Budget, nil)
		if _, err := call(budget.With(ctx, &account)); err != nil || account.Used() == 0 {
			t.Errorf("%s has charged %d bytes: %v", name, account.Used(), err)
		}
		account.Close()
		if _, err := call(budget.With(ctx, &account)); err != budget.ErrClosed {
			t.Errorf("%s without memory: %v", name, err)
		}
	}
	for _, p := range askSpace(t, s, &usagepb.Question{}).Prefixes {
		if len(p.Prefix) > rpc.UsageKeyBytesMax {
			t.Errorf("the usage has a prefix of %d bytes", len(p.Prefix))
		}
	}
}
