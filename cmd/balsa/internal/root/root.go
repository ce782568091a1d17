// Package root assembles the commands into the program.
package root

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/bench"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cluster"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/dev"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/keys"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/pki"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/recorder"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serve"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/simulate"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/snapshot"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/users"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"
)

// Run runs one command and returns the exit code.
func Run(ctx context.Context, a *cli.App, args []string) int {
	root := Command(a)
	if len(args) > 0 && args[0] == "server" {
		args = cli.NormalizeDashes(args)
	}
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return cli.ExitOK
	}
	var ended *cli.CommandExitError
	if errors.As(err, &ended) {
		return ended.Code
	}
	fmt.Fprintf(a.Stderr, "Error: %v\n", cli.WithHint(err))
	var withCode *cli.ExitError
	if errors.As(err, &withCode) {
		return withCode.Code
	}
	return cli.ExitFailure
}

func Command(a *cli.App) *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:   "balsa",
		Short: "A replicated key-value store that speaks the etcd v3 API",
		Long: `Balsa is a replicated key-value store that speaks the etcd v3 API.

  balsa dev            a cluster of three on this machine, to try it
  balsa server         one member of a cluster, with etcd's own flags
  balsa config check   what a server's settings come out as
  balsa put, get, del  write, read and delete keys; txn and compact, too
  balsa watch          report changes as they happen
  balsa lease          let keys end with the program that wrote them
  balsa lock, elect    let one at a time do something, or lead
  balsa status         how the cluster is, what is wrong first
  balsa top            who uses it: keys, size and requests by prefix
  balsa members        who is in it; add, remove, replace and others change that
  balsa user, role     who may read and write which keys; auth turns that on
  balsa snapshot       save all data, and begin a new cluster with them
  balsa certs          certificates for TLS: make them, see when they end
  balsa record         keep what a member decides; replay tells it step by step
  balsa bench          how fast it is
  balsa sim            clusters under faults, simulated, to see that all holds`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version {
				serve.PrintVersion(a)
				return nil
			}
			return cmd.Help()
		},
	}
	root.SetIn(a.Stdin)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	root.Flags().BoolVar(&version, "version", false, "print the version and exit")
	root.SetFlagErrorFunc(cli.FlagError)
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ",
		fmt.Sprintf(".FlagUsagesWrapped %d ", cli.TerminalColumns)))
	client.AddParentFlags(a, root)
	root.AddCommand(dev.Command(a), serve.Command(a), settings.Command(a), serve.VersionCommand(a),
		keys.PutCommand(a), keys.GetCommand(a), keys.DelCommand(a), keys.TxnCommand(a), keys.CompactCommand(a),
		keys.WatchCommand(a), keys.LeaseCommand(a), keys.LockCommand(a), keys.ElectCommand(a),
		cluster.StatusCommand(a), cluster.TopCommand(a), cluster.EndpointCommand(a), cluster.AlarmCommand(a),
		cluster.DefragCommand(a), cluster.DowngradeCommand(a),
		users.UserCommand(a), users.RoleCommand(a), users.AuthCommand(a),
		cluster.MembersCommand(a), cluster.MoveLeaderCommand(a), snapshot.FolderCommand(a), snapshot.Command(a),
		pki.Command(a),
		bench.Command(a), simulate.Command(a), recorder.RecordCommand(a), recorder.ReplayCommand(a))
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		cmd.Long = cli.WrapHelp(cmd.Long)
		help(cmd, args)
	})
	return root
}

// Main runs the program with the arguments of the process, and returns the exit code.
func Main(version string) int {
	// gRPC must not write to the log by itself. A command says itself what is wrong with a connection, and goes on
	// silently at another server. A server tells its client what is wrong with a call: in its log, each client
	// could fill the disk.
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	ctx, stop := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { stop(cli.StopSignal{Signal: <-signals}) }()
	return Run(ctx, cli.New(version), os.Args[1:])
}
