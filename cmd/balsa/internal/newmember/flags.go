package newmember

import (
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
)

// restoreSettings are the server settings that identify the member and the new cluster.
var restoreSettings = []string{"name", "data-dir", "wal-dir", "initial-cluster", "initial-cluster-token",
	"initial-advertise-peer-urls", "store", "placeholder-db", "config-file"}

// Flags has the flags of a restore that are not server settings.
type Flags struct {
	withoutUsers, drill   bool
	exactCopy, keepLeases bool
}

// Help is for the help of both restore commands.
const Help = `The new cluster starts above every revision that clients may have seen, and
compacts the earlier ones, so that clients such as Kubernetes reload their
caches. Old leases end, so that no two clients hold one lock. --exact-copy keeps
the revisions and the leases: use it only if no client of the old cluster will
use the new one.`

// Register adds the flags, and those of "balsa server".
func (r *Flags) Register(cmd *cobra.Command) {
	fs := cmd.Flags()
	serverflags.AddFlags(cmd)
	fs.VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(restoreSettings, f.Name) })
	fs.Lookup("config-file").Usage = "configuration file of the server"
	serverflags.AddTextFlag(fs, "bump-revision", "", "n", "least amount to add to the revision; 0 means --exact-copy")
	fs.BoolVar(&r.exactCopy, "exact-copy", false, "keep the revisions, their history and the leases")
	fs.BoolVar(&r.keepLeases, "keep-leases", false, offlinecli.KeepLeasesUsage)
	serverflags.AddTextFlag(fs, "mark-compacted", "", "bool", "")
	fs.BoolVar(&r.withoutUsers, "without-users", false,
		"drop the users and roles; anyone who can reach the cluster then has full access")
	fs.BoolVar(&r.drill, "drill", false, "create a cluster that never uploads to an archive, whatever its settings")
	fs.Uint64("initial-memory-map-size", 0, "") // etcdutl has it for its own database
	for _, name := range []string{"mark-compacted", "initial-memory-map-size"} {
		fs.Lookup(name).Hidden = true
	}
}

// Load parses the flags, and calls Load with them.
func (r *Flags) Load(a *cli.App, cmd *cobra.Command) (*Member, error) {
	continuation, err := r.continuation(cmd.Flags())
	if err != nil {
		return nil, err
	}
	options := restore.Options{Continuation: continuation, WithoutUsers: r.withoutUsers, Drill: r.drill}
	return Load(a, a.Stderr, serverflags.Given(cmd), options)
}

// continuation parses the flags for the revisions and the leases, and checks that they agree.
func (r *Flags) continuation(fs *pflag.FlagSet) (c restore.Continuation, err error) {
	c.KeepLeases, c.IsExactCopy = r.keepLeases, r.exactCopy
	if fs.Changed("bump-revision") {
		if c.Raise, err = ParseBump(fs.Lookup("bump-revision").Value.String()); err != nil {
			return c, err
		}
		if r.exactCopy && c.Raise > 0 {
			return c, cli.InputError("--exact-copy conflicts with --bump-revision %d: pass only one of them", c.Raise)
		}
		c.IsExactCopy = c.Raise == 0
	}
	if !fs.Changed("mark-compacted") {
		return c, nil
	}
	mark, err := loader.ParseBool(fs.Lookup("mark-compacted").Value.String())
	if err != nil {
		return c, cli.InputError("--mark-compacted %w", err)
	}
	if mark != strconv.FormatBool(!c.IsExactCopy) {
		return c, cli.InputError("--mark-compacted=%s conflicts with the other flags: the history is compacted "+
			"exactly when the revision is bumped; omit --mark-compacted", mark)
	}
	return c, nil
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
