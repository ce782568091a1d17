// Package client connects commands to a cluster: the client flags, TLS, login, endpoint failover, watches, lease keep-
// alive and the output formats.
package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dial"
	"github.com/balsa-raft/balsa/internal/endpoint"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Client is how commands reach a cluster to read and write. Its flags are etcdctl's.
type Client struct {
	Endpoints            []string // in their normal spelling: see parse.Normalize
	RawEndpoints         []string // endpoints, as the user has given them
	dialTimeout, Timeout time.Duration
	Format               string // output format
	hex                  bool
	hasText              bool // there is also a format for people
	TLS                  tlsFlags
	Login                *Login // nil: nobody
	// Hint says what to do if no server can be reached. If it is empty, startHint says it.
	Hint string
}

const startHint = `is it running? "balsa dev" starts a cluster, --endpoints names another`

// AddFlags adds the flags that all commands of clients share.
func AddFlags(a *cli.App, cmd *cobra.Command, c *Client) {
	fs := cmd.Flags()
	fs.StringSliceVar(&c.Endpoints, "endpoints", []string{"127.0.0.1:2379"},
		"servers to ask, the first that answers is used")
	fs.DurationVar(&c.dialTimeout, "dial-timeout", 2*time.Second, "how long to wait for a connection")
	fs.DurationVar(&c.Timeout, "command-timeout", 5*time.Second, "how long to wait for an answer")
	fs.StringVarP(&c.Format, "write-out", "w", "simple", "simple, json, fields or table")
	fs.BoolVar(&c.hex, "hex", false, "write keys and values as \\x.., and ids in hexadecimal")
	c.TLS.addFlags(fs)
	c.Login = &Login{}
	c.Login.register(fs)
	addEtcdctlFlags(fs)
	inner := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := applyEnvironment(a, cmd.Flags()); err != nil {
			return err
		}
		if err := checkEtcdctlFlags(cmd.Flags()); err != nil {
			return err
		}
		if err := c.check(); err != nil {
			return err
		}
		if err := c.Login.check(cmd.Context(), a); err != nil {
			return err
		}
		return inner(cmd, args)
	}
}

// AddParentFlags lets the shared flags stand before the verb, as in "balsa --endpoints X get k". The command
// that is found later reads them. cmd only needs to know which of them have a value.
func AddParentFlags(a *cli.App, cmd *cobra.Command) {
	known := &cobra.Command{}
	AddFlags(a, known, &Client{})
	known.Flags().VisitAll(func(f *pflag.Flag) {
		f.Hidden = true
		cmd.Flags().AddFlag(f)
	})
}

// NewPrinter returns a printer that writes answers in the format that the flags ask for.
func NewPrinter(a *cli.App, c *Client) *Printer {
	return &Printer{W: a.Stdout, Format: c.Format, Hex: c.hex}
}

// EnvFlags are those of the shared flags that can also be set in the environment.
var EnvFlags = []string{
	"endpoints", "dial-timeout", "command-timeout", "write-out", "hex", userFlag, passwordFlag, jwtFlag,
	"cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify",
}

// applyEnvironment sets shared flags that were not given to the values of BALSA_* or ETCDCTL_* variables.
func applyEnvironment(a *cli.App, fs *pflag.FlagSet) error {
	for _, name := range EnvFlags {
		if fs.Changed(name) {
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

// LookupEnv looks for a variable that sets name for commands of clients, first for Balsa's and then for
// etcdctl's. It returns the variable and its value.
func LookupEnv(a *cli.App, name string) (variable, value string) {
	suffix := strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	if value := a.Getenv("BALSA_" + suffix); value != "" {
		return "BALSA_" + suffix, value
	}
	return "ETCDCTL_" + suffix, a.Getenv("ETCDCTL_" + suffix)
}

func (c *Client) check() error {
	switch {
	case slices.Contains([]string{"simple", "json", "fields", "table"}, c.Format), c.hasText && c.Format == "text":
	case c.hasText:
		return cli.InputError("--write-out %q: choose text, simple, json, fields or table", c.Format)
	default:
		return cli.InputError("--write-out %q: choose simple, json, fields or table", c.Format)
	}
	if c.dialTimeout <= 0 || c.Timeout <= 0 {
		return cli.InputError("--dial-timeout and --command-timeout must be more than 0")
	}
	if err := c.TLS.load(); err != nil {
		return err
	}
	var checked []string
	for _, e := range c.Endpoints {
		address, err := endpoint.Normalize(strings.TrimSpace(e), c.TLS.enabled())
		if err != nil {
			return cli.InputError("--endpoints: %w", err)
		}
		checked = append(checked, address)
	}
	if len(checked) == 0 {
		return cli.InputError("--endpoints must name a server")
	}
	c.RawEndpoints, c.Endpoints = c.Endpoints, checked
	return nil
}

// NormalizeEndpoint returns the normal spelling of an endpoint that a member or a setting names.
func NormalizeEndpoint(e string) (string, error) { return endpoint.Normalize(e, false) }

// ConnectError is an endpoint that could not be reached.
type ConnectError = dial.Error

// Dial connects to one endpoint.
func (c *Client) Dial(ctx context.Context, endpoint string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	d := dial.Dialer{Timeout: c.dialTimeout, TLS: c.TLS.Config}
	options = append(options, grpc.WithChainUnaryInterceptor(explainTooLarge))
	return d.Endpoint(ctx, endpoint, append(c.Login.DialOptions(), options...)...)
}

// Call makes one call, to the first endpoint that takes it. If the call is not repeatable, it goes to another
// endpoint only if the first has certainly not carried it out.
func (c *Client) Call(ctx context.Context, repeatable bool,
	do func(ctx context.Context, conn *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var failures []error
	reached := false
	if len(c.Endpoints) == 0 {
		return errors.New("no server to ask is known")
	}
	for _, endpoint := range c.Endpoints {
		conn, err := c.Dial(ctx, endpoint)
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			return cli.ErrInterrupted
		}
		if err != nil {
			failures = append(failures, err)
			continue
		}
		reached = true
		err = do(ctx, conn)
		conn.Close()
		if err == nil {
			return nil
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

// HintFor says what to do about endpoints that cannot be reached.
func (c *Client) HintFor(failures []error) string {
	for _, f := range failures {
		if secure := (*dial.TLSError)(nil); errors.As(f, &secure) {
			return tlsHint
		}
	}
	return cmp.Or(c.Hint, startHint)
}

// tryNext reports whether another endpoint may give a better answer than err.
func tryNext(err error, repeatable bool) bool {
	s := status.Convert(err)
	if IsMessage(s.Message(), rpctypes.ErrGRPCNotSupportedForLearner) {
		return true
	}
	if s.Code() != codes.Unavailable {
		return false
	}
	return repeatable || IsMessage(s.Message(), rpctypes.ErrGRPCNoLeader)
}

// IsMessage reports whether a server's message is the text of one of etcd's errors.
func IsMessage(message string, errs ...error) bool {
	return slices.ContainsFunc(errs, func(e error) bool { return message == rpctypes.ErrorDesc(e) })
}

// CallFailure is the error of a call, without the words that gRPC puts around it.
type CallFailure struct {
	Message string // what the server has said
	text    string // for people
	unknown bool   // the server may have done what it was asked for
}

func (e *CallFailure) Error() string { return e.text }

func CallError(err error, repeatable bool) error {
	s := status.Convert(err)
	f := &CallFailure{Message: s.Message(), text: s.Message()}
	// The calls of a command are canceled by nobody but the command itself.
	if s.Code() == codes.Canceled {
		f.text = "interrupted"
	}
	f.unknown = !repeatable && (s.Code() == codes.DeadlineExceeded || s.Code() == codes.Canceled ||
		s.Code() == codes.Unavailable && !rejected(s.Message()))
	var change *ChangeError
	switch {
	case IsMessage(s.Message(), rpctypes.ErrGRPCNotSupportedForLearner):
		f.text = "this server is a learner, which answers little: name a voter with --endpoints"
	case IsMessage(s.Message(), rpctypes.ErrGRPCStopped):
		f.text = "this server has stopped, which may be because it was removed: its log says why. Name another one " +
			"with --endpoints"
	case IsMessage(s.Message(), rpctypes.ErrGRPCLeaseNotFound):
		f.text = "no lease has this id: it has ended, or there never was one; \"balsa lease list\" lists those that " +
			"there are"
	case IsMessage(s.Message(), rpctypes.ErrGRPCUserEmpty):
		f.text += ": authentication is on, so say who you are with --user NAME"
	case errors.As(err, &change):
		f.text = change.text(f.text, f.unknown)
	case s.Code() == codes.DeadlineExceeded && repeatable:
		f.text = "no answer in time: see \"balsa status\", or wait longer with --command-timeout"
	case f.unknown:
		f.text += ": the write may or may not have happened, read before you write again"
	}
	return f
}

// rejected reports whether a write has certainly not been done, although its error says Unavailable.
func rejected(message string) bool {
	return IsMessage(message, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCStopped, rpctypes.ErrGRPCLeaderChanged,
		rpctypes.ErrGRPCUnhealthy)
}

// UnreachableError says in one line that no endpoint could be reached, and what to do.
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
