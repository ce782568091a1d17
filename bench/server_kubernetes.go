package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/latency"
)

const (
	registryPrefix = "/registry/"
	podsPrefix     = registryPrefix + "pods/"

	objectBytesMin, objectBytesMax = 2 << 10, 20 << 10
	namespaces                     = 50
	eventBytes                     = 600
	eventsPerLease                 = 1000 // the API server's default
	// listPause is the time between two lists, each with a compaction. Kubernetes compacts every five minutes, which no
	// short run would see.
	listPause = time.Second
)

// kubeLoad sends the requests of Kubernetes API servers. Of the operations, 70 % update an object, 20 % create an event
// with a lease, and 10 % get an object. Each member has a watcher of all keys, with previous values. In the background,
// all objects are listed in pages, and the history is compacted.
type kubeLoad struct {
	client    *storeClient
	revisions []atomic.Int64 // the last known ModRevision of each object
	writes    atomic.Int64   // acknowledged; each has its own revision and one watch event
	events    atomic.Int64
	lease     atomic.Int64 // for new events
}

func (r *loadRun) kubernetes(ctx context.Context) error {
	k := &kubeLoad{client: r.client, revisions: make([]atomic.Int64, r.keys/5)}
	if err := forEach(len(k.revisions), 64, func(i int) error { return k.update(ctx, i) }); err != nil {
		return err
	}
	if err := k.grantLease(ctx); err != nil {
		return err
	}
	k.writes.Store(0)
	first, err := k.list(ctx)
	if err != nil {
		return err
	}
	streams, err := r.watchers(ctx, serverMembers, serverMembers, watchPrefix(registryPrefix, first))
	if err != nil {
		return err
	}
	readAll(streams)
	admin, err := r.dial(ctx, 0, r.root)
	if err != nil {
		return err
	}
	var lists latency.Histogram
	stop, stopped := make(chan struct{}), make(chan error, 1)
	go func() { stopped <- k.listAndCompact(ctx, stop, pb.NewKVClient(admin), first, streams, &lists) }()
	drain := func(int64) error { return awaitEvents(k.writes.Load(), eventTimeout, streams...) }
	err = r.throughput(ctx, k.operate, drain)
	close(stop)
	if err = cmp.Or(err, <-stopped); err != nil {
		return err
	}
	r.record("mean time to list all objects, us", us(lists.Mean()))
	r.record("resident memory of all members, MiB", r.residentMiB())
	return nil
}

func (k *kubeLoad) operate(ctx context.Context) error {
	object := rand.IntN(len(k.revisions))
	switch n := rand.IntN(10); {
	case n < 7:
		return k.update(ctx, object)
	case n < 9:
		return k.createEvent(ctx)
	}
	return k.get(ctx, object)
}

func (k *kubeLoad) get(ctx context.Context, object int) error {
	response, err := k.client.kv().Range(ctx, &pb.RangeRequest{Key: objectKey(object)})
	if err == nil && len(response.Kvs) != 1 {
		return fmt.Errorf("key %s is missing", objectKey(object))
	}
	return err
}

// update retries after a conflict, with the revision that the failed transaction has read.
func (k *kubeLoad) update(ctx context.Context, object int) error {
	put := &pb.PutRequest{Key: objectKey(object), Value: objectValue(objectBytes(object))}
	for revision, swapped := k.revisions[object].Load(), false; !swapped; k.revisions[object].Store(revision) {
		var err error
		if revision, swapped, err = k.compareAndSwap(ctx, put, revision); err != nil {
			return err
		}
	}
	return nil
}

// swapRequest puts if the key has the given ModRevision, and otherwise gets it.
func swapRequest(put *pb.PutRequest, revision int64) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: put.Key, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL,
			TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}},
		Success: putOp(put),
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: put.Key}}}},
	}
}

// compareAndSwap puts if the key has the given ModRevision, and returns the key's ModRevision afterwards.
func (k *kubeLoad) compareAndSwap(ctx context.Context, put *pb.PutRequest, revision int64) (int64, bool, error) {
	response, err := k.client.kv().Txn(ctx, swapRequest(put, revision))
	if err != nil {
		return 0, false, err
	}
	if response.Succeeded {
		k.writes.Add(1)
		return response.Header.Revision, true, nil
	}
	current := response.Responses[0].GetResponseRange().GetKvs()
	if len(current) != 1 {
		return 0, false, fmt.Errorf("key %s is missing", put.Key)
	}
	return current[0].ModRevision, false, nil
}

func (k *kubeLoad) createEvent(ctx context.Context) error {
	n := k.events.Add(1)
	if n%eventsPerLease == 0 {
		if err := k.grantLease(ctx); err != nil {
			return err
		}
	}
	key := fmt.Appendf(nil, "%sevents/namespace-%02d/pod-%08x.%x", registryPrefix, n%namespaces, rand.Uint32(), n)
	put := &pb.PutRequest{Key: key, Value: objectValue(eventBytes), Lease: k.lease.Load()}
	_, created, err := k.compareAndSwap(ctx, put, 0)
	if err == nil && !created {
		return fmt.Errorf("key %s exists before it was created", key)
	}
	return err
}

// grantLease takes a TTL that outlasts the longest run. An expiry would cause events that no client has counted.
func (k *kubeLoad) grantLease(ctx context.Context) error {
	response, err := pb.NewLeaseClient(k.client.conns[0]).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 2 * 3600})
	if err == nil {
		k.lease.Store(response.ID)
	}
	return err
}

// list reads all objects in pages at one revision, which it returns.
func (k *kubeLoad) list(ctx context.Context) (int64, error) {
	listed, revision, err := listPods(ctx, k.client.kv(), pageKeys, false)
	if err == nil && listed != len(k.revisions) {
		err = fmt.Errorf("list: got %d objects, want %d", listed, len(k.revisions))
	}
	return revision, err
}

// listPods reads pages of limit objects at one revision, or all objects at once if that is 0.
func listPods(ctx context.Context, kv pb.KVClient, limit int64, keysOnly bool) (listed int, revision int64, _ error) {
	request := &pb.RangeRequest{
		Key: []byte(podsPrefix), RangeEnd: prefixEnd(podsPrefix), Limit: limit, KeysOnly: keysOnly,
	}
	for {
		page, err := kv.Range(ctx, request)
		if err != nil {
			return 0, 0, fmt.Errorf("list: %w", err)
		}
		request.Revision = cmp.Or(request.Revision, page.Header.Revision)
		if listed += len(page.Kvs); !page.More || len(page.Kvs) == 0 {
			return listed, request.Revision, nil
		}
		request.Key = append(page.Kvs[len(page.Kvs)-1].Key, 0)
	}
}

// listAndCompact runs until stop is closed. The watchers started after revision first. It compacts only revisions that
// all of them have received, because the server would cancel a watcher that is behind.
func (k *kubeLoad) listAndCompact(ctx context.Context, stop <-chan struct{}, admin pb.KVClient, first int64,
	streams []*watchStream, lists *latency.Histogram) error {
	ticker := time.NewTicker(listPause)
	defer ticker.Stop()
	for compacted := int64(0); ; {
		received := int64(math.MaxInt64)
		for _, w := range streams {
			received = min(received, w.events.Load())
		}
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		start := time.Now()
		_, err := k.list(ctx)
		lists.Add(time.Since(start))
		if err == nil && first+received > compacted {
			compacted = first + received
			_, err = admin.Compact(ctx, &pb.CompactionRequest{Revision: compacted})
		}
		if cancel(); err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-ticker.C:
		}
	}
}

func objectKey(object int) []byte {
	return fmt.Appendf(nil, "%spod-%08d", namespacePrefix(object%namespaces), object)
}

func namespacePrefix(n int) string { return fmt.Sprintf("%snamespace-%02d/", podsPrefix, n) }

// objectBytes spreads the sizes evenly on a logarithmic scale, so that small objects are more common than large ones.
func objectBytes(object int) int {
	_, share := math.Modf(float64(object) * math.Phi)
	return int(objectBytesMin * math.Pow(objectBytesMax/objectBytesMin, share))
}

func objectValue(size int) []byte {
	all := objectText()
	at := rand.IntN(len(all) - size)
	return all[at : at+size]
}

// objectText is the source of object values: recurring field names, and some random identifiers. Deflate shrinks an
// object to about a quarter. Zeros would favor a store that compresses, and random bytes would penalize it.
var objectText = sync.OnceValue(func() (b []byte) {
	fields := strings.Fields(`metadata labels annotations ownerReferences containers image imagePullPolicy resources
		limits requests volumeMounts mountPath env ports containerPort protocol readinessProbe securityContext
		terminationMessagePath tolerations conditions lastTransitionTime containerStatuses app.kubernetes.io/name`)
	random := rand.New(rand.NewPCG(1, 2))
	for len(b) < 8*mib {
		i := random.IntN(len(fields) - 2)
		b = fmt.Appendf(b, `"f:%s":{".":{},"f:%s":{},"f:%s":{}},`, fields[i], fields[i+1], fields[i+2])
		if random.IntN(5) > 0 {
			b = fmt.Appendf(b, `"uid":"%016x%016x",`, random.Uint64(), random.Uint64())
		}
	}
	return b
})
