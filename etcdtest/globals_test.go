package etcdtest

import (
	"context"
	"flag"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// These tests are not in package instance, whose own tests register flags and gRPC's gzip.

func TestServerRegistersNoHandlersFlagsOrMetrics(t *testing.T) {
	firstPut(t, connect(t, Start(t)))
	for _, path := range []string{"/", "/debug/pprof/", "/metrics", "/health"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil)); pattern != "" {
			t.Errorf("http.DefaultServeMux has %s", pattern)
		}
	}
	flag.VisitAll(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			t.Errorf("flag.CommandLine has -%s", f.Name)
		}
	})
	families, _ := prometheus.DefaultGatherer.Gather()
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "go_") && !strings.HasPrefix(f.GetName(), "process_") {
			t.Errorf("Prometheus's default registry has %s", f.GetName())
		}
	}
}

// TestProtobufNames: with one of etcd's names, a program that also links etcd's server would panic before main.
func TestProtobufNames(t *testing.T) {
	const module = "github.com/balsa-raft/balsa/"
	protoregistry.GlobalFiles.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		dir, isOurs := strings.CutPrefix(f.Options().(*descriptorpb.FileOptions).GetGoPackage(), module)
		isUnique := f.Package().Parent() == "balsa" && strings.HasPrefix(f.Path(), dir+"/")
		if isOurs && !isUnique {
			t.Errorf("%s registers the file %s of package %s", dir, f.Path(), f.Package())
		}
		return true
	})
}

// responseEncoding is a stats.Handler that keeps the compression of the last response.
type responseEncoding struct{ atomic.Value }

func (e *responseEncoding) HandleRPC(_ context.Context, s stats.RPCStats) {
	if header, ok := s.(*stats.InHeader); ok {
		e.Store(header.Compression)
	}
}

func (*responseEncoding) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (*responseEncoding) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return ctx
}
func (*responseEncoding) HandleConn(context.Context, stats.ConnStats) {}

// TestCompressedCalls: they work in both directions without an import of gzip, and their size is limited.
func TestCompressedCalls(t *testing.T) {
	var encoding responseEncoding
	conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(Start(t), "http://"),
		grpc.WithDefaultCallOptions(grpc.UseCompressor("gzip")), grpc.WithStatsHandler(&encoding),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if firstPut(t, conn); encoding.Load() != "gzip" {
		t.Errorf("the response has the encoding %q", encoding.Load())
	}
	_, err = pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 4<<20)})
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a put that is too large once it is decompressed: %v", err)
	}
}
