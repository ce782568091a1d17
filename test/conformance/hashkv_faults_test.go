package conformance

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestHashKVAfterKills: members are killed under load. Then the same changes are replayed on an etcd, revision by
// revision. They include every acknowledged write, and each member has etcd's hash, also after a compaction.
func TestHashKVAfterKills(t *testing.T) {
	t.Parallel() // it has its own clusters, and mostly waits
	c := newDynamicCluster(t, "killed", balsaServer())
	c.startThree(t)
	client := c.at(t, three...)
	var acknowledged sync.Map // the writes, by revision
	c.during(t, 4, func(n int) {
		time.Sleep(5 * time.Millisecond) // the changes are replayed on etcd one by one
		if n == 0 {
			writeLarge(t, client, &acknowledged)
		} else {
			write(t, client, &acknowledged)
		}
	})

	oracle := newDynamicCluster(t, "replayed", []string{etcdProgram(), "--unsafe-no-fsync", "--log-level=error"})
	oracle.start(t, 0, "new", 0)
	oracle.await(t, 0, func(r result) bool { return r.code == 0 })
	r := replay{t: t, from: client, onto: oracle.at(t, 0), done: 1, leases: map[int64]bool{}, due: &acknowledged}
	compare := func(when string) {
		r.catchUp()
		want := hashAt(t, oracle, 0, r.done)
		for _, i := range three {
			if got := hashAt(t, c, i, r.done); got != want {
				t.Errorf("%s, revision %d: n%d has the hash %d, and etcd %d", when, r.done, i, got, want)
			}
		}
	}
	compare("after the kills")
	acknowledged.Range(func(revision, wrote any) bool {
		t.Errorf("%.50s was acknowledged with revision %d, which does not have it", wrote, revision)
		return false
	})
	for _, each := range []*clientv3.Client{r.from, r.onto} {
		if _, err := each.Compact(t.Context(), r.done/2, clientv3.WithCompactPhysical()); err != nil {
			t.Fatal(err)
		}
	}
	compare("after a compaction")
	say("%s: all members have etcd's hash of %d revisions", t.Name(), r.done)
}

// writeLarge puts a large value. Without these, no store would be flushed to disk before its member is killed.
func writeLarge(t *testing.T, client *clientv3.Client, acknowledged *sync.Map) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	value := fmt.Sprint(rand.Uint64())
	if r, err := client.Put(ctx, fmt.Sprint("large", rand.IntN(10)), strings.Repeat(value, 1500)); err == nil {
		acknowledged.Store(r.Header.Revision, value)
	}
}

// hashAt returns a member's hash of the history up to a revision, once it has reached that revision.
func hashAt(t *testing.T, c *dynamicCluster, member int, revision int64) uint32 {
	t.Helper()
	client := c.at(t, member)
	if _, err := client.Get(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	r, err := client.HashKV(t.Context(), c.client(member), revision)
	if err != nil {
		t.Fatal(err)
	}
	return r.Hash
}

// replay repeats the changes of one cluster in another.
type replay struct {
	t          *testing.T
	from, onto *clientv3.Client
	done       int64          // last replayed revision
	leases     map[int64]bool // leases granted in the target cluster
	due        *sync.Map      // the expected value prefix by revision; removed once it is found
}

// catchUp makes one more change, and replays everything up to it.
func (r *replay) catchUp() {
	last, err := r.from.Put(r.t.Context(), "last", "")
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Minute)
	defer cancel()
	for response := range r.from.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(r.done+1)) {
		var ops []clientv3.Op
		for i, e := range response.Events {
			ops = append(ops, r.opOf(e))
			if next := response.Events[i+1:]; len(next) > 0 && next[0].Kv.ModRevision == e.Kv.ModRevision {
				continue
			}
			made, err := r.onto.Txn(ctx).Then(ops...).Commit()
			if err != nil || made.Header.Revision != e.Kv.ModRevision {
				r.t.Fatalf("revision %d at etcd: %v, %v", e.Kv.ModRevision, made, err)
			}
			if r.done, ops = e.Kv.ModRevision, nil; r.done == last.Header.Revision {
				return
			}
		}
	}
	r.t.Fatalf("the watch has ended after revision %d of %d", r.done, last.Header.Revision)
}

// opOf returns the operation that reproduces an event. Its lease is granted and never expires, because the deletes are
// replayed as events too.
func (r *replay) opOf(e *clientv3.Event) clientv3.Op {
	kv := e.Kv
	if e.Type == mvccpb.DELETE {
		return clientv3.OpDelete(string(kv.Key))
	}
	if wrote, ok := r.due.Load(kv.ModRevision); ok && strings.HasPrefix(string(kv.Value), wrote.(string)) {
		r.due.Delete(kv.ModRevision)
	}
	if kv.Lease != 0 && !r.leases[kv.Lease] {
		r.leases[kv.Lease] = true
		grant := &pb.LeaseGrantRequest{ID: kv.Lease, TTL: 3600}
		if _, err := clientv3.RetryLeaseClient(r.onto).LeaseGrant(r.t.Context(), grant); err != nil {
			r.t.Fatal(err)
		}
	}
	return clientv3.OpPut(string(kv.Key), string(kv.Value), clientv3.WithLease(clientv3.LeaseID(kv.Lease)))
}
