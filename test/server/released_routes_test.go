package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

// services are all services that clients of etcd call, and gRPC's own.
var services = []grpc.ServiceDesc{
	pb.KV_ServiceDesc, pb.Watch_ServiceDesc, pb.Lease_ServiceDesc, pb.Cluster_ServiceDesc, pb.Maintenance_ServiceDesc,
	pb.Auth_ServiceDesc,
	grpc_health_v1.Health_ServiceDesc,
}

// paths are all paths that etcd serves over HTTP, and some more that a Balsa server might serve.
var paths = []string{
	"/", "/version", "/metrics", "/health", "/health?serializable=true", "/livez", "/livez?verbose",
	"/livez/serializable_read",
	"/readyz", "/readyz?exclude=linearizable_read", "/readyz/data_corruption", "/readyz/serializable_read",
	"/readyz/linearizable_read", "/readyz/non_learner",
	"/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/symbol", "/debug/pprof/heap", "/debug/pprof/goroutine",
	"/debug/vars", "/debug/requests",
	"/v3/kv/range", "/v3/kv/put", "/v3/maintenance/status",
}

// TestReleasedRoutes: every route of the latest release is still served, on the client port and on a metrics port.
func TestReleasedRoutes(t *testing.T) {
	t.Parallel()
	c := newStored(t, t.TempDir())
	c.members = c.members[:1]
	c.pprof, c.metrics = true, []string{loopback.Address(t)}
	c.open()
	var lines []string
	for _, service := range services {
		var methods []string
		for _, m := range service.Methods {
			methods = append(methods, m.MethodName)
		}
		for _, s := range service.Streams {
			methods = append(methods, s.StreamName)
		}
		for _, m := range methods {
			if path := "/" + service.ServiceName + "/" + m; isImplemented(t, c.conns[0], path) {
				lines = append(lines, "gRPC "+path)
			}
		}
	}
	lines = append(lines, served(t, "GET", c.servers[0].Addrs()[0].String())...)
	lines = append(lines, served(t, "metrics GET", c.metrics[0])...)
	released.Hold(t, released.Routes, lines)
}

// served returns a line with the label for each path that an address serves.
func served(t *testing.T, label, address string) (lines []string) {
	t.Helper()
	for _, path := range paths {
		r, err := http.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		r.Body.Close()
		if r.StatusCode != http.StatusNotFound {
			lines = append(lines, fmt.Sprintf("%s %s %d", label, path, r.StatusCode))
		}
	}
	return lines
}

// requestDriven are the streaming methods that respond only to requests.
var requestDriven = map[string]bool{
	pb.Watch_Watch_FullMethodName: true, pb.Lease_LeaseKeepAlive_FullMethodName: true,
}

// isImplemented reports whether a method is implemented. It calls the method with an empty request.
func isImplemented(t *testing.T, conn *grpc.ClientConn, method string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), storedTimeout)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.SendMsg(&emptypb.Empty{}); err != nil &&
		!errors.Is(err, io.EOF) { // on EOF, RecvMsg returns the status
		t.Fatal(err)
	}
	stream.CloseSend()
	if requestDriven[method] { // it does not respond to an empty request
		time.AfterFunc(time.Second, cancel)
	}
	err = stream.RecvMsg(&emptypb.Empty{})
	if ctx.Err() != nil && !requestDriven[method] {
		t.Fatalf("%s: no response within %v", method, storedTimeout)
	}
	return status.Code(err) != codes.Unimplemented
}
