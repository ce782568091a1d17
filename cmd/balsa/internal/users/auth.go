// Package users implements the commands for authentication and RBAC: auth, user and role.
package users

import (
	"context"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// AuthCommand returns "balsa auth".
func AuthCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "auth", Short: "Enable or disable authentication",
		Long: `With authentication enabled, every client must log in as a user, and has the
permissions of that user's roles (RBAC).

  balsa user add root       create the administrator
  balsa auth enable         enable authentication
  balsa --user root get k   prompt for the password, and read a key`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(authEnableCommand(a), authDisableCommand(a), authStatusCommand(a), authApplyCommand(a))
	return cmd
}

// newCommand returns a subcommand of auth, user or role. The number of arguments comes from use, in which optional ones
// are in brackets.
func newCommand(a *cli.App, parent, use, short string,
	run func(ctx context.Context, c *client.Client, args []string) error) *cobra.Command {
	c := &client.Client{}
	most := len(strings.Fields(use)) - 1
	cmd := &cobra.Command{
		Use: use, Short: short, Args: cli.ArgCount(most-strings.Count(use, "["), most, parent+" "+use),
		RunE: func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), c, args) },
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

// authCall is a method of etcd's Auth service.
type authCall[Request, Response any] func(
	pb.AuthClient, context.Context, Request, ...grpc.CallOption,
) (Response, error)

// query sends a read-only request.
func query[Request, Response any](
	ctx context.Context, c *client.Client, method authCall[Request, Response], request Request,
) (response Response, err error) {
	err = c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		response, err = method(pb.NewAuthClient(conn), ctx, request)
		return err
	})
	return response, err
}

// mutate sends a request that changes something. The format simple prints done.
func mutate[Request any, Response client.Response](
	ctx context.Context, a *cli.App, c *client.Client, method authCall[Request, Response], request Request, done string,
) error {
	return c.Call(ctx, false, func(ctx context.Context, conn *grpc.ClientConn) error {
		response, err := method(pb.NewAuthClient(conn), ctx, request)
		if err != nil {
			return client.CheckWith(err, `"balsa user get" or "balsa role get"`)
		}
		return client.NewPrinter(a, c).Changed(response, done)
	})
}

func authEnableCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "auth", "enable", "Enable authentication", func(ctx context.Context, c *client.Client,
		_ []string) error {
		_, err := query(ctx, c, pb.AuthClient.AuthEnable, &pb.AuthEnableRequest{})
		if client.FailedWith(err, rpctypes.ErrGRPCRootRoleNotExist) {
			if err := grantRootRole(ctx, a, c); err != nil {
				return err
			}
			_, err = query(ctx, c, pb.AuthClient.AuthEnable, &pb.AuthEnableRequest{})
		}
		if client.FailedWith(err, rpctypes.ErrGRPCRootUserNotExist) {
			return fmt.Errorf(`%w: create it first with "balsa user add root"`, err)
		}
		if err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, "Authentication Enabled")
		return nil
	})
}

// grantRootRole grants the role root to the user root, and creates the role if needed.
func grantRootRole(ctx context.Context, a *cli.App, c *client.Client) error {
	_, err := query(ctx, c, pb.AuthClient.RoleAdd, &pb.AuthRoleAddRequest{Name: "root"})
	if err != nil && !client.FailedWith(err, rpctypes.ErrGRPCRoleAlreadyExist) {
		return err
	}
	_, err = query(ctx, c, pb.AuthClient.UserGrantRole, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	return err
}

func authDisableCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "auth", "disable", "Disable authentication", func(ctx context.Context, c *client.Client,
		_ []string) error {
		if _, err := query(ctx, c, pb.AuthClient.AuthDisable, &pb.AuthDisableRequest{}); err != nil {
			return err
		}
		fmt.Fprintln(a.Stdout, "Authentication Disabled")
		return nil
	})
}

func authStatusCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "auth", "status", "Show whether authentication is enabled", func(
		ctx context.Context, c *client.Client, _ []string,
	) error {
		r, err := query(ctx, c, pb.AuthClient.AuthStatus, &pb.AuthStatusRequest{})
		if err != nil {
			return err
		}
		return printAuthStatus(client.NewPrinter(a, c), r)
	})
}
