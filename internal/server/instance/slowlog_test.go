package instance

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/server/rpc"
)

// lockedBuffer is written by a server and read by its test.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// warnings returns a logger that writes warnings without their time.
func warnings(b *lockedBuffer) *slog.Logger {
	return slog.New(slog.NewTextHandler(b,
		&slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		}}))
}

// TestSlowRequests: the log of a slow call identifies its client, and contains no values.
func TestSlowRequests(t *testing.T) { simulate(t, testSlowRequests) }

func testSlowRequests(t *testing.T) {
	log := &lockedBuffer{}
	s := start(t, func(c *Config) { c.SlowRequest, c.Logger = -1, warnings(log) }) // every call is slow
	c := caller{t, s.conn}
	c.call("Put", `key: "/a/\x00\xff" value: "secret"`)
	c.call("Put", fmt.Sprintf(`key: %q value: "secret"`, strings.Repeat("k", 101)))
	c.call("Range", `key: "/a/" range_end: "/a0"`)
	c.call("Txn", `compare: {key: "c" target: VALUE value: "secret"} `+
		`success: {request_put: {key: "p" value: "secret"}} failure: {request_range: {key: "/" range_end: "0"}}`)
	c.call("Put", `value: "secret"`)
	c.call("DeleteRange", `key: "/a/" range_end: "/a0" prev_kv: true`)
	var got []string
	for line := range strings.Lines(log.String()) {
		line = regexp.MustCompile(`client=127\.0\.0\.1:\d+`).ReplaceAllString(line, "client=C")
		line = regexp.MustCompile(`took=\d+m?s`).ReplaceAllString(line, "took=T")
		got = append(got, regexp.MustCompile(`waited_for="[a-z' ]+"`).ReplaceAllString(line, "waited_for=W"))
	}
	want := ""
	for _, line := range []string{
		`Put key=/a/\x00\xff request_bytes=15 response_bytes=R keys=0`,
		`Put key=` + strings.Repeat("k", 100) + `... request_bytes=111 response_bytes=R keys=0`,
		`Range key=/a/ end=/a0 request_bytes=10 response_bytes=R keys=1`,
		`Txn key=p compares=1 success_operations=1 failure_operations=1 request_bytes=40 response_bytes=R keys=1`,
		`Put request_bytes=8 response_bytes=0 keys=0`,
		`DeleteRange key=/a/ end=/a0 request_bytes=12 response_bytes=R keys=1`,
	} {
		want += `msg="slow request" client=C method=` + line + " took=T waited_for=W"
		if strings.HasPrefix(line, "Put request_bytes") {
			want += ` error="rpc error: code = InvalidArgument desc = etcdserver: key is not provided"`
		}
		want += "\n"
	}
	text := regexp.MustCompile(`response_bytes=[1-9]\d*`).ReplaceAllString(strings.Join(got, ""), "response_bytes=R")
	if text != want {
		t.Errorf("got\n%swant\n%s", text, want)
	}
}

// TestWhatIsSlow: calls that block by design are not slow. For the others, the log says what they waited for.
func TestWhatIsSlow(t *testing.T) { simulate(t, testWhatIsSlow) }

func testWhatIsSlow(t *testing.T) {
	s := start(t, nil)
	const term = 1 << 40
	calm := func(st node.Status) node.Status {
		st.Term, st.Leader = term, st.ID
		return st
	}
	s.node.status.Store(&calm)
	s.View.Update()
	for _, test := range []struct {
		method  string
		request any
		took    time.Duration
		context *callctx.Unary
		want    string
	}{
		{"/etcdserverpb.KV/Put", &pb.PutRequest{}, 300 * time.Millisecond, nil, "fast"},
		{"/etcdserverpb.KV/Put", &pb.PutRequest{}, time.Second, &callctx.Unary{Term: term}, "the cluster"},
		{"/etcdserverpb.KV/Put", &pb.PutRequest{}, time.Second, &callctx.Unary{Term: term - 1}, "a leader"},
		{"/etcdserverpb.KV/Range", &pb.RangeRequest{}, time.Second,
			&callctx.Unary{Term: term, ReadIndexTook: 900 * time.Millisecond}, "the cluster"},
		{"/etcdserverpb.KV/Range", &pb.RangeRequest{}, time.Second, &callctx.Unary{Term: term, ReadIndexTook: 1},
			"this member"},
		{"/etcdserverpb.KV/Range", &pb.RangeRequest{Serializable: true}, time.Second, &callctx.Unary{Term: term},
			"this member"},
		{"/etcdserverpb.Watch/Watch", nil, time.Hour, nil, "fast"},
		{"/etcdserverpb.Lease/LeaseKeepAlive", nil, time.Hour, nil, "fast"},
		{"/v3lockpb.Lock/Lock", &pb.PutRequest{}, time.Hour, nil, "fast"},
		{"/v3electionpb.Election/Campaign", &pb.PutRequest{}, time.Hour, nil, "fast"},
	} {
		c := &rpcinfo.Call{Ctx: context.Background(), Method: test.method, Request: test.request, Took: test.took}
		if test.context != nil {
			c.Ctx = test.context
		}
		got := "fast"
		if s.SlowLog.IsSlow(c) {
			got = rpc.NewInterceptor(s.Member).WaitedFor(c)
		}
		if got != test.want {
			t.Errorf("%s of %v: %s, want %s", test.method, test.took, got, test.want)
		}
	}
	for method := range usage.BlockingMethods {
		if s.Metrics.Calls.Methods[method] == nil {
			t.Errorf("there is no method %s", method)
		}
	}
}

// TestSlowRequestOverHTTP: the log names the real client, not this member or an address that the client claims in a
// header.
func TestSlowRequestOverHTTP(t *testing.T) { simulate(t, testSlowRequestOverHTTP) }

func testSlowRequestOverHTTP(t *testing.T) {
	log := &lockedBuffer{}
	s := start(t, func(c *Config) { c.SlowRequest, c.Logger = -1, warnings(log) })
	r, err := http.NewRequest("POST", "http://"+s.address()+"/v3/kv/range", strings.NewReader(`{"key": "Zm9v"}`))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Forwarded-For", "10.9.8.7")
	response, err := httpClient(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	got := log.String()
	if response.StatusCode != http.StatusOK || !strings.Contains(got,
		`client="127.0.0.1 over HTTP" method=Range key=foo`) {
		t.Errorf("%s: %s", response.Status, got)
	}
}

// TestSlowRequestFromSocket: a client on a Unix socket has no address, and one that it claims in a header is ignored.
func TestSlowRequestFromSocket(t *testing.T) {
	t.Parallel()
	log, socket := &lockedBuffer{}, "unix://"+filepath.Join(t.TempDir(), "s")
	s := start(t, func(c *Config) {
		c.SlowRequest, c.Logger, c.ListenClients = 1, warnings(log), append(c.ListenClients, socket)
	})
	conn, err := grpc.NewClient(socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	(caller{t, conn}).mustCall("Range", `key:"grpc"`, "x-forwarded-for", "10.9.8.7")
	web := http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", s.Addrs()[1].String())
	}}}
	defer web.CloseIdleConnections()
	r, err := http.NewRequest("POST", "http://x/v3/kv/range", strings.NewReader(`{"key": "aHR0cA=="}`))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Forwarded-For", "10.9.8.7")
	response, err := web.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	got := log.String()
	for _, want := range []string{`client="a Unix socket" method=Range key=grpc`,
		`client="a Unix socket over HTTP" method=Range key=http`} {
		if !strings.Contains(got, want) {
			t.Errorf("want %s, got\n%s", want, got)
		}
	}
}

// blockedLog writes nothing before it is closed.
type blockedLog chan struct{}

func (l blockedLog) Write(b []byte) (int, error) {
	<-l
	return len(b), nil
}

func TestBlockedLogDelaysNoRequest(t *testing.T) { simulate(t, testBlockedLogDelaysNoRequest) }

func testBlockedLogDelaysNoRequest(t *testing.T) {
	log, config := make(blockedLog), testConfig(t)
	defer close(log)
	config.SlowRequest, config.Logger = -1, slog.New(slog.NewTextHandler(log, nil))
	s, err := openPublic(t, config)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	<-s.Ready()
	_, err = pb.NewKVClient(dial(t, s.Addrs()[0].String())).Put(t.Context(), &pb.PutRequest{Key: []byte("a")})
	if tail := s.run.RecentLog.String(); err != nil || !strings.Contains(tail, "slow request") {
		t.Errorf("%v; the log for bug reports has\n%s", err, tail)
	}
	time.Sleep(time.Second)
	if blocked := s.member.Reports.Report(t.Context()).LogBlocked; blocked == 0 {
		t.Error("the report does not show the blocked log")
	}
}
