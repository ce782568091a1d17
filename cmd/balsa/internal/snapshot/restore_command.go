package snapshot

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/offline/restore/detach"
)

// restoreSettings are the server settings that identify the member and the new cluster.
var restoreSettings = []string{"name", "data-dir", "wal-dir", "initial-cluster", "initial-cluster-token",
	"initial-advertise-peer-urls", "store", "placeholder-db", "config-file"}

// restoreFlags has the flags of a restore that are not server settings.
type restoreFlags struct {
	skipHashCheck, withoutUsers, drill bool
	exactCopy, keepLeases              bool
	etcdWAL, usersFrom                 string
}

// sameState returns the flags with which other members get the state of this one.
func (r *restoreFlags) sameState(restored Restored) (flags []string) {
	switch {
	case restored.member.options.IsExactCopy:
		flags = append(flags, "--exact-copy")
	case restored.Raised > 0:
		flags = append(flags, fmt.Sprintf("--bump-revision %d", restored.Raised))
	}
	if r.keepLeases {
		flags = append(flags, "--keep-leases")
	}
	switch {
	case r.withoutUsers:
		flags = append(flags, "--without-users")
	case r.usersFrom != "":
		flags = append(flags, "--users-from "+r.usersFrom)
	}
	return flags
}

// newHistoryHelp is for the help of both restore commands.
const newHistoryHelp = `The new cluster starts above every revision that clients may have seen, and
compacts the earlier ones, so that clients such as Kubernetes reload their
caches. Old leases end, so that no two clients hold one lock. --exact-copy keeps
the revisions and the leases: use it only if no client of the old cluster will
use the new one.`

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

` + newHistoryHelp,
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
	serverflags.AddTextFlag(fs, "bump-revision", "", "n", "least amount to add to the revision; 0 means --exact-copy")
	fs.BoolVar(&r.exactCopy, "exact-copy", false, "keep the revisions, their history and the leases")
	fs.BoolVar(&r.keepLeases, "keep-leases", false, keepLeasesUsage)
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
	history, err := r.history(cmd.Flags())
	if err != nil {
		return RestoreRequest{}, err
	}
	return RestoreRequest{
		History:       history,
		Source:        source,
		EtcdWAL:       r.etcdWAL,
		SkipHashCheck: r.skipHashCheck,
		ServerFlags:   serverflags.Given(cmd),
		WithoutUsers:  r.withoutUsers,
		Drill:         r.drill,
		Warnings:      a.Stderr,
	}, nil
}

const keepLeasesUsage = "let clients renew the old leases; two of them may then hold one lock"

// history parses the flags for the revisions and the leases, and checks that they agree.
func (r *restoreFlags) history(fs *pflag.FlagSet) (h detach.History, err error) {
	h.KeepLeases, h.IsExactCopy = r.keepLeases, r.exactCopy
	if fs.Changed("bump-revision") {
		if h.Raise, err = ParseBump(fs.Lookup("bump-revision").Value.String()); err != nil {
			return h, err
		}
		if r.exactCopy && h.Raise > 0 {
			return h, cli.InputError("--exact-copy conflicts with --bump-revision %d: pass only one of them", h.Raise)
		}
		h.IsExactCopy = h.Raise == 0
	}
	if !fs.Changed("mark-compacted") {
		return h, nil
	}
	mark, err := loader.ParseBool(fs.Lookup("mark-compacted").Value.String())
	if err != nil {
		return h, cli.InputError("--mark-compacted %w", err)
	}
	if mark != strconv.FormatBool(!h.IsExactCopy) {
		return h, cli.InputError("--mark-compacted=%s conflicts with the other flags: the history is compacted "+
			"exactly when the revision is bumped; omit --mark-compacted", mark)
	}
	return h, nil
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
	same, how := remedy.Args{Flags: strings.Join(r.sameState(restored), " ")}, "from the same backup"
	if same.Flags != "" {
		how += ", with {command},"
	}
	restored.printNextSteps(a, cmd, same.Do(remedy.RestoreOthers, how))
	return nil
}
