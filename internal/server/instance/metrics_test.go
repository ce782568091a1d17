package instance

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/tap"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/rpc"
)

// values are the samples of /metrics, by name and labels.
type values map[string]float64

func (s *testServer) values(t *testing.T) values {
	t.Helper()
	code, body := httpGet(t, s, "/metrics")
	if code != 200 {
		t.Fatalf("%d %s", code, body)
	}
	all := values{}
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		at := strings.LastIndexByte(line, ' ')
		v, err := strconv.ParseFloat(strings.TrimSpace(line[at:]), 64)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		all[line[:at]] = v
	}
	return all
}

// checkIncreases compares the increase of each metric with want.
func checkIncreases(t *testing.T, before, after, want map[string]float64) {
	t.Helper()
	for name, want := range want {
		if got := after[name] - before[name]; got != want {
			t.Errorf("%s increased by %v, want %v", name, got, want)
		}
	}
}

// putsCounted is how many keys TestMetricsAreTrue puts.
const putsCounted = 20

// TestMetricsAreTrue makes a known number of calls, and checks that each is counted.
func TestMetricsAreTrue(t *testing.T) { simulate(t, testMetricsAreTrue) }

func testMetricsAreTrue(t *testing.T) {
	s := start(t, nil)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	watching, err := pb.NewWatchClient(s.conn).Watch(ctx)
	if err == nil {
		create := &pb.WatchCreateRequest{Key: []byte("p"), RangeEnd: []byte("q")}
		err = watching.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	}
	if err == nil {
		_, err = watching.Recv()
	}
	if err != nil {
		t.Fatal(err)
	}

	countPuts(ctx, t, s)
	for events := 0; events < putsCounted; {
		response, err := watching.Recv()
		if err != nil {
			t.Fatal(err)
		}
		events += len(response.Events)
	}
	countOthers(ctx, t, s)
	now := s.valuesOnceIdle(t)
	for name, want := range map[string]float64{
		"etcd_debugging_mvcc_events_total": putsCounted, "etcd_debugging_mvcc_watch_stream_total": 1,
		"etcd_debugging_mvcc_watcher_total":      1,
		"etcd_debugging_mvcc_slow_watcher_total": 0, "balsa_leases": 0,
	} {
		got := now[name]
		withTheDelete := name == "etcd_debugging_mvcc_events_total" && got == putsCounted+1
		if got != want && !withTheDelete {
			t.Errorf("%s is %v, not %v", name, got, want)
		}
	}
}

// valuesOnceIdle waits until the server is idle. A caller gets its response before the node publishes its commit and
// applied indexes.
func (s *testServer) valuesOnceIdle(t *testing.T) values {
	t.Helper()
	synctest.Wait()
	return s.values(t)
}

// countPuts puts keys, and checks every metric that counts them.
func countPuts(ctx context.Context, t *testing.T, s *testServer) {
	const puts = putsCounted
	kv := pb.NewKVClient(s.conn)
	before := s.valuesOnceIdle(t)
	received, sent := 0, 0
	for i := range puts {
		request := &pb.PutRequest{Key: fmt.Appendf(nil, "p%02d", i), Value: make([]byte, 100)}
		response, err := kv.Put(ctx, request)
		if err != nil {
			t.Fatal(err)
		}
		received, sent = received+proto.Size(request), sent+proto.Size(response)
	}
	after := s.valuesOnceIdle(t)
	const put = `{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}`
	checkIncreases(t, before, after, map[string]float64{
		"etcd_mvcc_put_total":                             puts,
		"etcd_debugging_mvcc_total_put_size_in_bytes":     puts * 103,
		"etcd_debugging_mvcc_keys_total":                  puts,
		"etcd_debugging_mvcc_current_revision":            puts,
		"etcd_server_proposals_applied_total":             puts,
		`balsa_write_wait_seconds_count{step="gather"}`:   puts,
		`balsa_write_wait_seconds_count{step="disk"}`:     puts,
		`balsa_write_wait_seconds_count{step="majority"}`: puts,
		"grpc_server_started_total" + put:                 puts,
		"grpc_server_msg_received_total" + put:            puts,
		"grpc_server_msg_sent_total" + put:                puts,
		"grpc_server_handling_seconds_count" + put:        puts,
		handled("OK", "Put"):                              puts,
		"etcd_network_client_grpc_received_bytes_total":   float64(received),

		`etcd_server_apply_duration_seconds_count{op="Put",success="true",version="v3"}`: puts,
		`etcd_server_request_duration_seconds_count{success="true",type="Put"}`:          puts,
		`etcd_server_client_requests_total{client_api_version="unknown",type="unary"}`:   puts,
	})
	// The log may be synced once more while it is idle. The watcher's responses count as sent, too.
	for name, least := range map[string]float64{
		"etcd_disk_wal_fsync_duration_seconds_count": puts, "etcd_disk_wal_write_duration_seconds_count": puts,
		"etcd_disk_backend_commit_duration_seconds_count": puts,
		"etcd_disk_wal_write_bytes_total":                 4096 * puts,
	} {
		if got := after[name] - before[name]; got < least || got > least*1.2 {
			t.Errorf("%s increased by %v, want %v", name, got, least)
		}
	}
	const sentBytes = "etcd_network_client_grpc_sent_bytes_total"
	if got := after[sentBytes] - before[sentBytes]; got < float64(sent) {
		t.Errorf("%v bytes sent, but the responses had %d", got, sent)
	}
}

// countOthers makes one call of each of several other kinds, and checks their metrics.
func countOthers(ctx context.Context, t *testing.T, s *testServer) {
	kv, leases := pb.NewKVClient(s.conn), pb.NewLeaseClient(s.conn)
	before := s.valuesOnceIdle(t)
	grant, err := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 60})
	if err == nil {
		_, err = kv.Put(ctx, &pb.PutRequest{Key: []byte("leased"), Lease: grant.ID})
	}
	if err == nil {
		_, err = leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: grant.ID})
	}
	if err == nil {
		_, err = kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("p00")})
	}
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte("p01")}}}
	if err == nil {
		_, err = kv.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{read, read}})
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err = kv.Put(ctx, &pb.PutRequest{Key: []byte("x"), Lease: 12345}); err == nil {
		t.Fatal("a put with a nonexistent lease succeeded")
	}
	checkIncreases(t, before, s.valuesOnceIdle(t), map[string]float64{
		"etcd_mvcc_delete_total": 2, "etcd_mvcc_range_total": 2, "etcd_mvcc_txn_total": 1,
		"etcd_debugging_mvcc_keys_total":     -1,
		"etcd_debugging_lease_granted_total": 1, "etcd_debugging_lease_revoked_total": 1,
		"etcd_debugging_lease_ttl_total_sum":                                              60,
		`etcd_server_request_duration_seconds_count{success="true",type="ReadonlyTxn"}`:   1,
		`etcd_server_apply_duration_seconds_count{op="Put",success="false",version="v3"}`: 1,
	})
}

// TestClientVersionsAreBounded: the versions that clients report cannot exhaust the memory.
func TestClientVersionsAreBounded(t *testing.T) { simulate(t, testClientVersionsAreBounded) }

func testClientVersionsAreBounded(t *testing.T) {
	s := start(t, nil)
	for i := range 2 * metrics.ClientVersionsMax {
		ctx, cancel := context.WithTimeout(
			metadata.AppendToOutgoingContext(t.Context(), "client-api-version", fmt.Sprint(i)), testTimeout)
		if _, err := pb.NewMaintenanceClient(s.conn).Status(ctx, &pb.StatusRequest{}); err != nil {
			t.Fatal(err)
		}
		cancel()
	}
	versions, calls := 0, 0.0
	for name, v := range s.values(t) {
		if strings.HasPrefix(name, "etcd_server_client_requests_total{") && strings.Contains(name, `type="unary"`) {
			versions, calls = versions+1, calls+v
		}
	}
	if versions != metrics.ClientVersionsMax+1 || calls != 2*metrics.ClientVersionsMax {
		t.Errorf("%v calls of %d versions, want %d of %d", calls, versions, 2*metrics.ClientVersionsMax,
			metrics.ClientVersionsMax+1)
	}
}

// BenchmarkCounted measures the cost of counting a call.
func BenchmarkCounted(b *testing.B) {
	s := start(b, nil)
	ctx := context.Background()
	info := &tap.Info{
		FullMethodName: pb.KV_Put_FullMethodName, Header: metadata.Pairs("client-api-version", "3.7.3"),
	}
	request := benchPut()
	b.ReportAllocs()
	for b.Loop() {
		s.Metrics.Calls.Tap(ctx, info)
		counted := s.Metrics.Calls.CallStarted(pb.KV_Put_FullMethodName)
		rpc.NewInterceptor(s.Member).Ended(&rpcinfo.Call{
			Ctx: ctx, Method: pb.KV_Put_FullMethodName, Request: request, Took: time.Millisecond,
		}, counted)
	}
}
