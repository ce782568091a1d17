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

// RoleCommand returns "balsa role".
func RoleCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "role", Short: "Manage roles and their permissions",
		Long: `A role grants read or write access to keys. The root role has full access.

  balsa role add reader
  balsa role grant-permission reader read /app/ --prefix
  balsa user grant-role ann reader`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(roleAddCommand(a), roleDeleteCommand(a), roleGetCommand(a), roleListCommand(a),
		roleGrantPermissionCommand(a), roleRevokePermissionCommand(a))
	return cmd
}

func roleAddCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "role", "add ROLE", "Add a role without permissions", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		return mutate(ctx, a, c, pb.AuthClient.RoleAdd, &pb.AuthRoleAddRequest{Name: args[0]},
			fmt.Sprintf("Role %s created", args[0]))
	})
}

func roleDeleteCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "role", "delete ROLE", "Delete a role and revoke it from all users", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		return mutate(ctx, a, c, pb.AuthClient.RoleDelete, &pb.AuthRoleDeleteRequest{Role: args[0]},
			fmt.Sprintf("Role %s deleted", args[0]))
	})
}

func roleGetCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "role", "get ROLE", "Show the permissions of a role", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		r, err := query(ctx, c, pb.AuthClient.RoleGet, &pb.AuthRoleGetRequest{Role: args[0]})
		if err != nil {
			return err
		}
		return printRole(client.NewPrinter(a, c), args[0], r)
	})
}

func roleListCommand(a *cli.App) *cobra.Command {
	return newCommand(a, "role", "list", "List all roles", func(ctx context.Context, c *client.Client,
		_ []string) error {
		r, err := query(ctx, c, pb.AuthClient.RoleList, &pb.AuthRoleListRequest{})
		if err != nil {
			return err
		}
		return printNames(client.NewPrinter(a, c), "Roles", r.Roles, r)
	})
}

func roleGrantPermissionCommand(a *cli.App) *cobra.Command {
	var keys permissionFlags
	cmd := newCommand(a, "role", "grant-permission ROLE read|write|readwrite [KEY [END]]",
		"Grant a role read or write access to keys", func(ctx context.Context, c *client.Client, args []string) error {
			access, ok := authpb.Permission_Type_value[strings.ToUpper(args[1])]
			if !ok {
				return cli.InputError("%q: choose read, write or readwrite", args[1])
			}
			// With --prefix, an unset variable would grant all keys. etcdctl has no --all-keys, so its scripts keep
			// --from-key "": a range without an end does not confine a role to its own keys anyway.
			if len(args) > 2 && args[2] == "" && !(a.Tool != "" && keys.fromKey) {
				return errEmptyKey
			}
			key, end, err := keys.of(args[2:])
			if err != nil {
				return err
			}
			permission := &authpb.Permission{PermType: authpb.Permission_Type(access), Key: key, RangeEnd: end}
			return mutate(ctx, a, c, pb.AuthClient.RoleGrantPermission,
				&pb.AuthRoleGrantPermissionRequest{Name: args[0], Perm: permission},
				fmt.Sprintf("Role %s updated", args[0]))
		})
	keys.register(cmd)
	return cmd
}

func roleRevokePermissionCommand(a *cli.App) *cobra.Command {
	var keys permissionFlags
	cmd := newCommand(a, "role", "revoke-permission ROLE [KEY [END]]", "Revoke a permission from a role", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		key, end, err := keys.of(args[1:])
		if err != nil {
			return err
		}
		what := fmt.Sprintf("key %s", key)
		switch {
		case keys.all:
			what = "all keys"
		case len(end) > 0:
			what = "range " + rangeText(args[1], string(end))
		}
		return mutate(ctx, a, c, pb.AuthClient.RoleRevokePermission,
			&pb.AuthRoleRevokePermissionRequest{Role: args[0], Key: key, RangeEnd: end},
			fmt.Sprintf("Permission of %s is revoked from role %s", what, args[0]))
	})
	keys.register(cmd)
	return cmd
}

// permissionFlags select the keys of a permission.
type permissionFlags struct{ prefix, fromKey, all bool }

func (f *permissionFlags) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.prefix, "prefix", false, "select all keys with the prefix KEY")
	cmd.Flags().BoolVar(&f.fromKey, "from-key", false, "select all keys greater than or equal to KEY")
	cmd.Flags().BoolVar(&f.all, "all-keys", false, "select all keys; takes no KEY")
}

var errEmptyKey = cli.InputError(
	"the key is empty: name one, or pass --all-keys in place of KEY and --prefix or --from-key")

func (f *permissionFlags) of(args []string) (key, end []byte, err error) {
	switch {
	case f.all && (len(args) > 0 || f.prefix || f.fromKey):
		return nil, nil, cli.InputError("--all-keys cannot be combined with KEY, --prefix or --from-key")
	case f.all:
		key, end = allKeys()
		return key, end, nil
	case len(args) == 0:
		return nil, nil, cli.InputError("KEY is missing: name one, or pass --all-keys")
	}
	key, end, err = client.KeyRange(args, f.prefix, f.fromKey)
	if err == nil && len(key) == 0 {
		err = errEmptyKey
	}
	return key, end, err
}

// allKeys returns the range of all keys.
func allKeys() (key, end []byte) { return []byte{0}, []byte{0} }
