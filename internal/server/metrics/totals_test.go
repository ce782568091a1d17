package metrics

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

// TestFailures: a call that returns an error is never throughput, and is a failure if the cluster is at fault.
func TestFailures(t *testing.T) {
	const put, get, login = pb.KV_Put_FullMethodName, pb.KV_Range_FullMethodName, pb.Auth_Authenticate_FullMethodName
	g := grpc.NewServer()
	defer g.Stop()
	pb.RegisterKVServer(g, &pb.UnimplementedKVServer{})
	for _, test := range []struct {
		method          string
		err             error
		took            time.Duration
		hasLeader, want bool
	}{
		{put, rpctypes.ErrGRPCCanceled, 3 * time.Second, true, true},
		{put, rpctypes.ErrGRPCCanceled, time.Millisecond, false, true},
		{put, rpctypes.ErrGRPCCanceled, time.Millisecond, true, false},
		{put, rpctypes.ErrGRPCTimeout, time.Second, true, true},
		{put, rpctypes.ErrGRPCEmptyKey, time.Millisecond, false, false},
		{get, context.Canceled, time.Millisecond, false, true},
		{get, context.DeadlineExceeded, time.Millisecond, true, true},
		{login, rpctypes.ErrGRPCNoLeader, time.Millisecond, false, true},
		{login, rpctypes.ErrGRPCAuthFailed, time.Millisecond, true, false},
		{pb.Watch_Watch_FullMethodName, context.Canceled, time.Hour, false, false},
	} {
		m := New(false)
		m.Calls.Register(g)
		call := &rpcinfo.Call{Method: test.method, Err: test.err, Took: test.took}
		m.Calls.CallEnded(call, m.Calls.CallStarted(test.method))
		m.CallFailed(call, !test.hasLeader)
		if got := m.Totals(); (got.Failed.Sum > 0) != test.want || got.Write.Sum+got.Read.Sum != 0 {
			t.Errorf("%+v: failed for %v, wrote for %v, read for %v", test, got.Failed.Sum, got.Write.Sum, got.Read.Sum)
		}
	}
}
