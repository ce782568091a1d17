package client

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

func TestWaitingMemberSaysWhy(t *testing.T) {
	standby := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(condition.Header, string(condition.Migrating))
		http.Error(w, "[-]running failed: waiting for etcd", http.StatusServiceUnavailable)
	}))
	defer standby.Close()
	c := &Client{Endpoints: []string{standby.URL}, Format: "simple", dialTimeout: time.Minute, Timeout: time.Minute}
	if err := c.check(); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.Call(t.Context(), true, nil))
	if !strings.Contains(got, "waiting for etcd") || !strings.Contains(got, "balsa doctor") {
		t.Error(got)
	}
}

func TestUnknownOutcomeNamesItsCheck(t *testing.T) {
	got := CallError(CheckWith(status.Error(codes.DeadlineExceeded, "timed out"), "the users"), false).Error()
	if got != "timed out: the change may or may not have been applied; check the users before you retry" {
		t.Error(got)
	}
}

func TestProbeConditionIsInTheHeader(t *testing.T) {
	text := []byte("[-]disk failed: the disk is full")
	header := http.Header{}
	if got := probeCondition(header, text); got != nil {
		t.Errorf("without the header: got %v", got)
	}
	header.Set(condition.Header, string(condition.Migrating))
	if got := condition.Of(probeCondition(header, text)); got != condition.Migrating {
		t.Errorf("got %q", got)
	}
}

// TestLoginGoesOnlyToEndpoints: a copy of a client that is pointed at another server sends it no credentials.
func TestLoginGoesOnlyToEndpoints(t *testing.T) {
	var sent atomic.Value
	serve := func() string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			method, _ := grpc.MethodFromServerStream(stream)
			sent.Store(fmt.Sprint(path.Base(method), metadata.ValueFromIncomingContext(stream.Context(), "token")))
			return rpctypes.ErrGRPCUserEmpty
		}))
		go s.Serve(l)
		t.Cleanup(s.Stop)
		return l.Addr().String()
	}
	given, advertised := serve(), serve()
	for _, test := range []struct {
		login    *dial.Login
		to, want string
	}{
		{&dial.Login{User: "root", Password: "p"}, given, "Authenticate[]"},
		{&dial.Login{User: "root", Password: "p"}, advertised, "Status[]"},
		{&dial.Login{JWT: "jwt"}, given, "Status[jwt]"},
		{&dial.Login{JWT: "jwt"}, advertised, "Status[]"},
	} {
		c := Client{Endpoints: []string{given}, Format: "simple", dialTimeout: time.Minute, Timeout: time.Minute}
		c.TLS.plaintext = true
		if err := c.check(); err != nil {
			t.Fatal(err)
		}
		c.Login, c.Endpoints = test.login, []string{test.to}
		err := c.Call(t.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
			return err
		})
		saysWhy := err.Error() == ErrLoginWithheld.Error()
		if sent.Load() != test.want || saysWhy != (test.to == advertised) {
			t.Errorf("got %v and %q, want %s", sent.Load(), err, test.want)
		}
	}
}

func TestOnlyVerifiedTLSGetsTheLogin(t *testing.T) {
	c := Client{Login: &dial.Login{User: "root"}, given: []string{"https://given:1"}}
	if c.WithholdsLogin("https://other:1") || !c.WithholdsLogin("given:1") || !c.WithholdsLogin("unix://socket") {
		t.Error("the scheme does not decide")
	}
	c.TLS.skipVerify = true
	if !c.WithholdsLogin("https://other:1") || c.WithholdsLogin("https://given:1") {
		t.Error("without verification, --endpoints does not decide")
	}
}

func TestOnlyRepeatableCallsShareAConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	go s.Serve(l)
	defer s.Stop()
	address := l.Addr().String()
	c := &Client{Endpoints: []string{address}, Format: "simple", dialTimeout: time.Minute, Timeout: time.Minute}
	c.TLS.plaintext = true
	if err := c.check(); err != nil {
		t.Fatal(err)
	}
	c, closeConnections := c.KeepingConnections()
	defer closeConnections()
	call := func(repeatable bool, result error) (used *grpc.ClientConn) {
		_ = c.Call(t.Context(), repeatable, func(_ context.Context, conn *grpc.ClientConn) error {
			used = conn
			return result
		})
		return used
	}
	first := call(true, nil)
	if call(false, nil) == first {
		t.Error("a request that is not repeatable has used a kept connection")
	}
	if call(true, rpctypes.ErrGRPCStopped) != first {
		t.Error("the connection was not kept")
	}
	if call(true, nil) == first {
		t.Error("the connection was kept after a failure")
	}
}
