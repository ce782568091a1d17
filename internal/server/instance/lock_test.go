package instance

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// locker is a client of the Lock and Election services, with its own lease.
type locker struct {
	t     *testing.T
	conn  *grpc.ClientConn
	lease int64
}

func newLocker(t *testing.T, s *testServer) *locker {
	t.Helper()
	return &locker{t, s.conn, newHolder(t, s).grant(600)}
}

func (l *locker) lock(ctx context.Context, name string) (key []byte, err error) {
	r := &concurrencypb.LockResponse{}
	err = l.conn.Invoke(ctx, "/v3lockpb.Lock/Lock", &concurrencypb.LockRequest{Name: []byte(name), Lease: l.lease}, r)
	return r.Key, err
}

func (l *locker) campaign(ctx context.Context, name string) (*concurrencypb.LeaderKey, error) {
	r := &concurrencypb.CampaignResponse{}
	err := l.conn.Invoke(ctx, "/v3electionpb.Election/Campaign",
		&concurrencypb.CampaignRequest{Name: []byte(name), Lease: l.lease}, r)
	return r.Leader, err
}

// awaitQueue waits until a queue has want keys.
func awaitQueue(t *testing.T, conn *grpc.ClientConn, name string, want int64) {
	t.Helper()
	var got int64
	for end := time.Now().Add(testTimeout); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		r, err := pb.NewKVClient(conn).Range(t.Context(),
			&pb.RangeRequest{Key: []byte(name + "/"), RangeEnd: []byte(name + "0"), CountOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		if got = r.Count; got == want {
			return
		}
	}
	t.Fatalf("the queue %s has %d keys, want %d", name, got, want)
}

// TestWaitersThatGoLeaveNoKey: the key of a client that has disconnected would block all waiters behind it.
func TestWaitersThatGoLeaveNoKey(t *testing.T) { simulate(t, testWaitersThatGoLeaveNoKey) }

func testWaitersThatGoLeaveNoKey(t *testing.T) {
	s := start(t, nil)
	holds, gives, next := newLocker(t, s), newLocker(t, s), newLocker(t, s)
	for name, wait := range map[string]func(*locker, context.Context) error{
		"l": func(l *locker, ctx context.Context) error { _, err := l.lock(ctx, "l"); return err },
		"e": func(l *locker, ctx context.Context) error { _, err := l.campaign(ctx, "e"); return err },
	} {
		if err := wait(holds, t.Context()); err != nil {
			t.Fatal(err)
		}
		waiting, giveUp := context.WithCancel(t.Context())
		ended := make(chan error, 2)
		go func() { ended <- wait(gives, waiting) }()
		awaitQueue(t, s.conn, name, 2)
		go func() { ended <- wait(next, t.Context()) }()
		awaitQueue(t, s.conn, name, 3)
		giveUp()
		if err := <-ended; status.Code(err) != codes.Canceled {
			t.Errorf("%s: the canceled waiter got %v", name, err)
		}
		awaitQueue(t, s.conn, name, 2)
		if _, err := pb.NewKVClient(s.conn).DeleteRange(t.Context(),
			&pb.DeleteRangeRequest{Key: fmt.Appendf(nil, "%s/%x", name, holds.lease)}); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err != nil {
			t.Errorf("%s: the next waiter got %v", name, err)
		}
	}
}

// TestLockOfALeaseThatHasEnded: a client whose lease expires while it waits does not get the lock.
func TestLockOfALeaseThatHasEnded(t *testing.T) { simulate(t, testLockOfALeaseThatHasEnded) }

func testLockOfALeaseThatHasEnded(t *testing.T) {
	s := start(t, nil)
	holds, waits := newLocker(t, s), newLocker(t, s)
	key, err := holds.lock(t.Context(), "l")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { _, err := waits.lock(t.Context(), "l"); ended <- err }()
	awaitQueue(t, s.conn, "l", 2)
	if _, err := pb.NewLeaseClient(s.conn).LeaseRevoke(t.Context(),
		&pb.LeaseRevokeRequest{ID: waits.lease}); err != nil {
		t.Fatal(err)
	}
	if _, err := pb.NewKVClient(s.conn).DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: key}); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; status.Convert(err).Message() != rpc.ErrLockExpired.Error() {
		t.Errorf("got %v", err)
	}
}

// TestLocksAreHeldByOne: among many contending clients, one holds the lock at a time, and each gets it eventually.
func TestLocksAreHeldByOne(t *testing.T) { simulate(t, testLocksAreHeldByOne) }

func testLocksAreHeldByOne(t *testing.T) {
	s := start(t, nil)
	var held sync.Mutex
	var wait sync.WaitGroup
	for range 20 {
		l := newLocker(t, s)
		wait.Go(func() {
			for range 5 {
				key, err := l.lock(t.Context(), "l")
				if err != nil {
					t.Error(err)
					return
				}
				if !held.TryLock() {
					t.Error("two clients hold the lock")
					return
				}
				if _, err := pb.NewKVClient(l.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("work")}); err != nil {
					t.Error(err)
				}
				held.Unlock()
				if err := l.conn.Invoke(t.Context(), "/v3lockpb.Lock/Unlock", &concurrencypb.UnlockRequest{Key: key},
					&concurrencypb.UnlockResponse{}); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wait.Wait()
	awaitQueue(t, s.conn, "l", 0)
}

// TestWaitersAreNotifiedOfShutdown: clients that wait for a lock are notified, because they can wait at another
// member.
func TestWaitersAreNotifiedOfShutdown(t *testing.T) {
	simulate(t, testWaitersAreNotifiedOfShutdown)
}

func testWaitersAreNotifiedOfShutdown(t *testing.T) {
	s := start(t, nil)
	holds, waits := newLocker(t, s), newLocker(t, s)
	if _, err := holds.lock(t.Context(), "l"); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { _, err := waits.lock(t.Context(), "l"); ended <- err }()
	awaitQueue(t, s.conn, "l", 2)
	s.Close()
	if err := <-ended; status.Code(err) != codes.Unavailable {
		t.Errorf("got %v", err)
	}
}
