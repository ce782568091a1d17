package client

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	userFlag     = "user"
	passwordFlag = "password"
	jwtFlag      = "auth-jwt-token"
)

// addLoginFlags adds etcdctl's flags for credentials. Empty values mean anonymous.
func addLoginFlags(fs *pflag.FlagSet, l *dial.Login) {
	fs.StringVar(&l.User, userFlag, "", "user to authenticate as: NAME or NAME:PASSWORD")
	fs.StringVar(&l.Password, passwordFlag, "", "password of --user; prompted for on a terminal if omitted")
	fs.StringVar(&l.JWT, jwtFlag, "", "a signed JWT, instead of a user and a password")
	fs.Lookup(jwtFlag).Hidden = true
}

// UserOverridesPassword reports whether --user NAME:PASSWORD was given, and so a password in the environment is to be
// ignored. Otherwise the whole value, with its password, would be sent as the name. Call it before the environment is
// applied to the flags.
func UserOverridesPassword(a *cli.App, fs *pflag.FlagSet) bool {
	if fs.Changed(userFlag) {
		return strings.Contains(fs.Lookup(userFlag).Value.String(), ":")
	}
	return strings.Contains(a.Getenv("BALSA_USER"), ":") && a.Getenv("BALSA_PASSWORD") == "" // over ETCDCTL_PASSWORD
}

// UserName returns the name of the user for a printed command line. With --password or a JWT, the name may still be
// NAME:PASSWORD.
func (c *Client) UserName() string {
	name, _, _ := strings.Cut(c.Login.User, ":")
	return name
}

// WithholdsLogin reports whether the client has a password or a token, and does not send it to an endpoint. A URL that
// a member advertises may lead anywhere from here. So credentials go only to --endpoints, and to servers that TLS
// verifies.
func (c *Client) WithholdsLogin(address string) bool {
	isVerified := endpoint.IsSecure(address) && !c.TLS.skipVerify
	return c.Login.DialOptions() != nil && !isVerified && !slices.Contains(c.given, address)
}

// ErrLoginWithheld is the error of a request that needs a login, at an endpoint for which WithholdsLogin is true.
var ErrLoginWithheld = errors.New("the login is not sent to an advertised URL that TLS does not verify: add the " +
	"member's URL to --endpoints")

// loginOptions returns the interceptors that authenticate the requests to an endpoint.
func (c *Client) loginOptions(address string) []grpc.DialOption {
	if c.WithholdsLogin(address) {
		return []grpc.DialOption{grpc.WithChainUnaryInterceptor(explainWithheldLogin)}
	}
	return c.Login.DialOptions()
}

// explainWithheldLogin is a unary interceptor. The server's error would ask for a user that has been given.
func explainWithheldLogin(ctx context.Context, method string, request, response any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	err := invoke(ctx, method, request, response, conn, options...)
	if etcdapi.IsError(err, rpctypes.ErrGRPCUserEmpty) {
		return status.Error(codes.Unauthenticated, ErrLoginWithheld.Error())
	}
	return err
}

// completeLogin splits NAME:PASSWORD, and prompts for the password if a user is given without one.
func completeLogin(ctx context.Context, a *cli.App, l *dial.Login) (err error) {
	switch name, password, both := strings.Cut(l.User, ":"); {
	case l.JWT != "":
	case l.User == "" || l.Password != "":
	case both && name == "":
		return cli.InputError("--user: the name is empty")
	case both:
		l.User, l.Password = name, password
	case !a.StdinIsTerminal():
		return cli.InputError("--user %s needs a password: use --password, NAME:PASSWORD or BALSA_PASSWORD",
			name)
	default:
		l.Password, err = a.AskPassword(ctx, "Password of "+name+": ")
	}
	return err
}

// JoinLogin returns the credentials with which a server joins a cluster that has authentication enabled. They come from
// the client environment variables, because flags and configuration files are widely visible.
func JoinLogin(a *cli.App) *dial.Login {
	l := &dial.Login{}
	_, l.User = LookupEnv(a, userFlag)
	if _, l.Password = LookupEnv(a, passwordFlag); l.Password == "" {
		l.User, l.Password, _ = strings.Cut(l.User, ":")
	}
	return l
}
