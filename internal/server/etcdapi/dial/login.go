package dial

import (
	"cmp"
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// Login holds a client's credentials, and its token.
type Login struct {
	User, Password string
	JWT            string // a token signed by a third party

	// loggingIn has a semaphore for each endpoint. With a single one, a partitioned member would block the requests
	// to the others, which would then appear to be down.
	loggingIn sync.Map

	mu    sync.Mutex
	token string // from the last Authenticate
	// authDisabled is set if authentication was disabled at that time. The client then continues anonymously.
	authDisabled bool
}

// DialOptions returns interceptors that attach the user's token to each request.
func (l *Login) DialOptions() []grpc.DialOption {
	if l == nil || l.User == "" && l.JWT == "" {
		return nil
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(l.call), grpc.WithChainStreamInterceptor(l.stream)}
}

// call is the unary interceptor. If the token is no longer valid, it logs in again and retries: the server has applied
// nothing in that case.
func (l *Login) call(ctx context.Context, method string, request, response any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if method == pb.Auth_Authenticate_FullMethodName {
		return invoke(ctx, method, request, response, conn, options...)
	}
	for retried := false; ; retried = true {
		authenticated, err := l.withToken(ctx, conn, retried)
		if err != nil {
			return err
		}
		err = invoke(authenticated, method, request, response, conn, options...)
		if retried || l.JWT != "" || !etcdapi.IsError(err, rpctypes.ErrGRPCInvalidAuthToken,
			rpctypes.ErrGRPCAuthOldRevision, rpctypes.ErrGRPCUserEmpty) {
			return err
		}
	}
}

// stream is the stream interceptor. A stream may outlive a token, so it starts with a fresh one.
func (l *Login) stream(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	streamer grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, err := l.withToken(ctx, conn, true)
	if err != nil {
		return nil, err
	}
	return streamer(ctx, desc, conn, method, options...)
}

// withToken returns ctx with the user's token. It logs in if there is no token, or if refresh is set.
func (l *Login) withToken(ctx context.Context, conn *grpc.ClientConn, refresh bool) (context.Context, error) {
	lock, _ := l.loggingIn.LoadOrStore(conn.Target(), make(chan struct{}, 1))
	semaphore := lock.(chan struct{})
	select {
	case semaphore <- struct{}{}:
		defer func() { <-semaphore }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	l.mu.Lock()
	token, known := cmp.Or(l.JWT, l.token), l.token != "" || l.authDisabled
	l.mu.Unlock()
	if l.JWT == "" && (refresh || !known) {
		r, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: l.User, Password: l.Password})
		if err != nil && !etcdapi.IsError(err, rpctypes.ErrGRPCAuthNotEnabled) {
			return nil, err
		}
		token = r.GetToken()
		l.mu.Lock()
		l.token, l.authDisabled = token, err != nil
		l.mu.Unlock()
	}
	if token == "" {
		return ctx, nil
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token), nil
}
