package keys

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

func LeaseCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "lease", Short: "Let keys end with the program that wrote them",
		Long: `A lease ends when nobody has renewed it for its time to live, and the keys that
were put under it are deleted with it.

  balsa lease grant 60                  says the id of a new lease
  balsa put --lease ID KEY VALUE        puts a key under it
  balsa lease keep-alive ID             renews it until Ctrl-C`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(leaseGrantCommand(a), leaseRevokeCommand(a), leaseTimeToLiveCommand(a), leaseListCommand(a),
		leaseKeepAliveCommand(a))
	return cmd
}

// parseTTL parses a time to live, in seconds.
func parseTTL(s string) (int64, error) {
	ttl, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, cli.InputError("%q is no time to live: write whole seconds, as in 60", s)
	}
	if ttl < 1 {
		return 0, cli.InputError("a lease cannot live for %d seconds: write 1 or more", ttl)
	}
	return ttl, nil
}

func parseLeaseID(s string) (int64, error) {
	id, err := strconv.ParseInt(s, 16, 64)
	if err != nil || id == 0 {
		return 0, cli.InputError(`%q is no lease id: write it in hexadecimal, as "balsa lease list" does`, s)
	}
	return id, nil
}

func leaseGrantCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: "grant TTL", Short: "Make a lease that lives for TTL seconds unless it is renewed",
		Long: `Make a lease that lives for TTL seconds unless it is renewed. The server may
give it longer: the answer says how long.`,
		Args: cli.ArgCount(1, 1, "lease grant TTL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ttl, err := parseTTL(args[0])
			if err != nil {
				return err
			}
			r, err := c.GrantLease(cmd.Context(), ttl)
			if err != nil {
				return err
			}
			return printLeaseGrant(client.NewPrinter(a, c), r)
		},
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

func leaseRevokeCommand(a *cli.App) *cobra.Command {
	return oneLeaseCommand(a, "revoke", "End a lease, and delete its keys", "",
		func(ctx context.Context, c *client.Client, id int64) error {
			return c.Call(ctx, false, func(ctx context.Context, conn *grpc.ClientConn) error {
				r, err := pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id})
				if err != nil {
					return err
				}
				return printLeaseRevoke(client.NewPrinter(a, c), id, r)
			})
		})
}

// oneLeaseCommand makes a command whose argument is the ID of a lease.
func oneLeaseCommand(a *cli.App, verb, short, long string,
	run func(context.Context, *client.Client, int64) error) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: verb + " ID", Short: short, Long: long, Args: cli.ArgCount(1, 1, "lease "+verb+" ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseLeaseID(args[0])
			if err != nil {
				return err
			}
			return run(cmd.Context(), c, id)
		},
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

func leaseTimeToLiveCommand(a *cli.App) *cobra.Command {
	keys := false
	cmd := oneLeaseCommand(a, "timetolive", "Show how long a lease has left", "",
		func(ctx context.Context, c *client.Client, id int64) error {
			return c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
				r, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: keys})
				if err != nil {
					return err
				}
				return printLeaseTimeToLive(client.NewPrinter(a, c), r, keys)
			})
		})
	cmd.Flags().BoolVar(&keys, "keys", false, "show its keys, too")
	return cmd
}

func leaseListCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: "list", Short: "List all leases", Args: cli.ArgCount(0, 0, "lease list"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Call(cmd.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
				r, err := pb.NewLeaseClient(conn).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
				if err != nil {
					return err
				}
				return printLeases(client.NewPrinter(a, c), r)
			})
		},
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

func leaseKeepAliveCommand(a *cli.App) *cobra.Command {
	once := false
	cmd := oneLeaseCommand(a, "keep-alive", "Renew a lease until Ctrl-C",
		`Renew a lease each third of its time to live, until Ctrl-C. The lease and its
keys then stay for the rest of that time, unless "balsa lease revoke" ends them.`,
		func(ctx context.Context, c *client.Client, id int64) error { return keepAlive(ctx, a, c, id, once) })
	cmd.Flags().BoolVar(&once, "once", false, "renew it once")
	return cmd
}

func keepAlive(ctx context.Context, a *cli.App, c *client.Client, id int64, once bool) error {
	if once {
		var r *pb.LeaseKeepAliveResponse
		err := c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
			r, err = client.RenewLease(ctx, conn, id)
			return err
		})
		if err != nil {
			return err
		}
		return printLeaseKeepAlive(client.NewPrinter(a, c), r)
	}
	k := &client.KeepAliveLoop{Conn: client.NewFailover(a, c), ID: id}
	defer k.Conn.Close()
	err := k.Run(ctx, func(r *pb.LeaseKeepAliveResponse) error {
		return printLeaseKeepAlive(client.NewPrinter(a, c), r)
	})
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.Is(err, client.ErrLeaseExpired):
		if c.Format == "simple" {
			fmt.Fprintf(a.Stdout, "lease %s expired or revoked.\n", client.LeaseID(id))
		}
		return nil
	}
	return err
}
