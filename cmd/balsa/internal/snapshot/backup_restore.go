package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
)

func backupRestoreCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore URL",
		Short: "Restore a point in time into a new data directory",
		Long: `Create the data directory for a member of a new cluster from an archive: at
--revision, at --time, or by default at the newest point.

For several members, run the command on each host with the same
--initial-cluster, and with the flags that the first one prints. Or restore one
member and let the others join it. The command reads the flags, variables and
configuration file of "balsa server": pass the ones that the server will start
with. For a test, add --drill.

` + newHistoryHelp + `

If the point grants access that the archive's newest state does not, such as
with an old password or without a login, the command needs --users-from.`,
		Args: cli.ArgCount(1, 1, "backup restore URL --data-dir DIR [flags]"),
	}
	r := &restoreFlags{}
	r.register(cmd)
	f := addArchiveFlags(cmd.Flags())
	cmd.Flags().StringVar(&r.usersFrom, "users-from", "",
		"take the users, roles and state of authentication from this `state`: newest, or point")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if isSnapshot(args[0]) {
			return cli.InputError(`%s is not an archive: restore a snapshot or a data directory with "%s snapshot `+
				`restore", or pass the --backup-url of the servers`, args[0], a.Program)
		}
		return ExplainArchive(a, restoreArchive(a, cmd, args[0], r, f))
	}
	return cmd
}

// isSnapshot reports whether source is a file or a data directory.
func isSnapshot(source string) bool {
	info, err := os.Stat(source)
	if err != nil || strings.Contains(source, "://") {
		return false
	}
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(source, name))
		return err == nil
	}
	return !info.IsDir() || etcddata.IsDir(source) ||
		slices.ContainsFunc([]string{datadir.IdentityName, datadir.WALDir, datadir.EtcdDir}, has)
}

func restoreArchive(a *cli.App, cmd *cobra.Command, url string, r *restoreFlags, f *archiveFlags) error {
	request, err := r.request(a, cmd, url)
	if err != nil {
		return err
	}
	m, err := loadNewMember(a, request)
	if err != nil {
		return err
	}
	if m.options.UsersFrom, err = r.parseUsersFrom(); err != nil {
		return err
	}
	f.identity = cmp.Or(f.identity, m.identityFile)
	from, target, err := f.open(a, url)
	if err != nil {
		return err
	}
	restorer := archive.Restorer{
		History: target.History, OwnBump: request.History.Raise > 0 || request.History.IsExactCopy,
		HasTarget: true,
	}
	if !r.drill {
		restorer.Addresses = restore.Addresses(m.config)
	}
	chosen, err := from.Objects().Choose(cmd.Context(), restorer)
	if err := rejectApplications(cmd.Context(), from, chosen, err); err != nil {
		return err
	}
	target.History = chosen.History
	//mutant:skip restore-ignores-higher-revisions
	m.options.Above = chosen.RevisionMax
	progress := newByteProgress(a, "")
	target.Progress = replayProgress(progress)
	result, err := m.create(cmd.Context(), a, progress, func(o restore.Options) (restore.Result, error) {
		return restore.FromArchive(cmd.Context(), m.config, from, target, o)
	})
	if err != nil {
		return explainUsers(err)
	}
	if err := result.NewestUsersErr; err != nil {
		cli.Warnf(a.Stderr, "check the users and roles. Changes in the unreadable end of the archive are "+
			"lost: %v", err)
	}
	at := result.From
	fmt.Fprintf(a.Stdout, "That is the state of %s.\n", describePoint(at))
	// A revision or a time is not enough: leases and users change without a revision, and the archive may grow.
	flags := append([]string{fmt.Sprintf("--history %s --index %d", at.History, at.Index)}, r.sameState(result)...)
	same := remedy.Args{Flags: strings.Join(flags, " ")}
	result.printNextSteps(a, cmd, same.Do(remedy.RestoreOthers, "with {command}"))
	return nil
}

func (r *restoreFlags) parseUsersFrom() (restore.UsersFrom, error) {
	switch from := restore.UsersFrom(r.usersFrom); {
	case from != "" && r.withoutUsers:
		return "", cli.InputError("--users-from conflicts with --without-users: pass only one of them")
	case from == "", from == restore.UsersFromNewest, from == restore.UsersFromPoint:
		return from, nil
	}
	return "", cli.InputError("--users-from %q must be newest or point", r.usersFrom)
}

// explainUsers adds the flags that decide to restore.ErrUsersUndecided.
func explainUsers(err error) error {
	switch {
	case errors.Is(err, restore.ErrUsersUnreadable):
		return cli.InputError("%w. To restore the users and roles as they were at that point, and a server without "+
			"a login if authentication was disabled then, add --users-from point", err)
	case errors.Is(err, restore.ErrUsersUndecided):
		return cli.InputError("%w. To restore the keys with the newest users and roles, add --users-from newest. To "+
			"give that access back, add --users-from point", err)
	}
	return err
}
