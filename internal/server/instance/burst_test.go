package instance

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	// burstCapacity is the memory for calls in these tests. Its backlog holds 120 writes with the narrow window.
	burstCapacity = 8 << 20
	// burstTimeout is the request timeout, which each burst outlasts.
	burstTimeout = 2 * time.Second
)

// burstTest is a member with little memory, whose log takes 100 ms for each write.
type burstTest struct {
	*testServer
	t       *testing.T
	secure  grpc.DialOption // for the second client port, where net/http relays the calls
	applied atomic.Int64
	peak    atomic.Int64 // of the budget
}

func startBurstTest(t *testing.T) *burstTest {
	files, client := testcerts.ServerAndClient(t)
	b := &burstTest{t: t}
	b.secure = grpc.WithTransportCredentials(credentials.NewTLS(offeringBoth(client.Dial("127.0.0.1"))))
	b.testServer = start(t, func(c *Config) {
		c.ListenClients, c.ClientTLS = []string{"127.0.0.1:0", "https://127.0.0.1:0"}, files.Accept()
		c.Timeout, c.HeartbeatInterval, c.ElectionTimeout = burstTimeout, 100*time.Millisecond, time.Second
		c.Logger = slog.New(slog.DiscardHandler) // each write is a slow request
	})
	b.setCapacity(burstCapacity)
	log := make(chan struct{}, 1)
	b.node.propose.Store(new(func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
		log <- struct{}{}
		defer func() { <-log }()
		time.Sleep(100 * time.Millisecond)
		b.peak.Store(max(b.peak.Load(), b.Budget.Held()))
		result, err := b.node.Node.Propose(ctx, c)
		if err == nil {
			b.applied.Add(1)
		}
		return result, err
	}))
	return b
}

// connect returns an established connection.
func (b *burstTest) connect(address string, options ...grpc.DialOption) *grpc.ClientConn {
	conn := dial(b.t, address, options...)
	caller{b.t, conn}.mustCall("Range", `key:"a"`)
	return conn
}

// writeFunc sends the nth write of a burst.
type writeFunc func(ctx context.Context, n int) error

// puts takes turns among the connections.
func puts(size int, conns ...*grpc.ClientConn) writeFunc {
	value := make([]byte, size)
	return func(ctx context.Context, n int) error {
		_, err := pb.NewKVClient(conns[n%len(conns)]).Put(ctx, &pb.PutRequest{Key: fmt.Append(nil, n), Value: value})
		return err
	}
}

// posts sends JSON, and without hasLength in chunks.
func (b *burstTest) posts(size int, hasLength bool) writeFunc {
	client := httpClient(b.t)
	text := fmt.Sprintf(`{"key":"YQ==","value":%q}`, base64.StdEncoding.EncodeToString(make([]byte, size)))
	return func(ctx context.Context, _ int) error {
		var body io.Reader = strings.NewReader(text)
		if !hasLength {
			body = io.MultiReader(body)
		}
		r, _ := http.NewRequestWithContext(ctx, "POST", "http://"+b.address()+"/v3/kv/put", body)
		response, err := client.Do(r)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if got, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
			return errors.New(string(got))
		}
		return nil
	}
}

// burst starts the writes at once, and returns the channel of their results.
func burst(ctx context.Context, writes int, write writeFunc) chan error {
	results := make(chan error, writes)
	for n := range writes {
		go func() { results <- write(ctx, n) }()
	}
	return results
}

// failuresOf waits for the rest of a burst.
func failuresOf(results chan error, writes int) (failures []error) {
	for range writes {
		if err := <-results; err != nil {
			failures = append(failures, err)
		}
	}
	return failures
}

func (b *burstTest) expectAllApplied(results chan error) {
	b.t.Helper()
	if failures := failuresOf(results, cap(results)); len(failures) > 0 {
		b.t.Errorf("%d of %d writes have failed: %v", len(failures), cap(results), failures[0])
	}
	if peak := b.peak.Load(); peak > burstCapacity*5/4 {
		b.t.Errorf("the calls have held %d bytes", peak)
	}
}

// TestBurstIsSlowed: each burst needs several times the memory for calls, and outlasts the request timeout.
func TestBurstIsSlowed(t *testing.T) {
	type shape struct {
		writes int
		write  func(*burstTest) writeFunc
	}
	simulateEach(t, map[string]shape{
		"one connection": {90, func(b *burstTest) writeFunc { return puts(50_000, b.connect(b.address())) }},
		"many connections": {90, func(b *burstTest) writeFunc {
			var conns []*grpc.ClientConn
			for range 15 {
				conns = append(conns, b.connect(b.address()))
			}
			return puts(50_000, conns...)
		}},
		// Most wait for longer than a stalled client may.
		"large values": {80, func(b *burstTest) writeFunc { return puts(200_000, b.connect(b.address())) }},
		"compressed": {40, func(b *burstTest) writeFunc {
			return puts(300_000, b.connect(b.address(), grpc.WithDefaultCallOptions(grpc.UseCompressor("gzip"))))
		}},
		"relayed": {30, func(b *burstTest) writeFunc {
			return puts(300_000, b.connect(b.Addrs()[1].String(), b.secure))
		}},
		"JSON":         {40, func(b *burstTest) writeFunc { return b.posts(100_000, true) }},
		"chunked JSON": {20, func(b *burstTest) writeFunc { return b.posts(100_000, false) }},
	}, func(t *testing.T, s shape) {
		b := startBurstTest(t)
		b.expectAllApplied(burst(t.Context(), s.writes, s.write(b)))
		b.expectNothingHeld(t)
	})
}

// TestBurstWaitsInTheWindow: with ample memory, the writes wait for their proposal instead.
func TestBurstWaitsInTheWindow(t *testing.T) { simulate(t, testBurstWaitsInTheWindow) }

func testBurstWaitsInTheWindow(t *testing.T) {
	b := startBurstTest(t)
	b.setCapacity(64 << 20)
	if failures := failuresOf(burst(t.Context(), 50, puts(50_000, b.conn)), 50); len(failures) > 0 {
		t.Errorf("%d writes have failed: %v", len(failures), failures[0])
	}
}

// TestBurstWaitsForItsResponses: each small write reserves the memory of a large previous value.
func TestBurstWaitsForItsResponses(t *testing.T) { simulate(t, testBurstWaitsForItsResponses) }

func testBurstWaitsForItsResponses(t *testing.T) {
	b := startBurstTest(t)
	for n := range 40 {
		if err := puts(300_000, b.conn)(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	b.expectAllApplied(burst(t.Context(), 40, func(ctx context.Context, n int) error {
		_, err := pb.NewKVClient(b.conn).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: fmt.Append(nil, n), PrevKv: true})
		return err
	}))
}

// TestOtherCallsPassABurst: they share its connection, and each stream sends more than a narrow window.
func TestOtherCallsPassABurst(t *testing.T) {
	simulateEach(t, map[string]bool{"direct": false, "relayed": true}, func(t *testing.T, isRelayed bool) {
		b := startBurstTest(t)
		conn, ctx := b.conn, t.Context()
		if isRelayed {
			conn = b.connect(b.Addrs()[1].String(), b.secure)
		}
		caller{t, conn}.mustCall("LeaseGrant", `ID:1 TTL:60`)
		results := burst(ctx, 30, puts(200_000, conn))
		time.Sleep(50 * time.Millisecond)
		started := time.Now()
		_, healthErr := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		_, readErr := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: make([]byte, 30_000)})
		watch, watchErr := pb.NewWatchClient(conn).Watch(ctx)
		if err := errors.Join(healthErr, readErr, watchErr, openRenewal(ctx, conn)); err != nil {
			t.Fatal(err)
		}
		for range 20 {
			create(t, watch, strings.Repeat("k", 3000))
		}
		if took := time.Since(started); took > 500*time.Millisecond { // the burst takes 3 s
			t.Errorf("the other calls have taken %v", took)
		}
		before := len(results)
		if err := puts(50_000, dialFrom(t, b.testServer, greedyHost))(ctx, 0); err != nil || len(results) > before+3 {
			t.Errorf("another client's write has waited for %d writes: %v", len(results)-before, err)
		}
		b.expectAllApplied(results)
	})
}

// TestWaitingWritesEnd: a write that ends while it waits has no effect, and holds nothing. The doctor reports it.
func TestWaitingWritesEnd(t *testing.T) {
	simulateEach(t, map[string]codes.Code{"deadline": codes.DeadlineExceeded, "cancel": codes.Canceled},
		func(t *testing.T, want codes.Code) {
			b := startBurstTest(t)
			first := burst(t.Context(), 20, puts(200_000, b.conn))
			time.Sleep(time.Millisecond)
			ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
			defer cancel()
			if want == codes.Canceled {
				time.AfterFunc(1200*time.Millisecond, cancel)
			}
			for results, n := burst(ctx, 20, puts(200_000, b.conn)), 0; n < 20; n++ {
				if err := <-results; status.Code(err) != want {
					t.Errorf("a waiting write: %v", err)
				}
			}
			b.expectAllApplied(first)
			if b.expectNothingHeld(t); b.applied.Load() != 20 || b.Budget.Backlog() != 0 {
				t.Errorf("%d writes are applied, and the backlog has %d bytes", b.applied.Load(), b.Budget.Backlog())
			}
			expectText(t, findingsOf(t.Context(), t, b.testServer, "refused-calls"), "space in the queue of writes")
		})
}

// TestFullBacklogRejectsAtOnce: the writes within the limit are applied all the same.
func TestFullBacklogRejectsAtOnce(t *testing.T) { simulate(t, testFullBacklogRejectsAtOnce) }

func testFullBacklogRejectsAtOnce(t *testing.T) {
	b := startBurstTest(t)
	const writes = 200
	results := burst(t.Context(), writes, puts(50_000, b.connect(b.address())))
	time.Sleep(time.Millisecond)
	rejected := failuresOf(results, len(results))
	if len(rejected) == 0 || len(rejected) > writes/2 {
		t.Fatalf("%d writes are rejected", len(rejected))
	}
	expectMemoryLimit(t, "a write", rejected[0])
	expectText(t, rejected[0].Error(), "send fewer writes at a time")
	if later := failuresOf(results, writes-len(rejected)); len(later) > 0 {
		t.Errorf("%d writes are rejected later: %v", len(later), later[0])
	}
	b.expectNothingHeld(t)
}

// TestBurstSurvivesASmallerBudget: for a moment no write fits, and then the backlog holds what the first one needs.
func TestBurstSurvivesASmallerBudget(t *testing.T) { simulate(t, testBurstSurvivesASmallerBudget) }

func testBurstSurvivesASmallerBudget(t *testing.T) {
	b := startBurstTest(t)
	results := burst(t.Context(), 60, puts(400_000, b.connect(b.address())))
	time.Sleep(time.Millisecond)
	b.setCapacity(3 << 20)
	time.Sleep(3 * time.Second)
	b.setCapacity(9 << 19)
	b.expectAllApplied(results)
}

// TestBurstEndsWithoutProgress: its writes have no deadline, and must not fail one after the other.
func TestBurstEndsWithoutProgress(t *testing.T) {
	t.Run("the cluster has stopped", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b := startBurstTest(t)
			b.node.propose.Store(new(func(ctx context.Context, _ kv.Command) (node.Result[kv.Response], error) {
				<-ctx.Done()
				return node.Result[kv.Response]{}, fmt.Errorf("%w: %w", balsa.ErrUnknownOutcome, ctx.Err())
			}))
			b.expectAllFail(rpctypes.ErrGRPCTimeout.Error(), burstTimeout)
		})
	})
	t.Run("the memory is exhausted", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			b := startBurstTest(t)
			client := &b.Clients.Find(admit.ClientName{Address: localHost}).Ledger
			b.Budget.Force(client, burstCapacity*7/8)
			defer b.Budget.Give(client, burstCapacity*7/8)
			b.expectAllFail("memory limit", budget.WriteWait)
		})
	})
}

func (b *burstTest) expectAllFail(text string, after time.Duration) {
	started := time.Now()
	failures := failuresOf(burst(b.t.Context(), 20, puts(200_000, b.conn)), 20)
	if took := time.Since(started); len(failures) != 20 || took < after || took > after+time.Second {
		b.t.Errorf("%d writes have failed after %v", len(failures), took)
	}
	for _, err := range failures {
		expectText(b.t, err.Error(), text)
	}
}

// TestStalledWritesLoseTheirTurn: they are from the same client, and too few to be evicted.
func TestStalledWritesLoseTheirTurn(t *testing.T) {
	const size = 250_000
	simulateEach(t, map[string]func(*burstTest){
		"within the request": func(b *burstTest) {
			var block bytes.Buffer
			for _, f := range [][2]string{
				{":method", "POST"}, {":scheme", "http"}, {":path", pb.KV_Put_FullMethodName}, {":authority", "a"},
				{"content-type", "application/grpc"},
			} {
				hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
			}
			c := dialFrames(b.t, b.address())
			c.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true})
			c.WriteData(1, false, binary.BigEndian.AppendUint32([]byte{0}, size))
		},
		"before the end of the stream": func(b *burstTest) {
			desc := &grpc.StreamDesc{ClientStreams: true}
			if stream, err := b.conn.NewStream(b.t.Context(), desc, pb.KV_Put_FullMethodName); err == nil {
				stream.SendMsg(&pb.PutRequest{Key: []byte("a"), Value: make([]byte, size)})
			}
		},
		"over HTTP": func(b *burstTest) {
			const head = "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%8000s"
			fmt.Fprintf(dialTCP(b.t, b.address()), head, size, "")
		},
	}, func(t *testing.T, stall func(*burstTest)) {
		b := startBurstTest(t)
		stall(b)
		stall(b)
		time.Sleep(time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := puts(size, b.conn)(ctx, 0); err != nil {
			t.Error(err)
		}
	})
}

// TestOverloadedLeaderIsAwaited: only a proposal that certainly is not in the log is repeated.
func TestOverloadedLeaderIsAwaited(t *testing.T) {
	simulateEach(t, map[string]error{"rejected": balsa.ErrNotCommitted, "unknown": balsa.ErrUnknownOutcome},
		func(t *testing.T, outcome error) {
			s := start(t, nil)
			until := time.Now().Add(time.Second)
			s.node.propose.Store(new(func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
				if time.Now().Before(until) {
					return node.Result[kv.Response]{}, fmt.Errorf("%w: %w", outcome, balsa.ErrOverloaded)
				}
				return s.node.Node.Propose(ctx, c)
			}))
			if err := puts(1, s.conn)(t.Context(), 0); (err == nil) != (outcome == balsa.ErrNotCommitted) {
				t.Errorf("got %v", err)
			}
		})
}
