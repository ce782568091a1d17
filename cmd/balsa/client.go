package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/dial"
	parse "github.com/balsa-raft/balsa/internal/endpoint"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// client is how commands reach a cluster to read and write. Its flags are etcdctl's.
type client struct {
	endpoints            []string // in their normal spelling: see parse.Normalize
	named                []string // endpoints, as the user has given them
	dialTimeout, timeout time.Duration
	write                string // output format
	hex                  bool
	hasText              bool // there is also a format for people
	security             clientSecurity
	login                *login // nil: nobody
	// hint says what to do if no server can be reached. If it is empty, startHint says it.
	hint string
}

const startHint = `is it running? "balsa dev" starts a cluster, --endpoints names another`

// addClientFlags adds the flags that all commands of clients share.
func (a *app) addClientFlags(cmd *cobra.Command, c *client) {
	fs := cmd.Flags()
	fs.StringSliceVar(&c.endpoints, "endpoints", []string{"127.0.0.1:2379"},
		"servers to ask, the first that answers is used")
	fs.DurationVar(&c.dialTimeout, "dial-timeout", 2*time.Second, "how long to wait for a connection")
	fs.DurationVar(&c.timeout, "command-timeout", 5*time.Second, "how long to wait for an answer")
	fs.StringVarP(&c.write, "write-out", "w", "simple", "simple, json, fields or table")
	fs.BoolVar(&c.hex, "hex", false, "write keys and values as \\x.., and ids in hexadecimal")
	c.security.addFlags(fs)
	c.login = &login{}
	c.login.register(fs)
	addEtcdctlFlags(fs)
	inner := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := a.clientEnvironment(cmd.Flags()); err != nil {
			return err
		}
		if err := checkEtcdctlFlags(cmd.Flags()); err != nil {
			return err
		}
		if err := c.check(); err != nil {
			return err
		}
		if err := c.login.check(cmd.Context(), a); err != nil {
			return err
		}
		return inner(cmd, args)
	}
}

// addClientFlagsBefore lets the shared flags stand before the verb, as in "balsa --endpoints X get k". The command
// that is found later reads them. cmd only needs to know which of them have a value.
func (a *app) addClientFlagsBefore(cmd *cobra.Command) {
	known := &cobra.Command{}
	a.addClientFlags(known, &client{})
	known.Flags().VisitAll(func(f *pflag.Flag) {
		f.Hidden = true
		cmd.Flags().AddFlag(f)
	})
}

// printer returns a printer that writes answers in the format that the flags ask for.
func (a *app) printer(c *client) *printer { return &printer{w: a.stdout, format: c.write, hex: c.hex} }

// clientSettings are those of the shared flags that can also be set in the environment.
var clientSettings = []string{
	"endpoints", "dial-timeout", "command-timeout", "write-out", "hex", userFlag, passwordFlag, jwtFlag,
	"cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify",
}

// clientEnvironment sets shared flags that were not given to the values of BALSA_* or ETCDCTL_* variables.
func (a *app) clientEnvironment(fs *pflag.FlagSet) error {
	for _, name := range clientSettings {
		if fs.Changed(name) {
			continue
		}
		variable, value := a.clientVariable(name)
		if value == "" {
			continue
		}
		if err := fs.Set(name, value); err != nil {
			return inputError("%s: %w", variable, err)
		}
	}
	return nil
}

// clientVariable looks for a variable that sets name for commands of clients, first for Balsa's and then for
// etcdctl's. It returns the variable and its value.
func (a *app) clientVariable(name string) (variable, value string) {
	suffix := strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	if value := a.getenv("BALSA_" + suffix); value != "" {
		return "BALSA_" + suffix, value
	}
	return "ETCDCTL_" + suffix, a.getenv("ETCDCTL_" + suffix)
}

func (c *client) check() error {
	switch {
	case slices.Contains([]string{"simple", "json", "fields", "table"}, c.write), c.hasText && c.write == "text":
	case c.hasText:
		return inputError("--write-out %q: choose text, simple, json, fields or table", c.write)
	default:
		return inputError("--write-out %q: choose simple, json, fields or table", c.write)
	}
	if c.dialTimeout <= 0 || c.timeout <= 0 {
		return inputError("--dial-timeout and --command-timeout must be more than 0")
	}
	if err := c.security.load(); err != nil {
		return err
	}
	var checked []string
	for _, e := range c.endpoints {
		address, err := parse.Normalize(strings.TrimSpace(e), c.security.wanted())
		if err != nil {
			return inputError("--endpoints: %w", err)
		}
		checked = append(checked, address)
	}
	if len(checked) == 0 {
		return inputError("--endpoints must name a server")
	}
	c.named, c.endpoints = c.endpoints, checked
	return nil
}

// endpointAddress returns the normal spelling of an endpoint that a member or a setting names.
func endpointAddress(e string) (string, error) { return parse.Normalize(e, false) }

// connectError is an endpoint that could not be reached.
type connectError = dial.Error

// dial connects to one endpoint.
func (c *client) dial(ctx context.Context, endpoint string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	d := dial.Dialer{Timeout: c.dialTimeout, TLS: c.security.dial}
	options = append(options, grpc.WithChainUnaryInterceptor(explainTooLarge))
	return d.Endpoint(ctx, endpoint, append(c.login.options(), options...)...)
}

// call makes one call, to the first endpoint that takes it. If the call is not repeatable, it goes to another
// endpoint only if the first has certainly not carried it out.
func (c *client) call(ctx context.Context, repeatable bool,
	do func(ctx context.Context, conn *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var failures []error
	reached := false
	if len(c.endpoints) == 0 {
		return errors.New("no server to ask is known")
	}
	for _, endpoint := range c.endpoints {
		conn, err := c.dial(ctx, endpoint)
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			return errInterrupted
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
			return callError(err, repeatable)
		}
		failures = append(failures, &connectError{Endpoint: endpoint, Err: callError(err, true)})
	}
	if reached {
		return errors.Join(failures...)
	}
	return &exitCodeError{exitConnect, &unreachableError{failures, c.hintFor(failures)}}
}

// hintFor says what to do about endpoints that cannot be reached.
func (c *client) hintFor(failures []error) string {
	for _, f := range failures {
		if secure := (*dial.TLSError)(nil); errors.As(f, &secure) {
			return tlsHint
		}
	}
	return cmp.Or(c.hint, startHint)
}

// tryNext reports whether another endpoint may give a better answer than err.
func tryNext(err error, repeatable bool) bool {
	s := status.Convert(err)
	if is(s.Message(), rpctypes.ErrGRPCNotSupportedForLearner) {
		return true
	}
	if s.Code() != codes.Unavailable {
		return false
	}
	return repeatable || is(s.Message(), rpctypes.ErrGRPCNoLeader)
}

// is reports whether a server's message is the text of one of etcd's errors.
func is(message string, errs ...error) bool {
	return slices.ContainsFunc(errs, func(e error) bool { return message == rpctypes.ErrorDesc(e) })
}

// callFailure is the error of a call, without the words that gRPC puts around it.
type callFailure struct {
	message string // what the server has said
	text    string // for people
	unknown bool   // the server may have done what it was asked for
}

func (e *callFailure) Error() string { return e.text }

func callError(err error, repeatable bool) error {
	s := status.Convert(err)
	f := &callFailure{message: s.Message(), text: s.Message()}
	// The calls of a command are canceled by nobody but the command itself.
	if s.Code() == codes.Canceled {
		f.text = "interrupted"
	}
	f.unknown = !repeatable && (s.Code() == codes.DeadlineExceeded || s.Code() == codes.Canceled ||
		s.Code() == codes.Unavailable && !refused(s.Message()))
	var change *changeError
	switch {
	case is(s.Message(), rpctypes.ErrGRPCNotSupportedForLearner):
		f.text = "this server is a learner, which answers little: name a voter with --endpoints"
	case is(s.Message(), rpctypes.ErrGRPCStopped):
		f.text = "this server has stopped, which may be because it was removed: its log says why. Name another one " +
			"with --endpoints"
	case is(s.Message(), rpctypes.ErrGRPCLeaseNotFound):
		f.text = "no lease has this id: it has ended, or there never was one; \"balsa lease list\" lists those that " +
			"there are"
	case is(s.Message(), rpctypes.ErrGRPCUserEmpty):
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

// refused reports whether a write has certainly not been done, although its error says Unavailable.
func refused(message string) bool {
	return is(message, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCStopped, rpctypes.ErrGRPCLeaderChanged,
		rpctypes.ErrGRPCUnhealthy)
}

// unreachableError says in one line that no endpoint could be reached, and what to do.
type unreachableError struct {
	failures []error
	hint     string
}

func (e *unreachableError) Unwrap() []error { return e.failures }

func (e *unreachableError) Error() string {
	var all []string
	for _, f := range e.failures {
		all = append(all, f.Error())
	}
	return fmt.Sprintf("cannot reach %s (%s)", strings.Join(all, "; "), e.hint)
}
