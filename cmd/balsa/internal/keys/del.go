package keys

import (
	"context"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// delFlags are the flags of del, on the command line and in a transaction.
type delFlags struct{ prefix, fromKey, prevKV bool }

func (f *delFlags) register(fs *pflag.FlagSet) {
	fs.BoolVar(&f.prefix, "prefix", false, "select all keys with the prefix KEY")
	fs.BoolVar(&f.fromKey, "from-key", false, "select all keys greater than or equal to KEY")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "return the deleted key-value pairs")
	fs.Bool("range", false, "accepted for compatibility with etcdctl")
	fs.MarkHidden("range")
}

const delUsage = "del KEY [RANGE_END]"

func (f *delFlags) request(args []string) (*pb.DeleteRangeRequest, error) {
	if len(args) == 0 || len(args) > 2 {
		return nil, cli.InputError("usage: balsa %s", delUsage)
	}
	key, end, err := client.KeyRange(args, f.prefix, f.fromKey)
	if err != nil {
		return nil, err
	}
	return &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: f.prevKV}, nil
}

// DelCommand returns "balsa del".
func DelCommand(a *cli.App) *cobra.Command {
	c, f := &client.Client{}, &delFlags{}
	cmd := &cobra.Command{
		Use: delUsage, Aliases: []string{"delete"},
		Short: "Delete a key or a range of keys",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := f.request(args)
			if err != nil {
				return err
			}
			return c.Call(cmd.Context(), false, func(ctx context.Context, conn *grpc.ClientConn) error {
				response, err := pb.NewKVClient(conn).DeleteRange(ctx, r)
				if err != nil {
					return err
				}
				return client.NewPrinter(a, c).Del(response)
			})
		},
	}
	f.register(cmd.Flags())
	client.AddFlags(a, cmd, c)
	return cmd
}
