package rpc

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
	"google.golang.org/grpc/test/bufconn"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/server/admit"
)

// TestRejectedCallLeavesNothing: the context of a call that is rejected by its header ends. Otherwise its timer keeps
// it in memory until the deadline, as with grpc-go 1.85.0.
func TestRejectedCallLeavesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clients := admit.NewTracker(admit.ClientLimits{}, nil, nil)
		s := &Interceptor{store: memdisk.NewStore(), clients: clients, budget: &admit.Budget{Clients: clients}}
		s.budget.Shedding.Store(int32(admit.ShedWrites))
		tapped := make(chan context.Context, 1)
		server := grpc.NewServer(grpc.InTapHandle(func(ctx context.Context, call *tap.Info) (context.Context, error) {
			tapped <- ctx
			return s.tap(ctx, call)
		}))
		listener := bufconn.Listen(1 << 16)
		go server.Serve(listener)
		defer server.Stop()
		conn, err := grpc.NewClient("passthrough:///member", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return listener.Dial() }))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if _, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{}); status.Code(err) != codes.ResourceExhausted {
			t.Fatal(err)
		}
		synctest.Wait()
		if rejected := <-tapped; rejected.Err() == nil {
			t.Error("the context of the call is still alive")
		}
	})
}
