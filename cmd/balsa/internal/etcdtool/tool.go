// Package etcdtool makes the binary behave as etcdctl and etcdutl 3.7: their commands, defaults, output, error texts
// and exit codes. docs/reference/etcd-compatibility.md lists the exceptions, and test/conformance/tools_test.go
// compares the rest.
//
// Most commands are balsa's own, behind a check of their arguments. cli.App.Tool selects the output where that differs.
//
// etcd's own packages are not linked. go.mod would then require etcd's client 3.7, and every application that imports
// a package of the server would get that version: see docs/embed/deploy.md.
package etcdtool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// The exit codes that only the tools have.
const (
	exitBadFeature    = 4
	exitBadArgs       = 128
	exitCommandKilled = 255 // a signal has killed the command of lock
)

// Tool is etcdctl or etcdutl. It changes a global setting of cobra, so it needs the process to itself.
type Tool struct {
	Name string
	App  *cli.App
	// Balsa returns a new tree with those of balsa's commands that a command line needs. For an empty line it has all.
	Balsa func(a *cli.App, args []string) *cobra.Command
	// RunAsBalsa runs a command line that the tool has rejected. If balsa rejects it too, it only logs why.
	RunAsBalsa func(context.Context, *cli.App, []string) (code int, isAccepted bool)
}

// Handles reports whether a command line is for the tool. One with a command or flag that only balsa has is not.
func (t Tool) Handles(args []string) bool {
	own, ownArgs, _ := t.Balsa(t.App, args).Find(args) // whichever tree runs reports the errors
	defer matchPrefixes()()
	cmd, cmdArgs, _ := t.command().Find(args)
	if depth(own) != depth(cmd) {
		return depth(own) < depth(cmd) || isRemovedCommand(own)
	}
	if cmd.ParseFlags(cmdArgs) == nil {
		format := own.Flag("write-out")
		hasText := format != nil && strings.Contains(format.Usage, "text")
		return !hasText || text(cmd.Flags(), "write-out") != "text"
	}
	return !lacksFlag(cmd, cmdArgs) || own.ParseFlags(serverflags.Normalize(own, ownArgs)) != nil
}

// isRemovedCommand reports whether cmd is a command group of balsa with the name of a command that etcd's tools have
// dropped. Without a subcommand, the line comes from an old script, which expects the tool's error.
func isRemovedCommand(cmd *cobra.Command) bool {
	return depth(cmd) == 1 && (cmd.Name() == "backup" || cmd.Name() == "migrate")
}

func lacksFlag(cmd *cobra.Command, args []string) bool {
	return errors.As(cmd.ParseFlags(args), new(*pflag.NotExistError))
}

func depth(cmd *cobra.Command) int { return strings.Count(cmd.CommandPath(), " ") }

// matchPrefixes accepts abbreviated commands, such as "compact" for "compaction".
func matchPrefixes() (undo func()) {
	cobra.EnablePrefixMatching = true
	return func() { cobra.EnablePrefixMatching = false }
}

// Run runs one command and returns the exit code.
func (t Tool) Run(ctx context.Context, args []string) int {
	cmd, err := t.execute(ctx, args)
	stop, stopped := errors.AsType[cli.StopSignal](context.Cause(ctx))
	if handlesSignals := cmd.Name() == "lock" || cmd.Name() == "elect"; stopped && !handlesSignals {
		return 128 + int(stop.Signal.(syscall.Signal)) // what a shell reports for the tool, which the signal kills
	}
	if err == nil {
		return cli.ExitOK
	}
	if errors.As(err, new(rejection)) {
		if code, isAccepted := t.RunAsBalsa(ctx, t.App, args); isAccepted {
			return code
		}
	}
	failure, ok := errors.AsType[*cli.ToolError](err)
	if !ok {
		t.printUsageError(cmd, cli.WithArguments(err, args))
		return cli.ExitFailure
	}
	if failure.Detail != nil {
		t.App.ToolLog("warn", "command failed", failure.Detail)
	}
	if failure.Text != "" {
		cli.PrintError(t.App.Stderr, cli.WithArguments(failure, args))
	}
	return failure.Code
}

func (t Tool) execute(ctx context.Context, args []string) (*cobra.Command, error) {
	defer matchPrefixes()()
	root := t.command()
	root.SetArgs(args)
	return root.ExecuteContextC(ctx)
}

// printUsageError reports a command line that cobra has rejected.
func (t Tool) printUsageError(cmd *cobra.Command, err error) {
	help := cmd.UsageString()
	if cmd.CalledAs() == "" {
		help = fmt.Sprintf("Run '%s --help' for usage.", t.Name)
	}
	cli.PrintError(t.App.Stderr, err)
	fmt.Fprintln(t.App.Stderr, help)
	if t.Name == cli.Etcdutl { // it prints the error twice
		cli.PrintError(t.App.Stderr, err)
	}
}

// command returns a new tree of the tool's commands.
func (t Tool) command() *cobra.Command {
	a := new(*t.App)
	a.Tool = t.Name
	root := &cobra.Command{
		Use: t.Name, Short: fmt.Sprintf("Balsa %s, standing in for %s %s", a.Version, t.Name, etcdapi.EtcdVersion),
		SilenceErrors: true, SilenceUsage: true,
	}
	root.SetFlagErrorFunc(rejectInvalidValue)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	root.AddCommand(versionCommand(a), completionCommand(a))
	if t.Name == cli.Etcdutl {
		addEtcdutl(a, root)
	} else {
		addEtcdctl(a, root, t.Balsa(a, nil))
	}
	return root
}

// rejectInvalidValue lets balsa try a --bump-revision that only it can read, such as 1e9. Other invalid values fail as
// in etcd's tools: balsa ignores flags such as --keepalive-time, and would accept any value.
func rejectInvalidValue(_ *cobra.Command, err error) error {
	var invalid *pflag.InvalidValueError
	if errors.As(err, &invalid) && invalid.GetFlag().Name == "bump-revision" {
		return rejection{err}
	}
	return err
}

func apiVersion() string { return etcdapi.EtcdVersion[:strings.LastIndex(etcdapi.EtcdVersion, ".")] }

func versionCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{Use: "version", Short: "Print the version", Run: func(*cobra.Command, []string) {
		fmt.Fprintf(a.Stdout, "%s version: %s\nAPI version: %s\n", a.Tool, etcdapi.EtcdVersion, apiVersion())
	}}
}

func completionCommand(a *cli.App) *cobra.Command {
	var withoutDescriptions bool
	cmd := &cobra.Command{
		Use: "completion bash|zsh|fish|powershell", Short: "Print a completion script",
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			generators := map[string]func(io.Writer) error{
				"bash": root.GenBashCompletion, "zsh": root.GenZshCompletion,
				"fish":       func(w io.Writer) error { return root.GenFishCompletion(w, !withoutDescriptions) },
				"powershell": root.GenPowerShellCompletionWithDesc,
			}
			if withoutDescriptions {
				generators["zsh"] = root.GenZshCompletionNoDesc
				generators["powershell"] = root.GenPowerShellCompletion
			}
			return generators[args[0]](a.Stdout)
		},
	}
	cmd.Flags().BoolVar(&withoutDescriptions, "no-descriptions", false, "leave out the descriptions")
	return cmd
}

// fail returns an error with the tool's exit code and text.
func fail(code int, format string, args ...any) error {
	return &cli.ToolError{Code: code, Text: fmt.Sprintf(format, args...)}
}

func badArgs(format string, args ...any) error { return fail(exitBadArgs, format, args...) }

// rejection is the tool's error for a command line that balsa may accept. balsa gets the line next: see
// docs/reference/etcd-compatibility.md. The tool must not have changed anything, or read a value or a transaction from
// standard input: balsa would take that for empty.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

// reword gives an error of Balsa the tool's exit code and text.
func reword(err error, code int, text string) error {
	return &cli.ToolError{Code: code, Text: text, Detail: err}
}

func isToolError(err error) bool { return errors.As(err, new(*cli.ToolError)) }

// These access flags that the command is known to have, so they cannot fail.

func text(fs *pflag.FlagSet, name string) string { return fs.Lookup(name).Value.String() }
func isOn(fs *pflag.FlagSet, name string) bool   { return text(fs, name) == "true" }
func set(fs *pflag.FlagSet, name, value string)  { _ = fs.Set(name, value) }

func number(fs *pflag.FlagSet, name string) int64 {
	n, _ := fs.GetInt64(name)
	return n
}
