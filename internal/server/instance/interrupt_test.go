package instance

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"path"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

var interruptSeed = flag.Uint64("seed", 1, "selects the bytes at which TestInterruptedCalls pauses a connection")

// TestInterruptedCalls: a client may cancel any call, let it expire, or close its connection, at any stage. The member
// keeps running, and releases the call's memory and goroutines.
func TestInterruptedCalls(t *testing.T) {
	long.Sweep(t)
	t.Parallel()
	for method := range rpcinfo.Methods {
		c, ok := interruptCases[method]
		if !ok {
			t.Errorf("%s has no case: add one to interruptCases", method)
			continue
		}
		t.Run(path.Ext(path.Dir(method))[1:]+"."+path.Base(method), func(t *testing.T) {
			simulate(t, func(t *testing.T) { newInterruptTest(t, method, c).run() })
		})
	}
}

type interruption string

const (
	cancelCall interruption = "cancel"
	expireCall interruption = "expire"
	closeConn  interruption = "close"
)

// stageTime is how long a call gets to reach its stage, on the simulated clock. An expiring call has twice as long.
const stageTime = 20 * time.Millisecond

// stage says where a call pauses until it is interrupted. With the zero value, it runs as far as it can.
type stage struct {
	noRequest      bool  // the client sends only the headers
	sent, received int64 // its connection pauses at this byte
	hook           int64 // the member pauses at this call of interruptTest.hook
	unread         bool  // the client reads no response
}

// breakpoint counts steps, and pauses the goroutine that takes the step numbered at.
type breakpoint struct {
	at     int64
	steps  atomic.Int64
	resume <-chan struct{}
}

func (b *breakpoint) advance(n int) {
	if n > 0 && b.steps.Add(int64(n)) == b.at {
		<-b.resume
	}
}

// clip shortens p so that it does not step over the breakpoint.
func (b *breakpoint) clip(p []byte) []byte {
	if left := b.at - b.steps.Load(); left > 0 {
		return p[:min(len(p), int(left))]
	}
	return p
}

// pausingConn is a connection with a breakpoint in each direction.
type pausingConn struct {
	net.Conn
	sent, received breakpoint
}

func (c *pausingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(c.received.clip(p))
	c.received.advance(n)
	return n, err
}

func (c *pausingConn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = c.Conn.Write(c.sent.clip(p[written:]))
		written += n
		c.sent.advance(n)
	}
	return written, err
}

// interruptTest interrupts the calls of one method.
type interruptTest struct {
	*testing.T
	interruptCase
	method string
	s      *testServer
	random *rand.Rand
	hooks  atomic.Pointer[breakpoint] // nil between calls

	root      *authn.Identity
	token     string
	tokenAuth *auth.State // the state in which token was issued
}

// hook runs at each authorization, before a linearizable read, after a pin, around a proposal, and in the slow request
// log. So it runs before, in and after each handler, and between encoding and sending.
func (x *interruptTest) hook() {
	if b := x.hooks.Load(); b != nil {
		b.advance(1)
	}
}

type hookedStore struct {
	part.Store
	hook func()
}

func (s hookedStore) Pin(revision int64) (*kv.Pinned, error) {
	defer s.hook()
	return s.Store.Pin(revision)
}

func (s hookedStore) Auth() *auth.State {
	s.hook()
	return s.Store.Auth()
}

type hookedLog func()

func (hook hookedLog) Write(b []byte) (int, error) {
	hook()
	return len(b), nil
}

func newInterruptTest(t *testing.T, method string, c interruptCase) *interruptTest {
	x := &interruptTest{T: t, interruptCase: c, method: method}
	x.random = rand.New(rand.NewPCG(*interruptSeed, uint64(crc32.ChecksumIEEE([]byte(method)))))
	config := testConfig(t)
	config.HeartbeatInterval, config.ElectionTimeout = 100*time.Millisecond, time.Second
	auditTo(t, &config, audit.KindAll)
	x.s = openOver(t, config, func(st part.Store) part.Store { return hookedStore{st, x.hook} })
	<-x.s.Ready()
	caller{t, x.s.conn}.mustCall("LeaseGrant", "ID:1 TTL:9999")
	caller{t, x.s.conn}.mustCall("Campaign", `name:"held" lease:1`+largeValue)
	fill(t, x.s, 100, 4000)
	x.s.withUsers(t)
	withToken := metadata.NewIncomingContext(t.Context(), metadata.Pairs("token", x.login()))
	x.root = x.s.Access.IdentifyFor(withToken, x.s.Store.Auth(), rpcinfo.Methods[pb.KV_Put_FullMethodName])
	x.s.node.read.Store(new(func(context.Context) error {
		x.hook()
		return nil
	}))
	x.s.node.propose.Store(new(func(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
		x.hook()
		defer x.hook()
		return x.s.node.Node.Propose(ctx, c)
	}))
	post(t, x.s.address(), "/v3/auth/status", "{}") // or the gateway's connection would count as a leak
	return x
}

func (x *interruptTest) run() {
	before := goroutinesOfBubble()
	for i, request := range []string{x.small, x.large} {
		if i > 0 && request == "" {
			break
		}
		x.atEachStage(attempt{text: request})
		if x.path != "" {
			x.atEachStage(attempt{text: request, json: true})
		}
	}
	if after := goroutinesOfBubble(); len(after) > len(before) {
		x.Errorf("%d goroutines, want %d:\n%s", len(after), len(before), strings.Join(after, "\n\n"))
	}
}

// attempt is one call.
type attempt struct {
	text string
	json bool
	stage
	how interruption

	request proto.Message
	conn    *pausingConn
	resume  chan struct{} // closed after the interruption
}

func (a attempt) String() string {
	return fmt.Sprintf("-seed=%d: %.50q, JSON %v, %s at %+v", *interruptSeed, a.text, a.json, a.how, a.stage)
}

func (x *interruptTest) atEachStage(a attempt) {
	a.how = cancelCall
	last, err := x.try(a)
	if (err != nil) != (x.fails != "") || !strings.Contains(fmt.Sprint(err), x.fails) {
		x.Fatalf("%v: error %v, want %q", a, err, x.fails)
	}
	for _, a.how = range []interruption{cancelCall, expireCall, closeConn} {
		stages := []stage{
			{}, {noRequest: true}, {unread: true},
			{sent: 1 + x.random.Int64N(last.sent)}, {received: 1 + x.random.Int64N(max(1, last.received))},
		}
		for hook := range last.hook {
			stages = append(stages, stage{hook: hook + 1})
		}
		for _, a.stage = range stages {
			x.try(a)
		}
	}
}

// try makes a call and interrupts it. It returns how far the call had come, and its error if it had ended by then.
func (x *interruptTest) try(a attempt) (reached stage, err error) {
	a.request, a.resume = x.prepare(a.text), make(chan struct{})
	a.conn = &pausingConn{
		Conn: dialTCP(x.T, x.s.address()),
		sent: breakpoint{at: a.sent, resume: a.resume}, received: breakpoint{at: a.received, resume: a.resume},
	}
	defer a.conn.Close()
	hooks := &breakpoint{at: a.hook, resume: a.resume}
	x.hooks.Store(hooks)
	ctx, cancel := context.WithCancel(x.Context())
	defer cancel()
	ended := make(chan error, 1)
	if a.json {
		go func() { ended <- x.callJSON(ctx, &a) }()
	} else {
		client := dial(x.T, x.s.address(), withDialer(a.dial), grpc.WithStaticStreamWindowSize(64<<10))
		defer client.Close()
		go func() { ended <- x.callGRPC(ctx, client, &a) }()
	}
	time.Sleep(stageTime)
	reached = stage{sent: a.conn.sent.steps.Load(), received: a.conn.received.steps.Load(), hook: hooks.steps.Load()}
	if len(ended) > 0 {
		err = <-ended
	}
	switch a.how {
	case cancelCall:
		cancel()
	case closeConn:
		a.conn.Close()
	}
	time.Sleep(2 * stageTime)
	x.hooks.Store(nil)
	close(a.resume)
	x.expectReleased(a)
	return reached, err
}

// prepare returns the request, once it can succeed.
func (x *interruptTest) prepare(text string) proto.Message {
	for _, call := range x.before {
		method, request, _ := strings.Cut(call, " ")
		caller{x.T, x.s.conn}.call(method, request, "token", x.login())
	}
	x.login()
	synctest.Wait()
	// Every request is slow. The log is new, or its rate limit would skip most calls.
	*x.s.SlowLog = *usage.NewSlowLog(slog.New(slog.NewTextHandler(hookedLog(x.hook), nil)), -1)
	var request proto.Message = &emptypb.Empty{}
	if x.method == pb.Watch_Watch_FullMethodName { // the health service has a Watch too
		request = &pb.WatchRequest{}
	} else if text != "" {
		_, request, _ = messagesOf(x.T, path.Base(x.method))
	}
	revision, _ := x.s.Store.Revision()
	text = strings.ReplaceAll(text, "$REVISION", fmt.Sprint(revision))
	text = strings.ReplaceAll(text, "$MEMBER", fmt.Sprint(x.s.config.ID))
	if err := prototext.Unmarshal([]byte(text), request); err != nil {
		x.Fatal(err)
	}
	return request
}

func (x *interruptTest) login() (token string) {
	if now := x.s.Store.Auth(); now != x.tokenAuth && now.Enabled() {
		x.token, x.tokenAuth = caller{x.T, x.s.conn}.login("root", "r"), now
	}
	return x.token
}

func (a *attempt) dial(context.Context, string, string) (net.Conn, error) { return a.conn, nil }

func (a *attempt) pauseIf(paused bool) {
	if paused {
		<-a.resume
	}
}

func (x *interruptTest) callGRPC(ctx context.Context, client *grpc.ClientConn, a *attempt) error {
	if a.how == expireCall {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, 2*stageTime)
		defer cancel()
	}
	ctx = metadata.AppendToOutgoingContext(ctx, "token", x.token)
	description := &grpc.StreamDesc{ClientStreams: x.s.Budget.Meter.ClientStreams[x.method], ServerStreams: true}
	stream, err := client.NewStream(ctx, description, x.method)
	if err != nil {
		return err
	}
	a.pauseIf(a.noRequest)
	stream.SendMsg(a.request) // RecvMsg returns the error
	a.pauseIf(a.unread)
	for err == nil {
		err = stream.RecvMsg(&emptypb.Empty{})
	}
	if err == io.EOF {
		return nil
	}
	return err
}

func (x *interruptTest) callJSON(ctx context.Context, a *attempt) error {
	body, send := io.Pipe()
	defer body.Close()
	go func() {
		text, err := protojson.Marshal(a.request)
		a.pauseIf(a.noRequest)
		send.Write(text)
		send.CloseWithError(err)
	}()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+x.s.address()+"/v3/"+x.path, body)
	if err != nil {
		return err
	}
	// Before it reuses a connection, net/http waits for the stream's body on a mutex, which stops the simulated clock.
	r.Close = x.s.Budget.Meter.ClientStreams[x.method] && (a.noRequest || a.sent > 0)
	r.Header.Set("Authorization", x.token)
	if a.how == expireCall {
		r.Header.Set("Grpc-Timeout", fmt.Sprintf("%dm", 2*stageTime.Milliseconds()))
	}
	response, err := (&http.Transport{DialContext: a.dial}).RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	a.pauseIf(a.unread)
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return err
}

// expectReleased runs before the client closes its connection, which would release a leaked call too.
func (x *interruptTest) expectReleased(a attempt) {
	b := x.s.Budget
	for started := time.Now(); ; time.Sleep(stageTime) {
		synctest.Wait()
		held := [...]int64{
			b.Held(), b.Allocated(), b.Meter.Streams.Held(), x.s.WatchMemory.Watchers.Held(), x.heldByClient(),
		}
		if held == [len(held)]int64{} {
			return
		}
		if time.Since(started) > time.Second {
			x.Fatalf("%v: the member still holds %v", a, held)
		}
	}
}

// heldByClient returns the sum of what counts against the client's limits, except connections.
func (x *interruptTest) heldByClient() (n int64) {
	anonymous := peer.NewContext(x.Context(), &peer.Peer{Addr: x.s.Addrs()[0]})
	root := &callctx.Unary{Context: anonymous, Identity: x.root}
	for _, ctx := range []context.Context{anonymous, root} {
		held := &x.s.Clients.Of(ctx).Held
		n += held[admit.Streams].Load() + held[admit.Watches].Load()
		n += held[admit.ResponseBytes].Load()
	}
	return n
}

// goroutinesOfBubble returns the stacks of the caller's synctest bubble, once it is idle.
func goroutinesOfBubble() (stacks []string) {
	time.Sleep(2 * time.Second) // gRPC and net/http linger before they close a connection
	synctest.Wait()
	var all []byte
	for size := 1 << 20; len(all) == cap(all); size *= 4 {
		all = make([]byte, size)
		all = all[:runtime.Stack(all, true)]
	}
	bubble := regexp.MustCompile(`synctest bubble \d+\D`).Find(all) // the caller's stack is the first
	for stack := range bytes.SplitSeq(all, []byte("\n\n")) {
		if bytes.Contains(stack, bubble) {
			stacks = append(stacks, string(stack))
		}
	}
	return stacks
}
