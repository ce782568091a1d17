package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/job"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// watchFlags are the flags of watch, on the command line and in a line of "watch --interactive".
type watchFlags struct {
	rev                      int64
	prefix, prevKV, progress bool
}

func (f *watchFlags) register(fs *pflag.FlagSet) {
	fs.Int64Var(&f.rev, "rev", 0, "revision to start at, which may be in the past")
	fs.BoolVar(&f.prefix, "prefix", false, "select all keys with the prefix KEY")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "also print the previous key-value pair")
	fs.BoolVar(&f.progress, "progress-notify", false,
		"request periodic progress notifications")
}

const watchUsage = "watch KEY [RANGE_END] [-- COMMAND [ARG...]]"

// watchJob is a watch request and its optional command.
type watchJob struct {
	request *pb.WatchCreateRequest
	command []string // the command to run after each change; it may be empty
}

// job builds a watch from its arguments. If dash is not -1, the arguments from dash on are a command. If
// fromEnvironment is not empty, it has the keys.
func (f *watchFlags) job(args []string, dash int, fromEnvironment []string) (*watchJob, error) {
	j := &watchJob{}
	if dash >= 0 {
		args, j.command = args[:dash], args[dash:]
		if len(j.command) == 0 {
			return nil, cli.InputError("no command after --: balsa %s", watchUsage)
		}
		if err := cli.FindCommand(j.command); err != nil {
			return nil, err
		}
	}
	if len(fromEnvironment) > 0 {
		if len(args) > 0 {
			return nil, cli.InputError("both the argument %q and the environment's %q set the key: remove one", args[0],
				fromEnvironment[0])
		}
		args = fromEnvironment
	}
	switch {
	case len(args) == 0 || len(args) > 2:
		return nil, cli.InputError("usage: balsa %s", watchUsage)
	case len(args) == 1 && args[0] == "" && !f.prefix:
		return nil, cli.InputError(`the key is empty; to watch all keys, use --prefix ""`)
	case f.rev < 0:
		return nil, cli.InputError("--rev %d: the first revision is 1", f.rev)
	}
	key, end, err := client.KeyRange(args, f.prefix, false)
	if err != nil {
		return nil, err
	}
	j.request = &pb.WatchCreateRequest{Key: key, RangeEnd: end, StartRevision: f.rev, PrevKv: f.prevKV,
		ProgressNotify: f.progress}
	return j, nil
}

// watchEnvironment returns the key and the end of the range from the environment, if they are set there.
func watchEnvironment(a *cli.App) ([]string, error) {
	_, key := client.LookupEnv(a, "watch-key")
	variable, end := client.LookupEnv(a, "watch-range-end")
	switch {
	case key == "" && end == "":
		return nil, nil
	case key == "":
		return nil, cli.InputError("%s is %q, but the variable for the key is not set", variable, end)
	case end == "":
		return []string{key}, nil
	}
	return []string{key, end}, nil
}

// WatchCommand returns "balsa watch".
func WatchCommand(a *cli.App) *cobra.Command {
	c, f, interactive := &client.Client{}, &watchFlags{}, false
	cmd := &cobra.Command{
		Use:   watchUsage,
		Short: "Stream the changes to a key or a range of keys",
		Long: `Print each change to a key or a range of keys until Ctrl-C: PUT or DELETE, the
key, and the value. If the server fails, the watch resumes at another of
--endpoints, without losing or repeating events.

COMMAND runs after each event, with ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY,
ETCD_WATCH_VALUE and ETCD_WATCH_REVISION in its environment. If it fails, the
watch ends.

  balsa watch jobs/ --prefix
  balsa watch config -- systemctl reload app

Without KEY, the range comes from ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			fromEnvironment, err := watchEnvironment(a)
			if err != nil {
				return err
			}
			if interactive {
				return a.UntilSignal(cmd.Context(), func(ctx context.Context) error {
					return watchInteractive(ctx, a, c, args, fromEnvironment)
				})
			}
			j, err := f.job(args, cmd.ArgsLenAtDash(), fromEnvironment)
			if err != nil {
				return err
			}
			return a.UntilSignal(cmd.Context(), func(ctx context.Context) error { return runWatch(ctx, a, c, j, nil) })
		},
	}
	f.register(cmd.Flags())
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false,
		"read watch commands from standard input, one per line")
	client.AddFlags(a, cmd, c)
	return cmd
}

// runWatch prints events until ctx is done.
func runWatch(ctx context.Context, a *cli.App, c *client.Client, j *watchJob, progress <-chan struct{}) error {
	w := &client.Watcher{Conn: client.NewFailover(a, c), Request: j.request, Progress: progress}
	defer w.Conn.Close()
	err := w.Run(ctx, func(r *pb.WatchResponse) error {
		if err := printWatch(client.NewPrinter(a, c), r); err != nil {
			return err
		}
		for _, e := range r.Events {
			if err := runForEvent(ctx, a, j.command, r, e); err != nil {
				return err
			}
		}
		return nil
	})
	var canceled *client.CanceledError
	switch {
	case ctx.Err() != nil:
		return nil
	case errors.As(err, &canceled):
		if c.Format == "json" || a.Tool != "" {
			printWatch(client.NewPrinter(a, c), canceled.Response)
		}
		return &cli.ExitError{Code: cli.ExitCanceled, Err: err}
	}
	return err
}

func runForEvent(ctx context.Context, a *cli.App, command []string, r *pb.WatchResponse, e *mvccpb.Event) error {
	if len(command) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	ended, err := runJob(ctx, a, command, []string{
		fmt.Sprintf("ETCD_WATCH_REVISION=%d", r.GetHeader().GetRevision()),
		fmt.Sprintf("ETCD_WATCH_EVENT_TYPE=%q", e.Type),
		fmt.Sprintf("ETCD_WATCH_KEY=%q", e.GetKv().GetKey()),
		fmt.Sprintf("ETCD_WATCH_VALUE=%q", e.GetKv().GetValue()),
	})
	exit := &cli.CommandExitError{Code: ended.Code, Signal: ended.Signal}
	if failed := err != nil || ended.Code != 0; failed && a.Tool != "" {
		cli.Linef(a.Stderr, "command %q error (%v)", command, cmp.Or(err, errors.New(exit.ToolText())))
		return &cli.ToolError{Code: cli.ExitFailure}
	}
	if err == nil && ended.Code != 0 {
		err = exit
	}
	if err != nil {
		return fmt.Errorf("%q: %v", strings.Join(command, " "), err)
	}
	return nil
}

func runJob(ctx context.Context, a *cli.App, command, environ []string) (job.Result, error) {
	runner, err := job.NewRunner(a.Stdout, a.Stderr)
	if err != nil {
		return job.Result{}, err
	}
	defer runner.Close()
	return a.RunCommand(ctx, runner, command, environ, job.Lock{})
}
