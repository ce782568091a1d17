package dial

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// fakeMember returns a connection whose logins are served by a function, without a network.
func fakeMember(t *testing.T, name string, serve func(context.Context) error) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+name, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUnaryInterceptor(func(ctx context.Context, _ string, _, response any, _ *grpc.ClientConn,
			_ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
			response.(*pb.AuthenticateResponse).Token = name
			return serve(ctx)
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestIsolatedMemberHoldsUpNoOtherLogin(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second) // expires only if the test fails
	defer cancel()
	l, waiting := &Login{User: "root", Password: "pw"}, make(chan struct{})
	isolated := fakeMember(t, "isolated", func(ctx context.Context) error {
		close(waiting)
		<-ctx.Done()
		return ctx.Err()
	})
	go l.withToken(ctx, isolated, false)
	<-waiting
	if _, err := l.withToken(ctx, fakeMember(t, "healthy", context.Context.Err), false); err != nil {
		t.Errorf("the login at the healthy member fails: %v", err)
	}
}
