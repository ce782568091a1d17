package snapshot

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/remedy"
	"github.com/balsa-raft/balsa/internal/server/config/loader"
)

// restoreSettings are the server settings that identify the member and the new cluster.
var restoreSettings = []string{"name", "data-dir", "wal-dir", "initial-cluster", "initial-cluster-token",
	"initial-advertise-peer-urls", "store", "config-file"}

// restoreFlags has the flags of a restore that are not server settings.
type restoreFlags struct {
	skipHashCheck, withoutUsers, drill bool
	etcdWAL, usersFrom                 string
}

// usersFlag returns the flag, after a space, without which other members would get other users.
func (r *restoreFlags) usersFlag() string {
	switch {
	case r.withoutUsers:
		return " --without-users"
	case r.usersFrom != "":
		return " --users-from " + r.usersFrom
	}
	return ""
}

func snapshotRestoreCommand(a *cli.App) *cobra.Command {
	r := &restoreFlags{}
	cmd := &cobra.Command{
		Use:   "restore FILE|DIR",
		Short: "Restore a backup into the data directory of a new cluster",
		Long: `Create the data directory for a member of a new cluster from a backup. FILE is a
snapshot from "balsa snapshot save" or etcdctl; DIR is the data directory of a
stopped Balsa or etcd server. For a copy of a running member, the command
restores the newest consistent state.

For several members, run the command on each host with the same FILE and the
same --initial-cluster, or restore one member and let the others join it. The
command reads the flags, variables and configuration file of "balsa server":
pass the ones that the server will start with.

The revision is bumped and the history is compacted, so that clients of the old
cluster, such as Kubernetes, reload their caches. --bump-revision 0 keeps the
revisions and the history.`,
		Args: cli.ArgCount(1, 1, "snapshot restore FILE|DIR --data-dir DIR [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error { return restoreSnapshot(a, cmd, args[0], r) },
	}
	r.register(cmd)
	fs := cmd.Flags()
	fs.BoolVar(&r.skipHashCheck, "skip-hash-check", false,
		"accept a file without a checksum, such as a copy of etcd's db file")
	fs.StringVar(&r.etcdWAL, "etcd-wal-dir", "", "WAL directory of the etcd in DIR, if it used --wal-dir")
	return cmd
}

func (r *restoreFlags) register(cmd *cobra.Command) {
	fs := cmd.Flags()
	serverflags.AddFlags(cmd)
	fs.VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(restoreSettings, f.Name) })
	fs.Lookup("config-file").Usage = "configuration file of the server"
	serverflags.AddTextFlag(fs, "bump-revision", strconv.Itoa(backup.RaiseDefault), "n",
		"amount to add to the revision; 0 keeps the history")
	serverflags.AddTextFlag(fs, "mark-compacted", "", "bool", "")
	fs.BoolVar(&r.withoutUsers, "without-users", false,
		"drop the users and roles; anyone who can reach the cluster then has full access")
	fs.BoolVar(&r.drill, "drill", false, "create a cluster that never uploads to an archive, whatever its settings")
	fs.Uint64("initial-memory-map-size", 0, "") // etcdutl has it for its own database
	for _, name := range []string{"mark-compacted", "initial-memory-map-size"} {
		fs.Lookup(name).Hidden = true
	}
}

// request parses the flags.
func (r *restoreFlags) request(a *cli.App, cmd *cobra.Command, source string) (RestoreRequest, error) {
	bump, err := bumpOf(cmd.Flags())
	if err != nil {
		return RestoreRequest{}, err
	}
	request := RestoreRequest{
		Source:        source,
		EtcdWAL:       r.etcdWAL,
		SkipHashCheck: r.skipHashCheck,
		ServerFlags:   serverflags.Given(cmd),
		WithoutUsers:  r.withoutUsers,
		Drill:         r.drill,
		Warnings:      a.Stderr,
	}
	if cmd.Flags().Changed("bump-revision") {
		request.Bump = &bump
	}
	return request, nil
}

// bumpOf returns --bump-revision, and checks that --mark-compacted agrees with it.
func bumpOf(fs *pflag.FlagSet) (int64, error) {
	bump, err := ParseBump(fs.Lookup("bump-revision").Value.String())
	if err != nil || !fs.Changed("mark-compacted") {
		return bump, err
	}
	mark, err := loader.ParseBool(fs.Lookup("mark-compacted").Value.String())
	if err != nil {
		return 0, cli.InputError("--mark-compacted %w", err)
	}
	compacts := bump > 0
	if mark != strconv.FormatBool(compacts) {
		return 0, cli.InputError("--mark-compacted=%s conflicts with --bump-revision %d: the history is "+
			"compacted exactly when the revision is bumped; omit --mark-compacted", mark, bump)
	}
	return bump, nil
}

// ParseBump parses the value of --bump-revision.
func ParseBump(value string) (int64, error) {
	text, _ := loader.ParseNumber(value) // ParseInt rejects what is not a number
	bump, err := strconv.ParseInt(text, 10, 64)
	if err != nil || bump < 0 {
		return 0, cli.InputError("--bump-revision %q must be a number, 0 or greater", text)
	}
	return bump, nil
}

func restoreSnapshot(a *cli.App, cmd *cobra.Command, source string, r *restoreFlags) error {
	if strings.Contains(source, "://") {
		return cli.InputError(`snapshot restore takes a file or a directory: for a URL, use "%s backup restore"`,
			a.Program)
	}
	request, err := r.request(a, cmd, source)
	if err != nil {
		return err
	}
	restored, err := Restore(cmd.Context(), a, request)
	if err != nil {
		return err
	}
	same := remedy.Args{Flags: fmt.Sprintf("--bump-revision %d%s", restored.Raised, r.usersFlag())}
	restored.printNextSteps(a, cmd, same.Do(remedy.RestoreOthers, "from the same backup, with {command},"))
	return nil
}
