package instance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestProposeErrors: clients retry a write after some of these errors and not after others, so each must be accurate.
func TestProposeErrors(t *testing.T) { simulate(t, testProposeErrors) }

func testProposeErrors(t *testing.T) {
	notCommitted := func(err error) error { return fmt.Errorf("%w: %w", balsa.ErrNotCommitted, err) }
	unknown := func(err error) error { return fmt.Errorf("%w: %w", balsa.ErrUnknownOutcome, err) }
	s := start(t, nil)
	c := caller{t, s.conn}
	for _, test := range []struct {
		err  error
		want string
	}{
		{balsa.ErrUnknownOutcome, "Unavailable: etcdserver: request timed out"},
		{unknown(context.DeadlineExceeded), "Unavailable: etcdserver: request timed out"},
		// Each of these errors alone would say that the write had no effect.
		{unknown(balsa.ErrNoLeader), "Unavailable: etcdserver: request timed out"},
		{unknown(balsa.ErrClosed), "Unavailable: etcdserver: request timed out"},
		{unknown(balsa.ErrFailed), "Unavailable: etcdserver: request timed out"},
		{unknown(balsa.ErrOverloaded), "Unavailable: etcdserver: request timed out"},
		{notCommitted(balsa.ErrOverloaded), "ResourceExhausted: etcdserver: too many requests"},
		{notCommitted(balsa.ErrTooLarge), "InvalidArgument: etcdserver: request is too large"},
		{notCommitted(balsa.ErrNoLeader), "Unavailable: etcdserver: no leader"},
		{notCommitted(context.DeadlineExceeded), "Unavailable: etcdserver: request timed out"},
		{notCommitted(balsa.ErrClosed), "Unavailable: etcdserver: server stopped"},
		{balsa.ErrFailed, "Unavailable: etcdserver: server stopped"},
		{balsa.ErrNotCommitted, "Unavailable: etcdserver: leader changed"},
		{errors.New("something else"), "Unknown: something else"},
	} {
		s.node.failPropose(test.err)
		for _, call := range [][2]string{
			{"Put", `key:"a"`}, {"DeleteRange", `key:"a"`}, {"Txn",
				`success:{request_put:{key:"a"}}`}, {"Compact", `revision:1`},
		} {
			if got := c.call(call[0], call[1]); got != test.want {
				t.Errorf("%s after %v:\ngot  %s\nwant %s", call[0], test.err, got, test.want)
			}
		}
	}
}

func TestReadErrors(t *testing.T) { simulate(t, testReadErrors) }

func testReadErrors(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	for _, test := range []struct {
		err  error
		want string
	}{
		{balsa.ErrNoLeader, "Unavailable: etcdserver: no leader"},
		{fmt.Errorf("%w: %w", balsa.ErrNoLeader, context.DeadlineExceeded), "Unavailable: etcdserver: no leader"},
		{context.DeadlineExceeded, "Unavailable: etcdserver: request timed out"},
		{balsa.ErrClosed, "Unavailable: etcdserver: server stopped"},
		{balsa.ErrOverloaded, "ResourceExhausted: etcdserver: too many requests"},
	} {
		s.node.failRead(test.err)
		for _, call := range [][2]string{
			{"Range", `key:"a"`}, {"Txn", `success:{request_range:{key:"a"}}`}, {"Txn", ``},
			{"Txn", `success:{request_range:{key:"a" serializable:true}} failure:{request_range:{key:"a"}}`},
			{"MemberList", `linearizable:true`}, {"Alarm", ``},
		} {
			if got := c.call(call[0], call[1]); got != test.want {
				t.Errorf("%s %s after %v:\ngot  %s\nwant %s", call[0], call[1], test.err, got, test.want)
			}
		}
		// Reads that need no other member are served without one.
		for _, call := range [][2]string{
			{"Range", `key:"a" serializable:true`}, {"Txn", `success:{request_range:{key:"a" serializable:true}}`},
			{"MemberList", ``}, {"Status", ``},
		} {
			if got := c.call(call[0], call[1]); !strings.HasPrefix(got, "header:") {
				t.Errorf("%s %s: %s", call[0], call[1], got)
			}
		}
	}
}

func TestRequireLeader(t *testing.T) { simulate(t, testRequireLeader) }

func testRequireLeader(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	calls := [][2]string{
		{"Range", `key:"a"`}, {"Range", `key:"a" serializable:true`}, {"Put", `key:"a"`}, {"DeleteRange",
			`key:"a"`}, {"Txn", ``},
		{"Compact", `revision:2`}, {"MemberList", ``}, {"Status", ``}, {"Alarm", ``},
	}
	for _, call := range calls {
		if got := c.call(call[0], call[1], "hasleader", "true"); !strings.HasPrefix(got, "header:") {
			t.Errorf("%s with a leader: %s", call[0], got)
		}
	}
	s.node.loseLeader()
	time.Sleep(2 * part.ViewAgeMax)
	for _, call := range calls {
		got, want := c.call(call[0], call[1], "hasleader", "true"), "Unavailable: etcdserver: no leader"
		if got != want {
			t.Errorf("%s without a leader: got %s, want %s", call[0], got, want)
		}
	}
	if got := c.call("Status", ""); !strings.Contains(got, `errors:"etcdserver: no leader"`) {
		t.Errorf("Status: %s", got)
	}
	if got := c.call("Range", `key:"a" serializable:true`); !strings.HasPrefix(got, "header:") {
		t.Errorf("Range that does not ask for a leader: %s", got)
	}
}

// TestTimeouts: the server gives up after its own timeout, whatever the client's is. If the client itself canceled the
// call, it gets another error.
func TestTimeouts(t *testing.T) { simulate(t, testTimeouts) }

func testTimeouts(t *testing.T) {
	s := start(t, func(c *Config) { c.Timeout = 30 * time.Millisecond })
	wait := func(ctx context.Context, _ kv.Command) (node.Result[kv.Response], error) {
		<-ctx.Done()
		return node.Result[kv.Response]{}, fmt.Errorf("%w: %w", balsa.ErrUnknownOutcome, ctx.Err())
	}
	s.node.propose.Store(&wait)
	for _, ctx := range []func() (context.Context, context.CancelFunc){
		func() (context.Context, context.CancelFunc) { return context.WithCancel(context.Background()) },
		func() (context.Context, context.CancelFunc) {
			return context.WithTimeout(context.Background(), time.Minute)
		},
	} {
		ctx, cancel := ctx()
		_, err := pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: []byte("a")})
		cancel()
		got := status.Convert(err)
		if got.Code() != codes.Unavailable || got.Message() != "etcdserver: request timed out" {
			t.Errorf("got %v", got)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if got := etcdapi.ContextError(ctx); got != nil {
		t.Errorf("before the end: %v", got)
	}
	ctx, cancel = context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	_, err := pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: []byte("a")})
	if status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("canceled by the client: %v", err)
	}
}

func TestLimits(t *testing.T) { simulate(t, testLimits) }

func testLimits(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxRequestBytes, c.MaxTxnOps = 1000, 2 })
	c := caller{t, s.conn}
	put := func(n int) string { return fmt.Sprintf(`key:"a" value:%q`, strings.Repeat("x", n)) }
	const overhead = 3 + 3 // the key with its tag, the value's tag and length
	if got := c.call("Put", put(1000-overhead)); !strings.HasPrefix(got, "header:") {
		t.Errorf("at the limit: %s", got)
	}
	got, want := c.call("Put", put(1000-overhead+1)), "InvalidArgument: etcdserver: request is too large"
	if got != want {
		t.Errorf("one more: %s", got)
	}
	got, want = c.call("Txn", fmt.Sprintf(`success:{request_put:{%s}}`, put(1000))), "InvalidArgument: etcdserver: "+
		"request is too large"
	if got != want {
		t.Errorf("a transaction: %s", got)
	}
	// gRPC itself rejects a request that is far over the limit.
	got = c.call("Put", put(etcdapi.GRPCOverheadBytes+2000))
	if !strings.HasPrefix(got, "ResourceExhausted: grpc: received message larger than max") {
		t.Errorf("far more: %s", got)
	}
	get := `success:{request_range:{key:"a"}} `
	if got := c.call("Txn", get+get); !strings.HasPrefix(got, "header:") {
		t.Errorf("the maximum number of operations: %s", got)
	}
	got, want = c.call("Txn", get+get+get), "InvalidArgument: etcdserver: too many operations in txn request"
	if got != want {
		t.Errorf("one more: %s", got)
	}
}
