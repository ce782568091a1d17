package conformance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// fieldCase is a problem that etcd users have hit in production, reproduced with a cluster of three processes.
type fieldCase struct {
	name string
	run  func(*testing.T, *dynamicCluster)
	// etcdFails describes what etcd does instead. If it is empty, etcd must pass the case too.
	etcdFails string
}

var fieldCases = []fieldCase{
	{name: "a watch gets more than a client takes at once", run: watchLargeBacklog,
		etcdFails: "it puts up to 1000 revisions into a response, and the client ends the stream, each time again"},
	{name: "a watch goes on after its revision was compacted", run: watchResumesAfterCompaction},
	{name: "a lease is renewed at a follower at once", run: renewAtFollower},
	{name: "a key that has another lease by now stays when the first one ends", run: secondLease},
	{name: "a lease that is renewed lives, and ends in time when it is not", run: leaseExpiresOnTime},
	{name: "a lease ends while there is no majority", run: leaseExpiresWithoutQuorum},
}

// TestField runs the cases against etcd and Balsa in parallel.
func TestField(t *testing.T) {
	t.Parallel() // it has its own clusters, and mostly waits
	clusters := []*dynamicCluster{
		newDynamicCluster(t, "fielde", []string{etcdProgram()}, "--unsafe-no-fsync", "--log-level=error"),
		newDynamicCluster(t, "fieldb", balsaServer()),
	}
	var both sync.WaitGroup
	for i, c := range clusters {
		c.startThree(t)
		both.Go(func() {
			for _, f := range fieldCases {
				if f.etcdFails == "" || i > 0 && !*etcdTwice {
					t.Run(f.name+"/"+[]string{"etcd", "Balsa"}[i], func(t *testing.T) { f.run(t, c) })
				}
			}
		})
	}
	both.Wait()
}

// three are the members of a cluster that startThree has started.
var three = []int{0, 1, 2}

func (c *dynamicCluster) startThree(t *testing.T) {
	t.Helper()
	for _, i := range three {
		c.start(t, i, "new", three...)
	}
	for _, i := range three {
		c.await(t, i, func(r result) bool { return r.code == 0 })
	}
}

// at returns an official client of these members.
func (c *dynamicCluster) at(t testing.TB, members ...int) *clientv3.Client {
	t.Helper()
	var endpoints []string
	for _, i := range members {
		endpoints = append(endpoints, c.client(i))
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, DialTimeout: waitTimeout, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(withRequestTimeout)},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// withRequestTimeout puts a deadline on each request, in case a member is down or never responds.
func withRequestTimeout(ctx context.Context, method string, request, response any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return invoke(ctx, method, request, response, conn, options...)
}

// retry calls try until it succeeds: requests fail for a while after the leader was killed.
func retry(t *testing.T, try func() error) {
	t.Helper()
	var err error
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if err = try(); err == nil {
			return
		}
	}
	t.Fatal(err)
}

// watchLargeBacklog: a watch must deliver four transactions of 1.2 MB to a client that accepts 4 MiB per message, which
// is gRPC's default.
func watchLargeBacklog(t *testing.T, c *dynamicCluster) {
	const large, transactions = 600_000, 4
	client := c.at(t, three...)
	var revisions []int64
	for i := range transactions {
		value := string(bytes.Repeat([]byte{byte('a' + i)}, large))
		r, err := client.Txn(t.Context()).Then(clientv3.OpPut("much/1", value), clientv3.OpPut("much/2", value)).
			Commit()
		if err != nil {
			t.Fatal(err)
		}
		revisions = append(revisions, r.Header.Revision)
	}
	for _, i := range three {
		conn, err := grpc.NewClient(c.client(i), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		stream, err := pb.NewWatchClient(conn).Watch(ctx)
		if err != nil {
			t.Fatal(err)
		}
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
			Key: []byte("much/"), RangeEnd: []byte("much0"), StartRevision: revisions[0], PrevKv: true,
		}}
		if err := stream.Send(&pb.WatchRequest{RequestUnion: create}); err != nil {
			t.Fatal(err)
		}
		passed := int64(0)
		for seen := 0; seen < transactions; {
			r, err := stream.Recv()
			if err != nil {
				t.Fatalf("at n%d, after %d of %d revisions: %v", i, seen, transactions, err)
			}
			if len(r.Events) > 0 {
				if r.Events[0].Kv.ModRevision <= passed {
					t.Errorf("at n%d comes revision %d after a header of %d: a client that goes on from there has "+
						"missed it", i, r.Events[0].Kv.ModRevision, passed)
				}
				passed = r.Header.Revision
			}
			if len(r.Events)%2 != 0 {
				t.Fatalf("at n%d a response has %d events: it ends within a revision", i, len(r.Events))
			}
			for k := 0; k < len(r.Events); k += 2 {
				if r.Events[k].Kv.ModRevision != revisions[seen] || r.Events[k+1].Kv.ModRevision != revisions[seen] {
					t.Fatalf("at n%d comes revision %d, and not %d", i, r.Events[k].Kv.ModRevision, revisions[seen])
				}
				seen++
			}
		}
	}
}

// watchResumesAfterCompaction: the member that served the watch of an idle key was down. When the client resumes, its
// revision has been compacted. The client must be notified.
func watchResumesAfterCompaction(t *testing.T, c *dynamicCluster) {
	client, watcher := c.at(t, 0, 1), c.at(t, 2)
	events := watcher.Watch(t.Context(), "quiet", clientv3.WithCreatedNotify())
	if r := <-events; !r.Created {
		t.Fatalf("the watch starts with %+v", r)
	}
	c.kill(2)
	var last int64
	for range 3 {
		retry(t, func() error {
			r, err := client.Put(t.Context(), "other", "value")
			if err == nil {
				last = r.Header.Revision
			}
			return err
		})
	}
	retry(t, func() error {
		_, err := client.Compact(t.Context(), last)
		if errors.Is(err, rpctypes.ErrCompacted) { // an earlier attempt succeeded
			return nil
		}
		return err
	})
	c.start(t, 2, "existing", three...)
	select {
	case r := <-events:
		if !r.Canceled || r.CompactRevision != last || !errors.Is(r.Err(), rpctypes.ErrCompacted) {
			t.Errorf("compacted up to %d, the watch gets %+v", last, r)
		}
	case <-time.After(waitTimeout):
		t.Errorf("the watch is silent")
	}
}

// renewAtFollower: a client that was granted a lease at one member can renew it at another one.
func renewAtFollower(t *testing.T, c *dynamicCluster) {
	needs(t, leaseMethods...)
	const ttl = 600
	var clients []*clientv3.Client
	for _, i := range three {
		clients = append(clients, c.at(t, i))
	}
	for n := range 60 {
		lease, err := clients[n%3].Grant(t.Context(), ttl)
		if err != nil {
			t.Fatal(err)
		}
		r, err := clients[(n+n/3)%3].KeepAliveOnce(t.Context(), lease.ID)
		if err != nil || r.TTL != ttl {
			t.Fatalf("granted at n%d, renewed at n%d: %v, %v", n%3, (n+n/3)%3, r, err)
		}
		left, err := clients[(n+n/9)%3].TimeToLive(t.Context(), lease.ID)
		if err != nil || left.GrantedTTL != ttl || left.TTL > ttl || left.TTL < ttl-int64(waitTimeout/time.Second) {
			t.Fatalf("what is left: %+v, %v", left, err)
		}
		if _, err := clients[n%3].Revoke(t.Context(), lease.ID); err != nil {
			t.Fatal(err)
		}
	}
}

// leaseTTL, in seconds, is slightly above the minimum TTL that servers grant.
const leaseTTL = 3

func grant(t *testing.T, client *clientv3.Client, ttl int64) clientv3.LeaseID {
	t.Helper()
	r, err := client.Grant(t.Context(), ttl)
	if err != nil || r.TTL != ttl {
		t.Fatalf("a lease of %d s: %v, %v", ttl, r, err)
	}
	return r.ID
}

func put(t *testing.T, client *clientv3.Client, key string, lease clientv3.LeaseID) int64 {
	t.Helper()
	r, err := client.Put(t.Context(), key, "value", clientv3.WithLease(lease))
	if err != nil {
		t.Fatal(err)
	}
	return r.Header.Revision
}

// awaitDeletion waits for the deletion of a key that was put at a revision, and returns the time.
func awaitDeletion(t *testing.T, client *clientv3.Client, key string, revision int64, within time.Duration) time.Time {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	for r := range client.Watch(ctx, key, clientv3.WithRev(revision+1)) {
		if r.Err() != nil {
			t.Fatal(r.Err())
		}
		for _, e := range r.Events {
			if e.Type == clientv3.EventTypeDelete {
				return time.Now()
			}
		}
	}
	t.Fatalf("%s is not deleted within %v", key, within)
	return time.Time{}
}

func secondLease(t *testing.T, c *dynamicCluster) {
	needs(t, leaseMethods...)
	client := c.at(t, three...)
	first, second := grant(t, client, leaseTTL), grant(t, client, 600)
	put(t, client, "moved", first)
	ends := put(t, client, "ends", first)
	put(t, client, "moved", second)
	awaitDeletion(t, client, "ends", ends, waitTimeout)
	r, err := client.Get(t.Context(), "moved")
	if err != nil || len(r.Kvs) != 1 || r.Kvs[0].Lease != int64(second) || r.Kvs[0].Version != 2 {
		t.Errorf("the key is now %v, %v", r, err)
	}
	left, err := client.TimeToLive(t.Context(), second, clientv3.WithAttachedKeys())
	if err != nil || fmt.Sprintf("%s", left.Keys) != "[moved]" {
		t.Errorf("the second lease: %+v, %v", left, err)
	}
}

func leaseExpiresOnTime(t *testing.T, c *dynamicCluster) {
	needs(t, leaseMethods...)
	client := c.at(t, three...)
	granted := time.Now()
	lease := grant(t, client, leaseTTL)
	revision := put(t, client, "renewed", lease)
	renewed := granted
	for time.Since(granted) < 2*leaseTTL*time.Second {
		asked := time.Now()
		if r, err := client.KeepAliveOnce(t.Context(), lease); err != nil || r.TTL != leaseTTL {
			if time.Since(renewed) > leaseTTL*time.Second {
				t.Skipf("the machine stood still for %v", time.Since(renewed))
			}
			t.Fatalf("renewed %v after the last time: %v, %v", time.Since(renewed), r, err)
		}
		renewed = asked
		time.Sleep(leaseTTL * time.Second / 6)
	}
	if lived := awaitDeletion(t, client, "renewed", revision, waitTimeout).Sub(renewed); lived < leaseTTL*time.Second {
		t.Errorf("a lease of %d s has ended %v after it was renewed", leaseTTL, lived)
	}
	if r, err := client.TimeToLive(t.Context(), lease); err != nil || r.TTL != -1 {
		t.Errorf("what is left of a lease that has ended: %+v, %v", r, err)
	}
	if _, err := client.KeepAliveOnce(t.Context(), lease); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		t.Errorf("a lease that has ended is renewed: %v", err)
	}
}

// leaseExpiresWithoutQuorum: two members are down when a lease is due to expire. Its key remains while they are down,
// and is deleted once one of them is back.
func leaseExpiresWithoutQuorum(t *testing.T, c *dynamicCluster) {
	needs(t, leaseMethods...)
	client := c.at(t, 0)
	lease := grant(t, client, leaseTTL)
	revision := put(t, client, "due", lease)
	if _, err := client.Get(t.Context(), "due"); err != nil {
		t.Fatal(err)
	}
	c.kill(1)
	c.kill(2)
	time.Sleep((leaseTTL + 2) * time.Second)
	r, err := client.Get(t.Context(), "due", clientv3.WithSerializable())
	if err != nil || len(r.Kvs) != 1 {
		t.Errorf("without a majority the key is %v, %v", r, err)
	}
	c.start(t, 1, "existing", three...)
	awaitDeletion(t, client, "due", revision, waitTimeout)
	c.start(t, 2, "existing", three...)
	for _, i := range three {
		c.await(t, i, func(r result) bool { return r.code == 0 })
	}
}
