// Package keys implements the key-value commands: put, get, del, txn, compact, watch, lease, lock and elect.
package keys

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
)

// putFlags are the flags of put, on the command line and in a transaction.
type putFlags struct {
	lease                            string
	prevKV, ignoreValue, ignoreLease bool
}

func (f *putFlags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.lease, "lease", "0", "ID of the lease to attach, in hexadecimal")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "return the previous key-value pair")
	fs.BoolVar(&f.ignoreValue, "ignore-value", false, "keep the current value")
	fs.BoolVar(&f.ignoreLease, "ignore-lease", false, "keep the current lease")
}

const putUsage = "put KEY [VALUE]"

// request builds the request from the arguments. A missing value is read from stdin, unless that is nil.
func (f *putFlags) request(args []string, stdin *valueInput) (*pb.PutRequest, error) {
	if len(args) == 0 || len(args) > 2 || f.ignoreValue && len(args) == 2 {
		return nil, cli.InputError("usage: balsa %s, without VALUE if --ignore-value is set", putUsage)
	}
	lease, err := strconv.ParseInt(f.lease, 16, 64)
	if err != nil {
		return nil, cli.InputError("--lease %q is not a lease ID: use hexadecimal", f.lease)
	}
	r := &pb.PutRequest{Key: []byte(args[0]), Lease: lease, PrevKv: f.prevKV, IgnoreValue: f.ignoreValue,
		IgnoreLease: f.ignoreLease}
	switch {
	case len(args) == 2:
		r.Value = []byte(args[1])
	case f.ignoreValue:
	case stdin == nil:
		return nil, cli.InputError("usage: balsa put KEY VALUE; VALUE is required in a transaction")
	default:
		if r.Value, err = stdin.read(); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// valueInput is a value from standard input. The prompt appears only when it is read.
type valueInput struct {
	app *cli.App
	ctx context.Context
}

func (v *valueInput) read() ([]byte, error) {
	typed := v.app.StdinIsTerminal()
	if typed {
		fmt.Fprintln(v.app.Stderr, "Type the value, then Ctrl-D on a new line. Ctrl-C cancels.")
	}
	value, err := v.app.ReadValue(v.ctx)
	switch {
	case errors.Is(err, interrupt.ErrNothingDone), errors.Is(err, bounded.ErrTooLarge):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("cannot read the value: %w", err)
	case typed && len(value) == 0: // an immediate Ctrl-D means cancel
		return nil, cli.InputError(`no value entered, nothing was written; pass "" for an empty value`)
	case len(value) == 0: // the command before the pipe may have failed
		return nil, cli.InputError(`standard input is empty, nothing was written; pass "" for an empty value`)
	}
	return value, nil
}

// PutCommand returns "balsa put".
func PutCommand(a *cli.App) *cobra.Command {
	c, f := &client.Client{}, &putFlags{}
	cmd := &cobra.Command{
		Use:   putUsage,
		Short: "Write a key",
		Long: `Write a key. Without VALUE, the value is read from standard input, which must
not be empty. Put -- before a value that starts with -.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := f.request(args, &valueInput{a, cmd.Context()})
			if err != nil {
				return err
			}
			return c.Call(cmd.Context(), false, func(ctx context.Context, conn *grpc.ClientConn) error {
				response, err := pb.NewKVClient(conn).Put(ctx, r)
				if err != nil {
					return err
				}
				return client.NewPrinter(a, c).Put(response)
			})
		},
	}
	f.register(cmd.Flags())
	client.AddFlags(a, cmd, c)
	return cmd
}
