package keys

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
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
	fs.Int64Var(&f.rev, "rev", 0, "begin with the changes of this revision, which may be past")
	fs.BoolVar(&f.prefix, "prefix", false, "all keys that begin with KEY")
	fs.BoolVar(&f.prevKV, "prev-kv", false, "write what a key was before, too")
	fs.BoolVar(&f.progress, "progress-notify", false,
		"have the server tell now and then up to which revision all is reported")
}

const watchUsage = "watch KEY [RANGE_END] [-- COMMAND [ARG...]]"

// watchJob is what one watch does.
type watchJob struct {
	request *pb.WatchCreateRequest
	command []string // the command to run after each change; it may be empty
}

// job makes a watch of its arguments. If dash is not -1, the arguments from dash on are a command. If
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
			return nil, cli.InputError("which key, %q or the environment's %q? Leave one away", args[0],
				fromEnvironment[0])
		}
		args = fromEnvironment
	}
	switch {
	case len(args) == 0 || len(args) > 2:
		return nil, cli.InputError("usage: balsa %s", watchUsage)
	case len(args) == 1 && args[0] == "" && !f.prefix:
		return nil, cli.InputError(`no key is empty; all keys are watched with --prefix ""`)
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
		return nil, cli.InputError("%s is %q, and no variable has the key before it", variable, end)
	case end == "":
		return []string{key}, nil
	}
	return []string{key, end}, nil
}

func WatchCommand(a *cli.App) *cobra.Command {
	c, f, interactive := &client.Client{}, &watchFlags{}, false
	cmd := &cobra.Command{
		Use:   watchUsage,
		Short: "Report changes as they happen",
		Long: `Write each change of a key, or of a range of keys, until Ctrl-C: PUT or DELETE,
then the key, then the value. If the server goes, the watch goes on at another
one of --endpoints, with nothing missing and nothing twice.

COMMAND runs after each change, and finds it in ETCD_WATCH_EVENT_TYPE,
ETCD_WATCH_KEY, ETCD_WATCH_VALUE and ETCD_WATCH_REVISION. If it fails, the watch
ends.

  balsa watch jobs/ --prefix
  balsa watch config -- systemctl reload app

Without KEY it is that of ETCDCTL_WATCH_KEY, up to ETCDCTL_WATCH_RANGE_END.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			fromEnvironment, err := watchEnvironment(a)
			if err != nil {
				return err
			}
			if interactive {
				return watchInteractive(cmd.Context(), a, c, args, fromEnvironment)
			}
			job, err := f.job(args, cmd.ArgsLenAtDash(), fromEnvironment)
			if err != nil {
				return err
			}
			return runWatch(cmd.Context(), a, c, job, nil)
		},
	}
	f.register(cmd.Flags())
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false, "read watches from standard input, a line each")
	client.AddFlags(a, cmd, c)
	return cmd
}

// runWatch reports changes until ctx ends. People end it with Ctrl-C.
func runWatch(ctx context.Context, a *cli.App, c *client.Client, job *watchJob, progress <-chan struct{}) error {
	w := &client.Watcher{Conn: client.NewFailover(a, c), Request: job.request, Progress: progress}
	defer w.Conn.Close()
	err := w.Run(ctx, func(r *pb.WatchResponse) error {
		if err := printWatch(client.NewPrinter(a, c), r); err != nil {
			return err
		}
		for _, e := range r.Events {
			if err := runForEvent(ctx, a, job.command, r, e); err != nil {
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
		if c.Format == "json" {
			printWatch(client.NewPrinter(a, c), canceled.Response)
		}
		return &cli.ExitError{Code: cli.ExitCanceled, Err: err}
	}
	return err
}

func runForEvent(ctx context.Context, a *cli.App, command []string, r *pb.WatchResponse, e *mvccpb.Event) error {
	if len(command) == 0 {
		return nil
	}
	code, err := a.RunCommand(ctx, command, []string{
		fmt.Sprintf("ETCD_WATCH_REVISION=%d", r.GetHeader().GetRevision()),
		fmt.Sprintf("ETCD_WATCH_EVENT_TYPE=%q", e.Type),
		fmt.Sprintf("ETCD_WATCH_KEY=%q", e.GetKv().GetKey()),
		fmt.Sprintf("ETCD_WATCH_VALUE=%q", e.GetKv().GetValue()),
	})
	if err == nil && code != 0 {
		err = &cli.CommandExitError{Code: code}
	}
	if err != nil {
		return fmt.Errorf("%q: %v", strings.Join(command, " "), err)
	}
	return nil
}
