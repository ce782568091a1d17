package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/latency"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

const (
	benchTick = time.Second // interval at which samples are collected and shown
	// A client pauses after an error, or it would busy-loop against a server that rejects at once.
	benchPause = 10 * time.Millisecond

	benchErrorsMax     = 20 // distinct errors that are counted separately
	benchErrorBytesMax = 200
)

// load is a running benchmark. Its workers' samples are collected once per tick.
type load struct {
	b       *options
	names   []string // operation names
	clients []*worker
	value   []byte
	inOrder bool // use each key once, instead of random keys

	claimed    atomic.Int64 // requests started
	start, end time.Time    // end is zero if there is no limit

	// Owned by run.
	operations []stats // running totals, indexed like names
	stopped    time.Time
}

// stats holds the latencies and errors of one operation.
type stats struct {
	latencies latency.Histogram
	errors    map[string]int64 // count by kind of error
	failed    int64
}

// worker is a client with one request in flight at a time.
type worker struct {
	kv pb.KVClient

	mu      sync.Mutex
	samples []sample // guarded by mu; since the last tick
}

// sample is the result of one request.
type sample struct {
	operation int
	took      time.Duration
	err       error
}

func newLoad(b *options, conns []*grpc.ClientConn) *load {
	l := &load{b: b, names: benchWorkloads[b.workload], value: make([]byte, b.valueSize)}
	for i := range l.value {
		l.value[i] = "abcdefghijklmnopqrstuvwxyz"[rand.IntN(26)]
	}
	l.operations = make([]stats, len(l.names))
	for i := range b.clients {
		l.clients = append(l.clients, &worker{kv: pb.NewKVClient(conns[i%len(conns)])})
	}
	return l
}

// run runs the load until it is complete or ctx is done. Each tick, show gets the samples since the previous one.
func (l *load) run(ctx context.Context, show *progress) {
	l.start = time.Now()
	if l.b.duration > 0 {
		l.end = l.start.Add(l.b.duration)
	}
	var all sync.WaitGroup
	for _, c := range l.clients {
		all.Go(func() { c.run(ctx, l) })
	}
	done := make(chan struct{})
	go func() {
		all.Wait()
		close(done)
	}()
	tick := time.NewTicker(benchTick)
	defer tick.Stop()
	for since, running := l.start, true; running; {
		select {
		case <-tick.C:
		case <-done:
			running = false
		}
		now := time.Now()
		recent := l.collect()
		if running {
			show.tick(now.Sub(l.start), now.Sub(since), recent)
		}
		since = now
	}
	l.stopped = time.Now()
	show.Clear()
}

// collect drains the workers' samples, adds them to the totals, and returns them.
func (l *load) collect() (recent stats) {
	for _, c := range l.clients {
		for _, s := range c.take() {
			l.operations[s.operation].add(s)
			recent.add(s)
		}
	}
	return recent
}

func (s *stats) add(sample sample) {
	if sample.err == nil {
		s.latencies.Add(sample.took)
		return
	}
	if s.errors == nil {
		s.errors = map[string]int64{}
	}
	s.failed++
	kind := errorKind(sample.err)
	if _, known := s.errors[kind]; !known && len(s.errors) >= benchErrorsMax {
		kind = "others"
	}
	s.errors[kind]++
}

// errorKind returns an error's code and text, truncated.
func errorKind(err error) string {
	s := status.Convert(err)
	kind := fmt.Sprintf("%s: %s", s.Code(), s.Message())
	return kind[:min(len(kind), benchErrorBytesMax)]
}

// failures returns the errors with their counts.
func (l *load) failures() (all []string) {
	for _, s := range l.operations {
		for kind, n := range s.errors {
			all = append(all, fmt.Sprintf("%s (%d times)", kind, n))
		}
	}
	slices.Sort(all)
	return all
}

func (c *worker) take() []sample {
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := c.samples
	c.samples = nil
	return seen
}

func (c *worker) run(ctx context.Context, l *load) {
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	for {
		n, due, ok := l.next(ctx)
		if !ok {
			return
		}
		s := sample{operation: l.choose(random)}
		key := n
		if !l.inOrder {
			key = random.Int64N(int64(l.b.keys))
		}
		callCtx, cancel := context.WithTimeout(ctx, l.b.client.Timeout)
		s.err = l.do(callCtx, c.kv, l.names[s.operation], fmt.Appendf(nil, "%s%010d", l.b.prefix, key))
		cancel()
		s.took = time.Since(due)
		if s.err != nil && ctx.Err() != nil {
			return // canceled by Ctrl-C, which is not a failure of the cluster
		}
		c.mu.Lock()
		c.samples = append(c.samples, s)
		c.mu.Unlock()
		if s.err != nil && !wakeup.Sleep(ctx, benchPause) {
			return
		}
	}
}

// next claims the next request. With a rate limit, it waits until that request is due.
func (l *load) next(ctx context.Context) (n int64, due time.Time, ok bool) {
	n = l.claimed.Add(1) - 1
	if ctx.Err() != nil || l.b.total > 0 && n >= l.b.total {
		return n, due, false
	}
	now := time.Now()
	due = now
	if l.b.rate > 0 {
		due = l.start.Add(time.Duration(float64(n) / l.b.rate * float64(time.Second)))
	}
	if !l.end.IsZero() && (now.After(l.end) || due.After(l.end)) {
		return n, due, false
	}
	return n, due, wakeup.Sleep(ctx, due.Sub(now))
}

// choose returns the index of the next request's operation.
func (l *load) choose(random *rand.Rand) int {
	if len(l.names) == 2 && random.Float64() < l.b.reads {
		return 1 // get
	}
	return 0
}

func (l *load) do(ctx context.Context, kv pb.KVClient, operation string, key []byte) (err error) {
	put := &pb.PutRequest{Key: key, Value: l.value}
	get := &pb.RangeRequest{Key: key, Serializable: l.b.consistency == "s"}
	switch operation {
	case "put":
		_, err = kv.Put(ctx, put)
	case "get":
		_, err = kv.Range(ctx, get)
	case "txn":
		_, err = kv.Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{ // always true; it makes the server evaluate a compare
				Key: key, Target: pb.Compare_VERSION, Result: pb.Compare_GREATER,
				TargetUnion: &pb.Compare_Version{Version: -1},
			}},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}},
				{Request: &pb.RequestOp_RequestRange{RequestRange: get}}},
		})
	}
	return err
}
