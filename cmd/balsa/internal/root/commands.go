package root

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/backup"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/bench"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cluster"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/data"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/devcluster"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/keys"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/migrate"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/pki"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/recorder"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/recover"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serve"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/simulate"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/snapshot"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/undo"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/users"
)

// The groups of commands in the help.
const (
	groupRun     = "Run servers"
	groupKeys    = "Read and write keys"
	groupOperate = "Operate a cluster"
	groupRecover = "Recover from failures"
	groupSecure  = "Secure a cluster"
	groupDebug   = "Test and debug"
)

var groups = []string{groupRun, groupKeys, groupOperate, groupRecover, groupSecure, groupDebug}

// topCommand is a command directly below the root.
type topCommand struct {
	names []string // its name, and then its aliases
	group string
	build func(*cli.App) *cobra.Command
}

var topCommands = []topCommand{
	{[]string{"dev"}, groupRun, devcluster.Command},
	{[]string{"server"}, groupRun, serve.Command},
	{[]string{"config"}, groupRun, serverflags.Command},
	{[]string{"migrate"}, groupRun, migrate.Command},
	{[]string{"put"}, groupKeys, keys.PutCommand},
	{[]string{"get"}, groupKeys, keys.GetCommand},
	{[]string{"del", "delete"}, groupKeys, keys.DelCommand},
	{[]string{"txn"}, groupKeys, keys.TxnCommand},
	{[]string{"watch"}, groupKeys, keys.WatchCommand},
	{[]string{"lease"}, groupKeys, keys.LeaseCommand},
	{[]string{"lock"}, groupKeys, keys.LockCommand},
	{[]string{"elect"}, groupKeys, keys.ElectCommand},
	{[]string{"status"}, groupOperate, cluster.StatusCommand},
	{[]string{"doctor"}, groupOperate, cluster.DoctorCommand},
	{[]string{"top"}, groupOperate, cluster.TopCommand},
	{[]string{"members", "member"}, groupOperate, cluster.MembersCommand},
	{[]string{"move-leader"}, groupOperate, cluster.MoveLeaderCommand},
	{[]string{"endpoint"}, groupOperate, cluster.EndpointCommand},
	{[]string{"alarm"}, groupOperate, cluster.AlarmCommand},
	{[]string{"compact", "compaction"}, groupOperate, keys.CompactCommand},
	{[]string{"defrag"}, groupOperate, cluster.DefragCommand},
	{[]string{"folder"}, groupOperate, data.FolderCommand},
	{[]string{"undo"}, groupRecover, undo.Command},
	{[]string{"backup"}, groupRecover, backup.Command},
	{[]string{"snapshot"}, groupRecover, snapshot.Command},
	{[]string{"recover"}, groupRecover, recover.Command},
	{[]string{"data"}, groupRecover, data.Command},
	{[]string{"certs"}, groupSecure, pki.Command},
	{[]string{"auth"}, groupSecure, users.AuthCommand},
	{[]string{"user"}, groupSecure, users.UserCommand},
	{[]string{"role"}, groupSecure, users.RoleCommand},
	{[]string{"bench"}, groupDebug, bench.Command},
	{[]string{"sim"}, groupDebug, simulate.Command},
	{[]string{"record"}, groupDebug, recorder.RecordCommand},
	{[]string{"replay"}, groupDebug, recorder.ReplayCommand},
	{[]string{"version"}, "", serve.VersionCommand},
}

// Command returns the root of the whole command tree.
func Command(a *cli.App) *cobra.Command { return newTree(a, topCommands) }

// treeFor returns a tree that can run a command line. The whole tree has thousands of flags, which take longer to build
// than a request takes. So the tree has only the command that args names. If args names none, it has all, for the help,
// completions and suggestions.
func treeFor(a *cli.App, args []string) *cobra.Command {
	outline := newRoot(a)
	for _, c := range topCommands {
		outline.AddCommand(&cobra.Command{Use: c.names[0], Aliases: c.names[1:]})
	}
	named, _, _ := outline.Find(args) // cobra reports an error when it runs the command
	i := slices.IndexFunc(topCommands, func(c topCommand) bool { return c.names[0] == named.Name() })
	if i < 0 {
		return Command(a)
	}
	return newTree(a, topCommands[i:i+1])
}

func newTree(a *cli.App, commands []topCommand) *cobra.Command {
	root := newRoot(a)
	for _, c := range commands {
		cmd := c.build(a)
		cmd.GroupID = c.group
		root.AddCommand(cmd)
	}
	return root
}
