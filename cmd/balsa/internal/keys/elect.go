package keys

import (
	"context"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrency"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const electUsage = "elect NAME PROPOSAL, or elect --listen NAME"

// electTTL is the TTL of a candidate's lease in seconds, as in etcdctl. When the leader's lease expires, the next
// candidate wins.
const electTTL = 60

// ElectCommand returns "balsa elect".
func ElectCommand(a *cli.App) *cobra.Command {
	c, listen := &client.Client{}, false
	cmd := &cobra.Command{
		Use:   "elect NAME [PROPOSAL]",
		Short: "Campaign in a leader election, or observe it",
		Long: `Campaign in the election NAME, and stay its leader until Ctrl-C. PROPOSAL is the
value that observers see, such as the leader's address.

With --listen, print the current leader and every later one, until Ctrl-C.

  balsa elect scheduler 10.0.0.7:8080
  balsa elect --listen scheduler`,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0 || len(args) > 2 || args[0] == "":
				return cli.InputError("usage: balsa %s", electUsage)
			case listen && len(args) == 2:
				return cli.InputError("--listen takes no PROPOSAL: balsa %s", electUsage)
			case !listen && len(args) == 1:
				return cli.InputError("PROPOSAL or --listen is required: balsa %s", electUsage)
			case listen:
				return observeLeaders(cmd.Context(), a, c, args[0])
			}
			return withSession(cmd.Context(), a, c, electTTL, func(h *client.Session) error {
				got, err := acquire(h, args[0], []byte(args[1]))
				if err != nil {
					return err
				}
				return hold(a, h, got)
			})
		},
	}
	cmd.Flags().BoolVarP(&listen, "listen", "l", false, "observe the election instead of campaigning")
	client.AddFlags(a, cmd, c)
	return cmd
}

// observeLeaders prints each new leader of an election until ctx is done.
func observeLeaders(ctx context.Context, a *cli.App, c *client.Client, name string) error {
	cluster := &client.Remote{Conn: client.NewFailover(a, c)}
	defer cluster.Conn.Close()
	var failed error
	err := concurrency.NewQueue(cluster, name).Observe(ctx, func(h *pb.ResponseHeader, leader *mvccpb.KeyValue) bool {
		failed = client.NewPrinter(a, c).Get(&pb.RangeResponse{Header: h, Kvs: []*mvccpb.KeyValue{leader}})
		return failed == nil
	})
	if ctx.Err() != nil {
		return nil
	}
	if err == nil {
		err = failed
	}
	return err
}
