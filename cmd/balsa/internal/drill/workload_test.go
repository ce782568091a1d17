package drill

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	leaseTTL       = 5 * time.Second
	requestTimeout = 5 * time.Second
	// These are as in etcd's client.
	keepAliveRetry, watchRetry = 500 * time.Millisecond, 25 * time.Millisecond

	// coldKeys are in no cache, and each fills a block. The workload uses them in turn, so it keeps reading the disk.
	coldKeys, coldValueBytes = 320, 8 << 10
)

func coldKey(i int) []byte { return fmt.Appendf(nil, "cold/%04d", i%coldKeys) }

// workload is an open-loop client at each member, which knows no other endpoint.
type workload struct {
	fail    func(promise, string, ...any)
	clients []*pinnedClient
	rounds  int

	mu       sync.Mutex // also guards the clients
	revision int64      // the highest in a response
}

type pinnedClient struct {
	*workload
	host      *host
	conn      *grpc.ClientConn
	leaseLost func(why string)

	samples []sample
	seen    int64 // the highest revision in a response from this member
	watched atomic.Int64
	renewed atomic.Pointer[time.Time]
}

// sample is a finished request, or the time from a put to its watch event.
type sample struct {
	kind string
	sent time.Time
	took time.Duration
	err  error
}

func (s sample) String() string { return fmt.Sprintf("%v (a %s at %s)", s.took, s.kind, clock(s.sent)) }

func putZeros(key []byte, n int) *pb.RequestOp {
	put := &pb.PutRequest{Key: key, Value: make([]byte, n)}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

// writeColdKeys restarts the members to empty their caches.
func (d *drill) writeColdKeys() {
	for keys := 0; keys < coldKeys; {
		var txn pb.TxnRequest
		for range 64 {
			txn.Success = append(txn.Success, putZeros(coldKey(keys), coldValueBytes))
			keys++
		}
		_, err := d.connect(d.members[0]).Txn(context.Background(), &txn)
		must(err)
	}
	d.stop(d.members...)
	d.start(d.members...)
	for _, h := range d.members {
		d.awaitReady(h)
	}
}

// startWorkload opens the streams. Until ctx ends, nothing else may write.
func (d *drill) startWorkload(ctx context.Context) *workload {
	w := &workload{fail: d.fail}
	for _, h := range d.members {
		c := &pinnedClient{workload: w, host: h, conn: h.client.conn}
		c.leaseLost = func(why string) { d.fail(leasesSurvive, "at %s, %s", h, why) }
		lease, err := pb.NewLeaseClient(c.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(leaseTTL.Seconds())})
		must(err)
		c.watched.Store(lease.Header.Revision)
		c.renewed.Store(new(time.Now()))
		go c.keepOpen(ctx, watchRetry, c.watch)
		go c.keepOpen(ctx, keepAliveRetry, func(ctx context.Context) error { return c.keepAlive(ctx, lease.ID) })
		w.clients = append(w.clients, c)
	}
	return w
}

// send starts the requests of one tick.
func (w *workload) send(random *rand.Rand) {
	w.rounds++
	read, written := coldKey(w.rounds), coldKey(coldKeys/2+w.rounds)
	soon := func(f func()) { time.AfterFunc(time.Duration(random.Int64N(int64(tick))), f) }
	for _, c := range w.clients {
		for _, r := range []request{c.put(written), c.linearizableGet(read), c.serializableGet(read)} {
			soon(func() { c.call(r, requestTimeout) })
		}
	}
}

// request is a call that a client can make. The response's revision must be at least what floor was at the start.
type request struct {
	kind  string
	floor *int64
	do    func(context.Context) (response, error)
}

type response interface{ GetHeader() *pb.ResponseHeader }

func (c *pinnedClient) put(key []byte) request {
	return request{"put", &c.revision, func(ctx context.Context) (response, error) {
		now := time.Now().AppendFormat(nil, time.RFC3339Nano)
		return pb.NewKVClient(c.conn).Put(ctx, &pb.PutRequest{Key: key, Value: now, PrevKv: true})
	}}
}

func (c *pinnedClient) linearizableGet(key []byte) request {
	return request{"linearizable get", &c.revision, func(ctx context.Context) (response, error) {
		return pb.NewKVClient(c.conn).Range(ctx, &pb.RangeRequest{Key: key})
	}}
}

func (c *pinnedClient) serializableGet(key []byte) request {
	return request{"serializable get", &c.seen, func(ctx context.Context) (response, error) {
		return pb.NewKVClient(c.conn).Range(ctx, &pb.RangeRequest{Key: key, Serializable: true})
	}}
}

// call makes one attempt.
func (c *pinnedClient) call(r request, timeout time.Duration) sample {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c.mu.Lock()
	sent, least := time.Now(), *r.floor
	c.mu.Unlock()
	got, err := r.do(ctx)
	var revision int64
	if err == nil {
		revision = got.GetHeader().GetRevision()
	}
	if err == nil && revision < least {
		c.fail(consistent, "a %s at %s returns revision %d after %d", r.kind, c.host, revision, least)
	}
	s := sample{r.kind, sent, time.Since(sent), err}
	c.record(s, revision)
	return s
}

func (c *pinnedClient) record(s sample, revision int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.samples, c.seen, c.revision = append(c.samples, s), max(c.seen, revision), max(c.revision, revision)
}

// sentBetween returns the samples of a period, the fastest first.
func (c *pinnedClient) sentBetween(from, to time.Time) []sample {
	c.mu.Lock()
	defer c.mu.Unlock()
	samples := filter(c.samples, func(s sample) bool { return !s.sent.Before(from) && s.sent.Before(to) })
	slices.SortFunc(samples, func(a, b sample) int { return cmp.Compare(a.took, b.took) })
	return samples
}

// keepOpen reopens a stream after the errors on which etcd's client does.
func (c *pinnedClient) keepOpen(ctx context.Context, retry time.Duration, stream func(context.Context) error) {
	for ; ctx.Err() == nil; time.Sleep(retry) {
		attempt, cancel := context.WithCancel(ctx)
		err := stream(attempt)
		cancel()
		if ctx.Err() == nil && status.Code(err) != codes.Unavailable {
			c.fail(masked, "a stream at %s ends with %v", c.host, err)
		}
	}
}

// watch expects one event for each revision. It requires a leader, as the watches of Kubernetes do.
func (c *pinnedClient) watch(ctx context.Context) error {
	create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: c.watched.Load() + 1}
	stream, err := c.openWatch(requireLeader(ctx), create)
	if err != nil {
		return err
	}
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, e := range r.Events {
			want := c.watched.Add(1)
			if e.Kv.ModRevision != want {
				c.fail(consistent, "the watch at %s gets revision %d instead of %d", c.host, e.Kv.ModRevision, want)
			}
			sent, err := time.Parse(time.RFC3339Nano, string(e.Kv.Value))
			must(err)
			c.record(sample{kind: watchEvent, sent: sent, took: time.Since(sent)}, want)
		}
	}
}

const watchEvent = "watch event"

func requireLeader(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
}

func (c *pinnedClient) openWatch(ctx context.Context, create *pb.WatchCreateRequest) (pb.Watch_WatchClient, error) {
	stream, err := pb.NewWatchClient(c.conn).Watch(ctx)
	if err == nil {
		request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
		_ = stream.Send(request) // Recv returns the error
	}
	return stream, err
}

func (c *pinnedClient) keepAlive(ctx context.Context, lease int64) error {
	stream, err := pb.NewLeaseClient(c.conn).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	go func() {
		for ; ctx.Err() == nil; time.Sleep(keepAliveRetry) {
			if time.Since(*c.renewed.Load()) > leaseTTL/3 {
				_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: lease}) // Recv returns the error
			}
		}
	}()
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if r.TTL <= 0 {
			c.leaseLost("the lease has expired")
		}
		c.renewed.Store(new(time.Now()))
	}
}

// checkLeases fails if etcd's client would give a lease up.
func (w *workload) checkLeases() {
	for _, c := range w.clients {
		last := *c.renewed.Load()
		if time.Since(last) > leaseTTL {
			c.leaseLost("no renewal was acknowledged since " + clock(last))
		}
	}
}

// checkWatches is called when all requests have finished.
func (w *workload) checkWatches() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.clients {
		if c.watched.Load() != w.revision {
			w.fail(consistent, "the watch at %s has stopped at revision %d of %d", c.host, c.watched.Load(), w.revision)
		}
	}
}
