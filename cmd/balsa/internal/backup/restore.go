package backup

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/newmember"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
	"github.com/balsa-raft/balsa/internal/server/offline/manualrestore"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
)

// restoreFlags are the flags of "backup restore".
type restoreFlags struct {
	member    newmember.Flags
	point     *archiveFlags
	usersFrom string
}

func restoreCommand(a *cli.App) *cobra.Command {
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

` + newmember.Help + `

If the point grants access that the archive's newest state does not, such as
with an old password or without a login, the command needs --users-from.`,
		Args: cli.ArgCount(1, 1, "backup restore URL --data-dir DIR [flags]"),
	}
	r := &restoreFlags{}
	r.member.Register(cmd)
	r.point = addArchiveFlags(cmd.Flags())
	cmd.Flags().StringVar(&r.usersFrom, "users-from", "",
		"take the users, roles and state of authentication from this `state`: newest, or point")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if manualrestore.IsSnapshot(args[0]) {
			return cli.InputError(`%s is not an archive: restore a snapshot or a data directory with "%s snapshot `+
				`restore", or pass the --backup-url of the servers`, args[0], a.Program)
		}
		return archives.Explain(a.Program, r.run(a, cmd, args[0]))
	}
	return cmd
}

func (r *restoreFlags) run(a *cli.App, cmd *cobra.Command, url string) error {
	m, err := r.member.Load(a, cmd)
	if err != nil {
		return err
	}
	if m.Options.UsersFrom, err = r.parseUsersFrom(m.Options.WithoutUsers); err != nil {
		return err
	}
	r.point.identity = cmp.Or(r.point.identity, m.Settings.Backup.Keys.IdentityFile)
	from, point, err := r.point.open(a, url)
	if err != nil {
		return err
	}

	restored, err := manualrestore.FromArchive(cmd.Context(), m.Env, m.Target, from, point)
	if err != nil {
		return err
	}

	m.PrintRestored(restored)
	if err := restored.NewestUsersErr; err != nil {
		m.Env.Warnf("check the users and roles. Changes in the unreadable end of the archive are lost: %v", err)
	}
	at := restored.From
	fmt.Fprintf(a.Stdout, "That is the state of %s.\n", describePoint(at))
	// A revision or a time is not enough: leases and users change without a revision, and the archive may grow.
	flags := []string{fmt.Sprintf("--history %s --index %d", at.History, at.Index)}
	same := remedy.Args{Flags: strings.Join(append(flags, m.SameStateFlags(restored)...), " ")}
	m.PrintNextSteps(cmd, restored, same.Do(remedy.RestoreOthers, "with {command}"))
	return nil
}

func (r *restoreFlags) parseUsersFrom(withoutUsers bool) (restore.UsersFrom, error) {
	switch from := restore.UsersFrom(r.usersFrom); {
	case from != "" && withoutUsers:
		return "", cli.InputError("--users-from conflicts with --without-users: pass only one of them")
	case from == "", from == restore.UsersFromNewest, from == restore.UsersFromPoint:
		return from, nil
	}
	return "", cli.InputError("--users-from %q must be newest or point", r.usersFrom)
}
