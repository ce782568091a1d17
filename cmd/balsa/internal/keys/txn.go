package keys

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
)

// TxnCommand returns "balsa txn".
func TxnCommand(a *cli.App) *cobra.Command {
	c, interactive := &client.Client{}, false
	cmd := &cobra.Command{
		Use:   "txn",
		Short: "Run an atomic transaction",
		Long: `Read a transaction from standard input and apply it atomically. It has three
sections, each ended by an empty line: the comparisons, the requests to run if
all comparisons are true, and the requests to run otherwise. Input that lacks
one of the three empty lines may be truncated, and is rejected.

  balsa txn <<'END'
  mod("key1") > "0"
  value("key2") = "x"

  put key1 "overwritten"

  put key1 "created"
  get key2

  END

You can compare version, create and mod (numbers), value (text) and lease
(hexadecimal), with =, !=, < or >.`,
		Args: cli.ArgCount(0, 0, "txn [flags] < FILE"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			prompt := func(string) {}
			switch {
			case interactive:
				prompt = func(s string) { fmt.Fprintln(a.Stdout, s) }
			case a.StdinIsTerminal():
				fmt.Fprintln(a.Stderr, "Type the transaction, with an empty line after each section. Ctrl-C cancels.")
				prompt = func(s string) { fmt.Fprintln(a.Stderr, s) }
			}
			r, err := readTxn(a.TextInput(cmd.Context()), prompt)
			if errors.Is(err, interrupt.ErrNothingDone) {
				return interrupt.ErrNothingDone
			}
			if err != nil {
				return err
			}
			return c.Call(cmd.Context(), isReadOnly(r), func(ctx context.Context, conn *grpc.ClientConn) error {
				response, err := pb.NewKVClient(conn).Txn(ctx, r)
				if err != nil {
					return err
				}
				return client.NewPrinter(a, c).Txn(response)
			})
		},
	}
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false, "prompt for each section")
	client.AddFlags(a, cmd, c)
	return cmd
}

// isReadOnly reports whether a transaction only reads, so that it can be repeated.
func isReadOnly(r *pb.TxnRequest) bool {
	for _, branch := range [][]*pb.RequestOp{r.Success, r.Failure} {
		for _, op := range branch {
			if op.GetRequestRange() == nil {
				return false
			}
		}
	}
	return true
}
