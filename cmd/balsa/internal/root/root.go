// Package root assembles the commands into the program.
package root

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/etcdtool"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/logging"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serve"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"
)

// cobra's template functions are global, so Command cannot add this one: tests call Command concurrently.
func init() { cobra.AddTemplateFunc("flagHelp", cli.FlagHelp) }

// Run runs one command and returns the exit code.
func Run(ctx context.Context, a *cli.App, args []string) int {
	return report(a, execute(ctx, a, args))
}

// runIfValid is Run, except that it leaves invalid input for the caller to report.
func runIfValid(ctx context.Context, a *cli.App, args []string) (code int, isValid bool) {
	err := execute(ctx, a, args)
	if code, _ := cli.ExitCode(err); code == cli.ExitInput {
		a.ToolLog("warn", "the command line is not one of Balsa's own either", err)
		return code, false
	}
	return report(a, err), true
}

func execute(ctx context.Context, a *cli.App, args []string) error {
	root, line := commandLine(a, args)
	root.SetArgs(line)
	return cli.WithArguments(root.ExecuteContext(ctx), args)
}

// report prints a command's error, and returns the exit code.
func report(a *cli.App, err error) int {
	if err == nil {
		return cli.ExitOK
	}
	var ended *cli.CommandExitError
	if errors.As(err, &ended) {
		return ended.Code
	}
	a.Advise(remedy.Of(err))
	if a.AsEtcd { // includes an invalid setting, which is found before the server has a logger
		err = logging.Exit(serverlog.New(a.Stderr, slog.LevelInfo, "json"), err, false)
	}
	logging.PrintError(a.Stderr, err)
	code, _ := cli.ExitCode(err)
	return code
}

// newRoot returns the root command, without subcommands.
func newRoot(a *cli.App) *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:   "balsa",
		Short: "A replicated key-value store with the etcd v3 API",
		Long: `Balsa is a replicated key-value store with the etcd v3 API.
To try it, run "balsa dev". If something is wrong, run "balsa doctor".
The manual: ` + manual.URL("docs/README.md"),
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
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", " | flagHelp "))
	client.AddParentFlags(a, root)
	for _, title := range groups {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	}
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		cmd.Long = cli.WrapHelp(cmd.Long)
		help(cmd, args)
	})
	return root
}

// Main runs the program with the arguments of the process, and returns the exit code.
func Main(version string) int {
	serve.PostponeFirstGC()
	// Silence gRPC's own log. Commands report connection errors themselves, or fail over silently. A server returns
	// request errors to the client: if it logged them, any client could fill the disk.
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	budget.OwnsProcess.Store(true) // also for balsa dev, whose members would otherwise each use all memory
	ctx, stop := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { stop(cli.StopSignal{Signal: <-signals}) }()
	a := cli.New(version)
	a.AsEtcd = isEtcd(os.Args[0])
	if tool := standsInFor(os.Args[0]); tool == cli.Etcdctl || tool == cli.Etcdutl {
		a.AsEtcdctl = tool == cli.Etcdctl
		a.Program = "balsa" // a printed command may mean something else to the tool
		if t := newTool(tool, a); t.Handles(os.Args[1:]) {
			return t.Run(ctx, os.Args[1:])
		}
	}
	return Run(ctx, a, arguments(os.Args))
}

func newTool(name string, a *cli.App) etcdtool.Tool {
	return etcdtool.Tool{Name: name, App: a, Balsa: treeFor, RunAsBalsa: runIfValid}
}
