// Package client connects commands to a cluster: the client flags, TLS, login, endpoint failover, watches, lease
// renewal and the output formats.
package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// Client holds the settings with which commands connect to a cluster. Its flags are etcdctl's.
type Client struct {
	Endpoints            []string // normalized: see endpoint.Normalize
	RawEndpoints         []string // as the user typed them, without NAME:PASSWORD@
	dialTimeout, Timeout time.Duration
	Format               string // output format
	hex                  bool
	hasText              bool // the command also has the format "text"
	TLS                  tlsFlags
	Login                *dial.Login // nil: anonymous
	// Hint is the advice if no server is reachable. The default is startHint.
	Hint string
	// Member, unless it is zero, serves the unary requests, whichever member an endpoint leads to.
	Member uint64
	// Group is that of a multi-raft application, or zero.
	Group uint64
	// IsUnused is set by a command that will not connect. Its endpoints may then be an application's.
	IsUnused bool

	forApplications func(ctx context.Context, args []string) error // nil if the command needs a server

	// given are the normalized --endpoints. Commands point copies of a Client at other servers, which get no login
	// unless TLS verifies them.
	given     []string
	env       platform.Env // has the network
	asEtcdctl bool
	limits    grpc.DialOption // of message sizes, as etcdctl

	kept map[string]*grpc.ClientConn // by endpoint; nil unless the Client is from KeepingConnections
}

const startHint = `is it running? "balsa dev" starts a local cluster, --endpoints selects another`

// AddFlags adds the flags that all client commands share.
func AddFlags(a *cli.App, cmd *cobra.Command, c *Client) {
	fs := cmd.Flags()
	fs.StringSliceVar(&c.Endpoints, "endpoints", []string{"127.0.0.1:2379"},
		"server endpoints, tried in order")
	fs.DurationVar(&c.dialTimeout, "dial-timeout", 2*time.Second, "timeout for establishing a connection")
	fs.DurationVar(&c.Timeout, "command-timeout", 5*time.Second, "timeout for a request")
	fs.StringVarP(&c.Format, "write-out", "w", "simple", "output format: simple, json, fields or table")
	fs.BoolVar(&c.hex, "hex", false, "print keys and values as \\x.., and IDs in hexadecimal")
	c.TLS.addFlags(fs)
	c.Login = &dial.Login{}
	addLoginFlags(fs, c.Login)
	addEtcdctlFlags(a, fs)
	c.env = a.Env
	c.asEtcdctl = a.Tool != ""
	inner := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := applyEnvironment(a, cmd.Flags()); err != nil {
			return err
		}
		if err := checkEtcdctlFlags(cmd.Flags()); err != nil {
			return err
		}
		// With an unset variable there, the command would trust every public CA, or use no TLS.
		if cmd.Flags().Changed("cacert") && c.TLS.cacert == "" {
			return cli.InputError("--cacert is empty: name a file, or omit the flag")
		}
		if err := c.check(); err != nil {
			return err
		}
		if err := c.checkProtection(a, cmd.Flags()); err != nil {
			return err
		}
		if c.asEtcdctl {
			if c.limits, err = etcdctlLimits(cmd.Flags()); err != nil {
				return err
			}
		}
		if err := completeLogin(cmd.Context(), a, c.Login); err != nil {
			return err
		}
		return c.run(cmd, args, inner)
	}
}

// AddParentFlags accepts the shared flags before the subcommand, as in "balsa --endpoints X get k". The subcommand
// parses them; cmd only needs to know which of them take a value.
func AddParentFlags(a *cli.App, cmd *cobra.Command) {
	known := &cobra.Command{}
	AddFlags(a, known, &Client{})
	known.Flags().VisitAll(func(f *pflag.Flag) {
		f.Hidden = true
		cmd.Flags().AddFlag(f)
	})
}

// NewPrinter returns a Printer for the format that the flags select.
func NewPrinter(a *cli.App, c *Client) *Printer {
	asTool := a.Tool != ""
	return &Printer{
		W: a.Stdout, Format: c.Format, Hex: c.hex, AsTool: asTool, isRaw: asTool && !a.IsTerminal(a.Stdout),
		encode: a.Encode,
	}
}

// EnvFlags are the shared flags that can also be set in the environment.
var EnvFlags = []string{
	"endpoints", "dial-timeout", "command-timeout", "write-out", "hex", userFlag, passwordFlag, jwtFlag,
	"cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify",
}

// applyEnvironment sets shared flags that were not given to the values of BALSA_* or ETCDCTL_* variables.
func applyEnvironment(a *cli.App, fs *pflag.FlagSet) error {
	ignoresPassword := UserOverridesPassword(a, fs)
	for _, name := range EnvFlags {
		if fs.Changed(name) || name == passwordFlag && ignoresPassword {
			continue
		}
		variable, value := LookupEnv(a, name)
		if value == "" {
			continue
		}
		if err := fs.Set(name, value); err != nil {
			return cli.InputError("%s: %w", variable, err)
		}
	}
	return nil
}

// LookupEnv returns the environment variable that sets the client flag name, and its value. BALSA_* takes precedence
// over ETCDCTL_*.
func LookupEnv(a *cli.App, name string) (variable, value string) {
	suffix := strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	if value := a.Getenv("BALSA_" + suffix); value != "" {
		return "BALSA_" + suffix, value
	}
	return "ETCDCTL_" + suffix, a.Getenv("ETCDCTL_" + suffix)
}

// missingHost matches an endpoint such as ":2379".
var missingHost = lazyregexp.New(`^(https?://)?:`)

func (c *Client) check() error {
	switch {
	case slices.Contains([]string{"simple", "json", "fields", "table"}, c.Format), c.hasText && c.Format == "text":
	case c.hasText:
		return cli.InputError("--write-out %q: choose text, simple, json, fields or table", c.Format)
	default:
		return cli.InputError("--write-out %q: choose simple, json, fields or table", c.Format)
	}
	if c.dialTimeout <= 0 || c.Timeout <= 0 {
		return cli.InputError("--dial-timeout and --command-timeout must be greater than 0")
	}
	if err := c.TLS.load(); err != nil {
		return err
	}
	var checked []string
	c.Endpoints = slices.DeleteFunc(c.Endpoints, func(e string) bool { return strings.TrimSpace(e) == "" })
	for i := range c.Endpoints {
		c.Endpoints[i] = endpoint.WithoutUserinfo(c.Endpoints[i]) // it is never used, but errors and bundles quote it
	}
	for _, e := range c.Endpoints {
		if e = strings.TrimSpace(e); c.asEtcdctl {
			e = missingHost().ReplaceAllString(e, "${1}localhost:")
		}
		address, err := endpoint.Normalize(e, c.TLS.enabled())
		if err != nil {
			return cli.InputError("--endpoints: %w", err)
		}
		checked = append(checked, address)
	}
	if len(checked) == 0 {
		return cli.InputError("--endpoints must not be empty")
	}
	c.RawEndpoints, c.Endpoints = c.Endpoints, checked
	c.given = slices.Clone(checked)
	return nil
}

// NormalizeEndpoint returns the canonical form of an endpoint from a member or a setting.
func NormalizeEndpoint(e string) (string, error) { return endpoint.Normalize(e, false) }

// ConnectError reports an unreachable endpoint.
type ConnectError = dial.Error

// Dial connects to one endpoint. Every connection of a command is made here, so that WithholdsLogin applies to all.
func (c *Client) Dial(ctx context.Context, endpoint string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	d := dial.Dialer{Timeout: c.dialTimeout, TLS: c.TLS.Config, Env: c.env}
	options = append(options, cmp.Or(c.limits, grpc.WithChainUnaryInterceptor(explainTooLarge)))
	if c.Member != 0 {
		options = append(options, dial.ToMember(c.Member))
	}
	conn, err := d.Endpoint(ctx, endpoint, append(c.loginOptions(endpoint), options...)...)
	if errors.Is(err, dial.ErrNoGRPC) {
		if reason := c.standbyReason(ctx, endpoint); reason != nil {
			return nil, &ConnectError{Endpoint: endpoint, Err: reason}
		}
	}
	return conn, err
}

// Call sends one request to the first endpoint that accepts it. A request that is not repeatable is retried at another
// endpoint only if the first has certainly not applied it.
func (c *Client) Call(ctx context.Context, repeatable bool,
	do func(ctx context.Context, conn *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if c.asEtcdctl {
		return c.retry(ctx, func() error { return c.tryEach(ctx, repeatable, do) })
	}
	return c.tryEach(ctx, repeatable, do)
}

// tryEach makes one round over the endpoints. Its error has a *ConnectError only if the request may be sent again.
func (c *Client) tryEach(ctx context.Context, repeatable bool,
	do func(ctx context.Context, conn *grpc.ClientConn) error) error {
	var failures []error
	reached := false
	if len(c.Endpoints) == 0 {
		return errors.New("no endpoint is known for this request")
	}
	for _, endpoint := range c.Endpoints {
		conn, err := c.connect(ctx, endpoint, repeatable)
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			return interrupt.ErrNothingDone
		}
		if err != nil {
			failures = append(failures, err)
			continue
		}
		reached = true
		err = do(ctx, conn)
		if err == nil && repeatable && c.kept != nil {
			c.kept[endpoint] = conn
		} else {
			conn.Close()
		}
		if err == nil || errors.As(err, new(*cli.ToolError)) {
			return err
		}
		if !tryNext(err, repeatable) {
			return CallError(err, repeatable)
		}
		failures = append(failures, &ConnectError{Endpoint: endpoint, Err: CallError(err, true)})
	}
	if reached {
		return errors.Join(failures...)
	}
	return &cli.ExitError{Code: cli.ExitConnect, Err: &UnreachableError{failures, c.HintFor(failures)}}
}

// KeepingConnections returns a copy of c whose repeatable calls share connections. It is not safe for concurrent use.
func (c *Client) KeepingConnections() (_ *Client, closeConnections func()) {
	keeping := *c
	keeping.kept = map[string]*grpc.ClientConn{}
	return &keeping, func() {
		for _, conn := range keeping.kept {
			conn.Close()
		}
	}
}

// connect returns a connection for one call. A request that is not repeatable always gets a new one: if a kept one had
// broken meanwhile, the request's outcome would be unknown, and it could not go to the next endpoint.
func (c *Client) connect(ctx context.Context, endpoint string, repeatable bool) (*grpc.ClientConn, error) {
	if conn := c.kept[endpoint]; conn != nil && repeatable {
		delete(c.kept, endpoint)
		return conn, nil
	}
	return c.Dial(ctx, endpoint)
}

// HintFor returns advice for unreachable endpoints.
func (c *Client) HintFor(failures []error) string {
	for _, f := range failures {
		if secure := (*dial.TLSError)(nil); errors.As(f, &secure) {
			return tlsHint
		}
		if errors.Is(f, ErrApplication) {
			return applicationHint
		}
		if condition.Of(f) != "" {
			return `the member is waiting to start: "balsa doctor" says what to do`
		}
	}
	return cmp.Or(c.Hint, startHint)
}

// tryNext reports whether a request that failed with err should be retried at another endpoint.
func tryNext(err error, repeatable bool) bool {
	s := status.Convert(err)
	if etcdapi.IsError(err, rpctypes.ErrGRPCNotSupportedForLearner) {
		return true
	}
	if s.Code() != codes.Unavailable {
		return false
	}
	return repeatable || etcdapi.IsError(err, rpctypes.ErrGRPCNoLeader)
}

// FailedWith reports whether err has a CallFailure with one of etcd's errors.
func FailedWith(err error, known ...error) bool {
	f, ok := errors.AsType[*CallFailure](err)
	return ok && etcdapi.IsError(f.cause, known...)
}

// TimedOut reports whether err has a CallFailure of a request that has reached its deadline.
func TimedOut(err error) bool {
	f, ok := errors.AsType[*CallFailure](err)
	return ok && status.Code(f.cause) == codes.DeadlineExceeded
}

// CallFailure is the error of a request, without gRPC's prefix.
type CallFailure struct {
	cause   error  // the server's
	text    string // with advice
	unknown bool   // the request may have been applied
}

// Error escapes line breaks, because the server's text may include a name.
func (e *CallFailure) Error() string { return escape.Line(e.text) }

func CallError(err error, repeatable bool) error {
	s := status.Convert(err)
	f := &CallFailure{cause: err, text: s.Message()}
	// Only the command itself cancels its requests.
	if s.Code() == codes.Canceled {
		f.text = "interrupted"
	}
	f.unknown = !repeatable && (s.Code() == codes.DeadlineExceeded || s.Code() == codes.Canceled ||
		s.Code() == codes.Unavailable && !rejected(err))
	switch advice := f.advice(); {
	case s.Code() == codes.DeadlineExceeded && repeatable && !isFromServer(err):
		f.text = advice // gRPC words a timeout in several ways
	case advice != "":
		f.text += ": " + advice
	}
	return f
}

// advice says what to do next, or is empty. It follows the server's text, which scripts match.
func (e *CallFailure) advice() string {
	var change *ChangeError
	var other *checkedError
	switch err := e.cause; {
	case etcdapi.IsError(err, rpctypes.ErrGRPCNotSupportedForLearner):
		return "this member is a learner and does not serve this request: pass a voting member in --endpoints"
	case etcdapi.IsError(err, rpctypes.ErrGRPCStopped):
		return "this member has stopped, possibly because it was removed: see its log, and pass another member in " +
			"--endpoints"
	case etcdapi.IsError(err, rpctypes.ErrGRPCLeaseNotFound):
		return `it has expired or never existed; "balsa lease list" lists the leases`
	case etcdapi.IsError(err, rpctypes.ErrGRPCUserEmpty):
		return "authentication is enabled, log in with --user NAME"
	case isFromWebServer(err):
		return "this is no server; for an application, add the path of its admin handler to --endpoints"
	case errors.As(err, &change):
		return change.advice(e.unknown)
	case e.unknown && errors.As(err, &other):
		return fmt.Sprintf("the change may or may not have been applied; check %s before you retry", other.check)
	case e.unknown:
		return "the write may or may not have been applied, read the key before you retry"
	case status.Code(err) == codes.DeadlineExceeded:
		return `request timed out: check "balsa status", or raise --command-timeout`
	}
	return ""
}

// CheckWith marks the error of a request that writes no key. check names the commands that show its outcome.
func CheckWith(err error, check string) error { return &checkedError{err, check} }

type checkedError struct {
	error
	check string
}

// GRPCStatus lets package status find the status in the error.
func (e *checkedError) GRPCStatus() *status.Status { return status.Convert(e.error) }

// rejected reports whether a write was certainly not applied, although its code is Unavailable.
func rejected(err error) bool {
	return etcdapi.IsError(err, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCStopped, rpctypes.ErrGRPCLeaderChanged,
		rpctypes.ErrGRPCUnhealthy)
}

// UnreachableError reports in one line that no endpoint was reachable, with advice.
type UnreachableError struct {
	Failures []error
	Hint     string
}

func (e *UnreachableError) Unwrap() []error { return e.Failures }

func (e *UnreachableError) Error() string {
	var all []string
	for _, f := range e.Failures {
		all = append(all, f.Error())
	}
	return fmt.Sprintf("cannot reach %s (%s)", strings.Join(all, "; "), e.Hint)
}

// NoTimeout is the default of --command-timeout for requests that take time in proportion to the size of the store.
const NoTimeout = 30 * 24 * time.Hour
