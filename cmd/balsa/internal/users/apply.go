package users

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/textfile"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func authApplyCommand(a *cli.App) *cobra.Command {
	var prune bool
	cmd := newCommand(a, "auth", "apply FILE", "Create or update users and roles from a file", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		text, err := textfile.Read(args[0], policyBytesMax)
		if err != nil {
			return cli.InputError("%w", err)
		}
		p, err := parsePolicy(text)
		if err != nil {
			return cli.InputError("%s: %w", args[0], err)
		}
		passwords, err := p.readPasswords()
		if err != nil {
			return cli.InputError("%w", err)
		}
		return applier{a, c}.apply(ctx, p, passwords, prune)
	})
	cmd.Long = `Give the users and roles in a YAML file exactly the passwords, roles and
permissions that it lists. The command prints each change, and is safe to
repeat. It does not enable authentication.

  roles:
    app:
      - {access: readwrite, prefix: /app/}
      - {access: read, key: a, range-end: m}
    auditor:
      - {access: read, all-keys: true}
  users:
    root: {password-file: /run/secrets/root, roles: [root]}
    app: {password-file: /run/secrets/app, roles: [app]}

A new user without a password-file can authenticate only with a certificate.
An existing one keeps its password.`
	cmd.Flags().BoolVar(&prune, "prune", false,
		"delete the users and roles that the file's sections do not list, except root")
	return cmd
}

// applier sends the changes that bring a cluster's users and roles in line with a policy.
type applier struct {
	app    *cli.App
	client *client.Client
}

func (x applier) apply(ctx context.Context, p policy, passwords map[string]string, prune bool) error {
	roles, err := query(ctx, x.client, pb.AuthClient.RoleList, &pb.AuthRoleListRequest{})
	if err != nil {
		return err
	}
	users, err := query(ctx, x.client, pb.AuthClient.UserList, &pb.AuthUserListRequest{})
	if err != nil {
		return err
	}
	roleNames, userNames := slices.Sorted(maps.Keys(p.Roles)), slices.Sorted(maps.Keys(p.Users))
	var staleUsers, staleRoles []string
	if prune {
		staleUsers = missing(users.Users, append(userNames, root))
		staleRoles = missing(roles.Roles, append(roleNames, root))
	}
	if err := p.checkPrune(staleUsers, staleRoles); err != nil {
		return cli.InputError("--prune rejects the file, and nothing was changed: %w", err)
	}
	if err := x.checkRevocations(ctx, p, users.Users, roles.Roles); err != nil {
		return err
	}
	if p.Users == nil {
		x.reportKept("users", staleUsers)
		staleUsers = nil
	}
	if p.Roles == nil {
		x.reportKept("roles", staleRoles)
		staleRoles = nil
	}
	if p.mayLackUsers(staleUsers) {
		x.warnOfOpenEnd(p.end, "--prune deletes the users that it does not list")
	}
	for _, name := range missing(append(roleNames, root), roles.Roles) {
		if err := mutate(ctx, x.app, x.client, pb.AuthClient.RoleAdd, &pb.AuthRoleAddRequest{Name: name},
			fmt.Sprintf("Role %s created", name)); err != nil {
			return err
		}
	}
	for _, name := range roleNames {
		if err := x.setPermissions(ctx, name, p.Roles[name]); err != nil {
			return err
		}
	}
	exists := setOf(users.Users)
	for _, name := range userNames {
		if err := x.setPassword(ctx, name, passwords[name], exists[name]); err != nil {
			return err
		}
		if err := x.setRoles(ctx, name, p.Users[name].Roles); err != nil {
			return err
		}
	}
	return x.delete(ctx, staleUsers, staleRoles)
}

// checkRevocations rejects a file that may be cut off in an existing user or role, which would lose all its rights.
func (x applier) checkRevocations(ctx context.Context, p policy, users, roles []string) error {
	for _, name := range users {
		if p.end.isIn("users", name) && len(p.Users[name].Roles) == 0 {
			have, err := query(ctx, x.client, pb.AuthClient.UserGet, &pb.AuthUserGetRequest{Name: name})
			if err != nil || len(have.Roles) == 0 {
				return err
			}
			return x.checkRevocation(p.end, "roles of user "+name)
		}
	}
	for _, name := range roles {
		if p.end.isIn("roles", name) && len(p.Roles[name]) == 0 {
			have, err := query(ctx, x.client, pb.AuthClient.RoleGet, &pb.AuthRoleGetRequest{Role: name})
			if err != nil || len(have.Perm) == 0 {
				return err
			}
			return x.checkRevocation(p.end, "permissions of role "+name)
		}
	}
	return nil
}

func (x applier) checkRevocation(end openEnd, rights string) error {
	if !end.isEdited {
		return cli.InputError("the file revokes all %s, and nothing was changed: %w", rights, end.err())
	}
	x.warnOfOpenEnd(end, "it revokes all "+rights)
	return nil
}

func (x applier) warnOfOpenEnd(end openEnd, effect string) {
	cli.Warnf(x.app.Stderr, "the file ends in comments after line %d, and %s. If that is intended, write "+
		"{} or [] for none.", end.line, effect)
}

// reportKept says that --prune skips a section that is missing or has no value.
func (x applier) reportKept(section string, unlisted []string) {
	if len(unlisted) > 0 {
		fmt.Fprintf(x.app.Stderr, "The file lists no %s, so --prune keeps all of them. To delete all but root, write "+
			"\"%[1]s: {}\".\n", section)
	}
}

// missing returns the names that are not in from.
func missing(names, from []string) []string {
	has := setOf(from)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return has[name] })
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// setPermissions grants before it revokes, so that access that both the old and the new list allow never lapses.
func (x applier) setPermissions(ctx context.Context, role string, permissions []permission) error {
	want, _ := encodePermissions(permissions) // validated by parsePolicy
	have, err := query(ctx, x.client, pb.AuthClient.RoleGet, &pb.AuthRoleGetRequest{Role: role})
	if err != nil {
		return err
	}
	wanted, granted := byRange(want), byRange(have.Perm)
	for _, p := range want {
		if old := granted[rangeOf(p)]; old != nil && old.PermType == p.PermType {
			continue
		}
		if err := mutate(ctx, x.app, x.client, pb.AuthClient.RoleGrantPermission,
			&pb.AuthRoleGrantPermissionRequest{Name: role, Perm: p},
			fmt.Sprintf("Permission of %q is granted to role %s", p.Key, role)); err != nil {
			return err
		}
	}
	for _, p := range have.Perm {
		if wanted[rangeOf(p)] != nil {
			continue
		}
		if err := mutate(ctx, x.app, x.client, pb.AuthClient.RoleRevokePermission,
			&pb.AuthRoleRevokePermissionRequest{Role: role, Key: p.Key, RangeEnd: p.RangeEnd},
			fmt.Sprintf("Permission of %q is revoked from role %s", p.Key, role)); err != nil {
			return err
		}
	}
	return nil
}

func (x applier) setRoles(ctx context.Context, name string, want []string) error {
	have, err := query(ctx, x.client, pb.AuthClient.UserGet, &pb.AuthUserGetRequest{Name: name})
	if err != nil {
		return err
	}
	for _, role := range missing(want, have.Roles) {
		if err := mutate(ctx, x.app, x.client, pb.AuthClient.UserGrantRole,
			&pb.AuthUserGrantRoleRequest{User: name, Role: role},
			fmt.Sprintf("Role %s is granted to user %s", role, name)); err != nil {
			return err
		}
	}
	for _, role := range missing(have.Roles, want) {
		if err := mutate(ctx, x.app, x.client, pb.AuthClient.UserRevokeRole,
			&pb.AuthUserRevokeRoleRequest{Name: name, Role: role},
			fmt.Sprintf("Role %s is revoked from user %s", role, name)); err != nil {
			return err
		}
	}
	return nil
}

func (x applier) delete(ctx context.Context, users, roles []string) error {
	for _, name := range users {
		if err := mutate(ctx, x.app, x.client, pb.AuthClient.UserDelete, &pb.AuthUserDeleteRequest{Name: name},
			fmt.Sprintf("User %s deleted", name)); err != nil {
			return err
		}
	}
	for _, name := range roles {
		if err := mutate(ctx, x.app, x.client, pb.AuthClient.RoleDelete, &pb.AuthRoleDeleteRequest{Role: name},
			fmt.Sprintf("Role %s deleted", name)); err != nil {
			return err
		}
	}
	return nil
}
