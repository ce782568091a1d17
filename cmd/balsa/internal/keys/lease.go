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

// LeaseCommand returns "balsa lease".
func LeaseCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "lease", Short: "Grant, renew and revoke leases",
		Long: `A lease expires unless it is renewed within its time to live (TTL). The keys
attached to it are then deleted.

  balsa lease grant 60                  print the ID of a new lease
  balsa put --lease ID KEY VALUE        attach a key to it
  balsa lease keep-alive ID             renew it until Ctrl-C`,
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
		return 0, cli.InputError("%q is not a TTL: use whole seconds, such as 60", s)
	}
	if ttl < 1 {
		return 0, cli.InputError("invalid TTL %d: it must be at least 1 second", ttl)
	}
	return ttl, nil
}

func parseLeaseID(a *cli.App, s string) (int64, error) {
	id, err := strconv.ParseInt(s, 16, 64)
	if err != nil || id == 0 && a.Tool == "" {
		return 0, cli.InputError(`%q is not a lease ID: use the hexadecimal ID that "balsa lease list" prints`, s)
	}
	return id, nil
}

func leaseGrantCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: "grant TTL", Short: "Create a lease with a TTL in seconds",
		Long: `Create a lease that expires after TTL seconds unless it is renewed. The server
may grant a longer TTL; the output shows the granted one.`,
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
	return oneLeaseCommand(a, "revoke", "Revoke a lease and delete its keys", "",
		func(ctx context.Context, c *client.Client, id int64) error {
			return c.Call(ctx, false, func(ctx context.Context, conn *grpc.ClientConn) error {
				r, err := pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id})
				if err != nil {
					return client.CheckWith(err, `"balsa lease list"`)
				}
				return printLeaseRevoke(client.NewPrinter(a, c), id, r)
			})
		})
}

// oneLeaseCommand returns a command whose argument is a lease ID.
func oneLeaseCommand(a *cli.App, verb, short, long string,
	run func(context.Context, *client.Client, int64) error) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: verb + " ID", Short: short, Long: long, Args: cli.ArgCount(1, 1, "lease "+verb+" ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := parseLeaseID(a, args[0])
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
	cmd := oneLeaseCommand(a, "timetolive", "Show the remaining TTL of a lease", "",
		func(ctx context.Context, c *client.Client, id int64) error {
			return c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
				r, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: keys})
				if err != nil {
					return err
				}
				return printLeaseTimeToLive(client.NewPrinter(a, c), r, keys)
			})
		})
	cmd.Flags().BoolVar(&keys, "keys", false, "also list the attached keys")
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
		`Renew a lease every third of its TTL, until Ctrl-C. The lease and its keys then
remain until the TTL runs out, or until "balsa lease revoke".`,
		func(ctx context.Context, c *client.Client, id int64) error { return keepAlive(ctx, a, c, id, once) })
	cmd.Flags().BoolVar(&once, "once", false, "renew once and exit")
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
