package client

import (
	"context"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Login holds the credentials of a command. Its flags are etcdctl's.
type Login struct {
	User, password string // from the flags; until check runs, User may be NAME:PASSWORD
	jwt            string // a token signed by a third party

	// loggingIn has a *sync.Mutex for each endpoint. With a single mutex, a partitioned member would block the requests
	// to the others, which would then appear to be down.
	loggingIn sync.Map

	mu    sync.Mutex
	token string // from the last Authenticate
	// authDisabled is set if authentication was disabled at that time. The command then continues anonymously.
	authDisabled bool
}

const (
	userFlag     = "user"
	passwordFlag = "password"
	jwtFlag      = "auth-jwt-token"
)

// register adds the flags. Empty values mean anonymous.
func (l *Login) register(fs *pflag.FlagSet) {
	fs.StringVar(&l.User, userFlag, "", "user to authenticate as: NAME or NAME:PASSWORD")
	fs.StringVar(&l.password, passwordFlag, "", "password of --user; prompted for on a terminal if omitted")
	fs.StringVar(&l.jwt, jwtFlag, "", "a signed JWT, instead of a user and a password")
	fs.Lookup(jwtFlag).Hidden = true
}

// check completes the flags, and prompts for the password if a user is given without one.
func (l *Login) check(ctx context.Context, a *cli.App) (err error) {
	switch name, password, both := strings.Cut(l.User, ":"); {
	case l.jwt != "":
		l.token = l.jwt
	case l.User == "" || l.password != "":
	case both && name == "":
		return cli.InputError("--user: the name is empty")
	case both:
		l.User, l.password = name, password
	case !a.StdinIsTerminal():
		return cli.InputError("--user %s needs a password: use --password, NAME:PASSWORD or BALSA_PASSWORD",
			name)
	default:
		l.password, err = a.AskPassword(ctx, "Password of "+name+": ")
	}
	return err
}

// JoinLogin returns the credentials with which a server joins a cluster that has authentication enabled. They come from
// the client environment variables, because flags and configuration files are widely visible.
func JoinLogin(a *cli.App) *Login {
	l := &Login{}
	_, l.User = LookupEnv(a, userFlag)
	if _, l.password = LookupEnv(a, passwordFlag); l.password == "" {
		l.User, l.password, _ = strings.Cut(l.User, ":")
	}
	return l
}

// DialOptions returns interceptors that attach the user's token to each request.
func (l *Login) DialOptions() []grpc.DialOption {
	if l == nil || l.User == "" && l.jwt == "" {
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
		if retried || l.jwt != "" || !IsMessage(status.Convert(err).Message(), rpctypes.ErrGRPCInvalidAuthToken,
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
	lock, _ := l.loggingIn.LoadOrStore(conn.Target(), new(sync.Mutex))
	lock.(*sync.Mutex).Lock()
	defer lock.(*sync.Mutex).Unlock()
	l.mu.Lock()
	token, known := l.token, l.token != "" || l.authDisabled
	l.mu.Unlock()
	if l.jwt == "" && (refresh || !known) {
		r, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: l.User, Password: l.password})
		if err != nil && !IsMessage(status.Convert(err).Message(), rpctypes.ErrGRPCAuthNotEnabled) {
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
