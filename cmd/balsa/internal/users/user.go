package users

import (
	"context"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// UserCommand returns "balsa user".
func UserCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "user", Short: "Manage users",
		Long: `Users authenticate with a password or a client certificate, and get their
permissions from roles. Nothing is enforced before "balsa auth enable".

  balsa user add ann
  balsa role add reader
  balsa role grant-permission reader read /app/ --prefix
  balsa user grant-role ann reader`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(userAddCommand(a), userDeleteCommand(a), userGetCommand(a), userListCommand(a),
		userPasswdCommand(a), userGrantRoleCommand(a), userRevokeRoleCommand(a))
	return cmd
}

func userAddCommand(a *cli.App) *cobra.Command {
	var noPassword, interactive bool
	var password string
	var cmd *cobra.Command
	cmd = newCommand(a, "user", "add NAME", "Add a user without roles", func(
		ctx context.Context, c *client.Client, args []string,
	) (err error) {
		r := &pb.AuthUserAddRequest{Name: args[0], Password: password}
		r.Options = &authpb.UserAddOptions{NoPassword: noPassword}
		name, after, both := strings.Cut(args[0], ":")
		switch {
		case noPassword, password != "":
		case both && name == "":
			return cli.InputError("the user name is empty")
		case both && after == "", !both && cmd.Flags().Changed("new-user-password"):
			// etcd and older releases would store it. Scripts for etcdctl add the users of certificates in this way.
			if a.Tool == "" || !c.TLS.HasCertificate() {
				return cli.InputError("the password of %s is empty: set one, or pass --no-password for a user that "+
					"authenticates only with a certificate", name)
			}
			r.Name = name
		case both:
			r.Name, r.Password = name, after
		default:
			if r.Password, err = a.NewPassword(ctx, r.Name, interactive); err != nil {
				return err
			}
		}
		return mutate(ctx, a, c, pb.AuthClient.UserAdd, r, fmt.Sprintf("User %s created", r.Name))
	})
	cmd.Long = `Add a user without roles. On a terminal, the command prompts for the password.
You can also pass it as NAME:PASSWORD, or as a line on standard input.`
	cmd.Flags().StringVar(&password, "new-user-password", "", "password of the new user")
	cmd.Flags().BoolVar(&noPassword, "no-password", false,
		"create a user that can authenticate only with a client certificate")
	interactiveFlag(cmd, &interactive)
	return cmd
}

func interactiveFlag(cmd *cobra.Command, to *bool) {
	cmd.Flags().BoolVar(to, "interactive", true,
		"prompt for the password on a terminal; false: read it from standard input")
}

func userDeleteCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "user", "delete NAME", "Delete a user", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		return mutate(ctx, a, c, pb.AuthClient.UserDelete, &pb.AuthUserDeleteRequest{Name: args[0]},
			fmt.Sprintf("User %s deleted", args[0]))
	})
}

func userGetCommand(a *cli.App) *cobra.Command {
	detail := false
	cmd := newCommand(a, "user", "get NAME", "Show the roles of a user", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		c, closeConnections := c.KeepingConnections() // --detail makes a request for each role
		defer closeConnections()
		r, err := query(ctx, c, pb.AuthClient.UserGet, &pb.AuthUserGetRequest{Name: args[0]})
		if err != nil {
			return err
		}
		if !detail {
			return printUser(client.NewPrinter(a, c), args[0], r)
		}
		client.NewPrinter(a, c).Linef("User: %s", args[0])
		for _, role := range r.Roles {
			r, err := query(ctx, c, pb.AuthClient.RoleGet, &pb.AuthRoleGetRequest{Role: role})
			if err != nil {
				return err
			}
			fmt.Fprintln(a.Stdout)
			if err := printRole(client.NewPrinter(a, c), role, r); err != nil {
				return err
			}
		}
		return nil
	})
	cmd.Flags().BoolVar(&detail, "detail", false, "also show the permissions of the roles")
	return cmd
}

func userListCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "user", "list", "List all users", func(ctx context.Context, c *client.Client,
		_ []string) error {
		r, err := query(ctx, c, pb.AuthClient.UserList, &pb.AuthUserListRequest{})
		if err != nil {
			return err
		}
		return printNames(client.NewPrinter(a, c), "Users", r.Users, r)
	})
}

func userPasswdCommand(a *cli.App) *cobra.Command {
	interactive := true
	cmd := newCommand(a, "user", "passwd NAME", "Change the password of a user", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		password, err := a.NewPassword(ctx, args[0], interactive)
		if err != nil {
			return err
		}
		return mutate(ctx, a, c, pb.AuthClient.UserChangePassword,
			&pb.AuthUserChangePasswordRequest{Name: args[0], Password: password}, "Password updated")
	})
	interactiveFlag(cmd, &interactive)
	return cmd
}

func userGrantRoleCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "user", "grant-role NAME ROLE", "Grant a role to a user", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		return mutate(ctx, a, c, pb.AuthClient.UserGrantRole,
			&pb.AuthUserGrantRoleRequest{User: args[0], Role: args[1]},
			fmt.Sprintf("Role %s is granted to user %s", args[1], args[0]))
	})
}

func userRevokeRoleCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "user", "revoke-role NAME ROLE", "Revoke a role from a user", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		return mutate(ctx, a, c, pb.AuthClient.UserRevokeRole,
			&pb.AuthUserRevokeRoleRequest{Name: args[0], Role: args[1]},
			fmt.Sprintf("Role %s is revoked from user %s", args[1], args[0]))
	})
}
