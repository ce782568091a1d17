// Package undo implements "balsa undo": its flags, the preview and the confirmation. Package internal/server/undo has
// the logic.
package undo

import (
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/server/undo"
)

const usage = "undo KEY [RANGE_END] [--prefix] [--revision N | --time T]"

// options are the command's arguments and its own flags.
type options struct {
	undo.Options
	prefix      prefixFlag
	fromKey     bool
	timeText    string
	yes, dryRun bool
}

// Command returns "balsa undo".
func Command(a *cli.App) *cobra.Command {
	c, o := &client.Client{}, &options{}
	cmd := &cobra.Command{
		Use:   usage,
		Short: "Revert keys to an earlier revision or time",
		Long: `Revert a key, a prefix or a range in a running cluster: deleted keys return,
changed keys get their old value, and keys created since are deleted. The old
state comes from the cluster's history, or from a backup.

The command shows the changes and asks first. A key that changes after the
preview is not overwritten: it is listed as a conflict, and the exit code is 1.

Without --revision, --time or --from, it lists the recent deletes in the range.`,
		Example: `  balsa undo --prefix /app/
  balsa undo --prefix /app/ --revision 1041
  balsa undo --prefix /app/ --time "10m ago" --only-deleted
  balsa undo /app/config --from backup.db
  balsa undo --namespace shop`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if args = append(o.prefix.args, args...); len(args) == 0 && o.Namespace != "" {
				args = []string{undo.Registry}
				cmd.Flags().Set("prefix", "true") // it accepts any text
			}
			if err := o.parse(cmd.Flags(), args); err != nil {
				return err
			}
			conn := endpoints{c, client.NewFailover(a, c)}
			defer conn.failover.Close()
			o.Program, o.Host, o.Progress = a.Program, a.Env, progressLine(a)
			u := &command{
				Undo: undo.New(conn, o.Options), yes: o.yes, dryRun: o.dryRun,
				app: a, client: c, flags: cmd.Flags(), args: args,
			}
			defer u.Close()
			if o.Revision == 0 && o.timeText == "" && o.From == "" {
				return u.listDeletes(cmd.Context())
			}
			err := u.run(cmd.Context())
			if err != nil && cmd.Context().Err() != nil && u.Report.UndoRevision == 0 {
				return interrupt.ErrNothingDone
			}
			return err
		},
	}
	o.register(cmd.Flags())
	client.AddFlags(a, cmd, c)
	return cmd
}

func (o *options) register(fs *pflag.FlagSet) {
	fs.VarPF(&o.prefix, "prefix", "", "select all keys with the prefix KEY").NoOptDefVal = "true"
	fs.BoolVar(&o.fromKey, "from-key", false, "select all keys greater than or equal to KEY")
	fs.StringVar(&o.Namespace, "namespace", "",
		"Kubernetes namespace to select; KEY defaults to --prefix "+undo.Registry)
	fs.Int64Var(&o.Revision, "revision", 0, "revision to revert to: the last one before the mistake")
	fs.Int64Var(&o.Revision, "rev", 0, "--revision, as get and watch spell it")
	fs.Lookup("rev").Hidden = true
	fs.StringVar(&o.timeText, "time", "", "time to revert to: "+cli.TimeFormats)
	fs.StringVar(&o.From, "from", "", "archive URL, snapshot file or data directory with the old state")
	fs.StringVar(&o.IdentityFile, "identity", "", "age identity file for an encrypted archive")
	fs.StringVar(&o.History, "history", "", "history to read, if the archive has several")
	fs.BoolVar(&o.AllowForeign, "allow-foreign", false, "accept a backup that is not provably this cluster's")
	fs.BoolVar(&o.OnlyDeleted, "only-deleted", false, "only restore deleted keys, and change no existing key")
	fs.BoolVar(&o.IncludeLeased, "include-leased", false, "also change locks, and keys that have a new lease")
	fs.BoolVarP(&o.yes, "yes", "y", false, "do not ask for confirmation")
	fs.BoolVar(&o.dryRun, "dry-run", false, "list all changes, and write nothing")
}

func (o *options) parse(fs *pflag.FlagSet, args []string) (err error) {
	if len(args) == 0 || len(args) > 2 {
		return cli.InputError("usage: balsa %s", usage)
	}
	if o.Keys.Key, o.Keys.End, err = client.KeyRange(args, o.prefix.set, o.fromKey); err != nil {
		return err
	}
	hasRevision := fs.Changed("revision") || fs.Changed("rev")
	switch {
	case len(o.Keys.Key) == 0:
		return cli.InputError("KEY is empty: add --prefix to select all keys")
	case fs.Changed("namespace") && !namespaceName().MatchString(o.Namespace):
		return cli.InputError("--namespace %q is not the name of a Kubernetes namespace", o.Namespace)
	case len(args) == 2 && args[1] <= args[0]:
		return cli.InputError("the range is empty: RANGE_END must sort after KEY")
	case hasRevision && fs.Changed("time"):
		return cli.InputError("--revision and --time are mutually exclusive")
	case hasRevision && o.Revision < 1:
		return cli.InputError("--revision must be at least 1: omit it to list the recent deletes")
	case o.From == "" && (fs.Changed("from") || o.IdentityFile != "" || o.History != "" || o.AllowForeign):
		return cli.InputError("no backup is given: set --from to an archive URL, a snapshot file or a data directory")
	case o.yes && !hasRevision && !fs.Changed("time") && o.From == "":
		return cli.InputError("--yes needs --revision, --time or --from: omit it to list the recent deletes")
	case !fs.Changed("time"):
		return nil
	}
	now := time.Now()
	if o.Time, err = cli.ParseTime(o.timeText, now); err == nil && (o.Time.After(now) || o.Time.Unix() <= 0) {
		return cli.InputError("--time %s is not between 1970 and now, %s: check the date and the time zone",
			undo.FormatTime(o.Time), undo.FormatTime(now))
	}
	return err
}

// prefixFlag is a boolean, as in get and del. "--prefix P" looks like a flag with a value, so "--prefix=P" works too.
type prefixFlag struct {
	set  bool
	args []string
}

func (f *prefixFlag) Type() string   { return "bool" }
func (f *prefixFlag) String() string { return strconv.FormatBool(f.set) }

func (f *prefixFlag) Set(text string) error {
	if f.set = text != "false"; f.set && text != "true" {
		f.args = append(f.args, text)
	}
	return nil
}

var namespaceName = lazyregexp.New(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
