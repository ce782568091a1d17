package instance

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// smallMemory has space for about 1,500 leases.
func smallMemory(c *Config) { c.MemoryBytes = 2 << 20 }

func grantAt(t *testing.T, conn *grpc.ClientConn) error {
	_, err := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 86400})
	return err
}

// revokeAll lists the leases, renews one, revokes all, and returns their number.
func revokeAll(t *testing.T, s *testServer) int {
	t.Helper()
	client := pb.NewLeaseClient(s.conn)
	list, err := client.LeaseLeases(t.Context(), &pb.LeaseLeasesRequest{})
	if err != nil || len(list.Leases) == 0 || list.Header.GetRevision() == 0 {
		t.Fatalf("%d leases are listed: %v", len(list.GetLeases()), err)
	}
	if ttls := newHolder(t, s).renew(list.Leases[0].ID); ttls[0] <= 0 {
		t.Errorf("a renewal has the TTL %d", ttls[0])
	}
	for _, l := range list.Leases {
		if _, err := client.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: l.ID}); err != nil {
			t.Fatal(err)
		}
	}
	return len(list.Leases)
}

// TestLeakedLeases: their client is rejected and named. Others get leases, and all can read, write and clean up.
func TestLeakedLeases(t *testing.T) { simulate(t, testLeakedLeases) }

func testLeakedLeases(t *testing.T) {
	s := start(t, smallMemory)
	greedy := dialFrom(t, s, greedyHost)
	leaked := leakUntilRefused(t, func() error { return grantAt(t, greedy) })
	if bytes := int64(leaked) * admit.LeaseBytes; bytes < s.Budget.Limit()/5 || bytes > s.Budget.Limit()*2/5 {
		t.Errorf("%d leases were granted", leaked)
	}
	expectText(t, fmt.Sprint(grantAt(t, greedy)), "of them to this client, "+greedyHost)
	for range 20 {
		if err := grantAt(t, s.conn); err != nil {
			t.Fatalf("another client: %v", err)
		}
	}
	c := caller{t, greedy}
	c.mustCall("Put", `key:"a"`)
	c.mustCall("Range", `key:"a"`)
	expectText(t, findingsOf(t.Context(), t, s, "refused-calls"), "leases. The client "+greedyHost+" held the most")
	expectText(t, findingsOf(t.Context(), t, s, "memory-share"), "The client "+greedyHost+" holds the most")

	if n := revokeAll(t, s); n != leaked+20 {
		t.Errorf("%d of %d leases are listed", n, leaked+20)
	}
	time.Sleep(3 * time.Second)
	if found := findingsOf(t.Context(), t, s, "memory-share"); found != "" {
		t.Errorf("without leases: %s", found)
	}
	if err := grantAt(t, greedy); err != nil {
		t.Errorf("without leases: %v", err)
	}
}

// TestTooManyLeases: a member whose memory is filled by leases from elsewhere names them, and can be cleaned up.
func TestTooManyLeases(t *testing.T) { simulate(t, testTooManyLeases) }

func testTooManyLeases(t *testing.T) {
	s := start(t, func(c *Config) { c.MemoryBytes = 1 << 20 })
	leases := s.Budget.Limit() / admit.LeaseBytes
	for id := range leases {
		grant := &kv.LeaseGrantRequest{ID: -1 - id, TTL: 86400}
		if r, err := s.node.Propose(t.Context(), kv.Command{LeaseGrant: grant}); err != nil || r.Value.Err != nil {
			t.Fatal(err, r.Value.Err)
		}
	}
	time.Sleep(time.Second)
	expectText(t, fmt.Sprint(grantAt(t, s.conn)), "leases take")
	expectText(t, findingsOf(t.Context(), t, s, "memory-share"), "leases take")
	caller{t, s.conn}.mustCall("Range", `key:"a"`)
	if n := revokeAll(t, s); int64(n) != leases {
		t.Errorf("%d of %d leases are listed", n, leases)
	}
	time.Sleep(time.Second)
	caller{t, s.conn}.mustCall("Put", `key:"a"`)
}

// TestUsersHaveAShare: beyond it, they can be read and deleted.
func TestUsersHaveAShare(t *testing.T) { simulate(t, testUsersHaveAShare) }

func testUsersHaveAShare(t *testing.T) {
	s := start(t, smallMemory)
	client, added := pb.NewAuthClient(s.conn), 0
	name := func(i int) string { return fmt.Sprint(i, strings.Repeat("u", 4000)) }
	add := func() error {
		added++
		r := &pb.AuthUserAddRequest{Name: name(added), Options: &authpb.UserAddOptions{NoPassword: true}}
		_, err := client.UserAdd(t.Context(), r)
		return err
	}
	if n := leakUntilRefused(t, add); n < 50 {
		t.Errorf("only %d users were added", n)
	}
	expectText(t, fmt.Sprint(add()), "users, roles and permissions take")
	expectText(t, findingsOf(t.Context(), t, s, "memory-share"), "users, roles and permissions take")
	caller{t, s.conn}.mustCall("Put", `key:"a"`)
	for i := range 40 {
		if _, err := client.UserDelete(t.Context(), &pb.AuthUserDeleteRequest{Name: name(i + 1)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := add(); err != nil {
		t.Errorf("after some were deleted: %v", err)
	}
}
