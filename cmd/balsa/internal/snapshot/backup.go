package snapshot

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

// BackupCommand returns "balsa backup".
func BackupCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Restore to a point in time; take, list and verify backups",
		Long: `Work with the archive that a cluster with --backup-url writes. URL is that
setting: file:///path, a path, or s3://bucket/prefix. S3 credentials come from
the AWS_ variables and files. Only "now" and "promote" modify the archive.

To save a single file, use "balsa snapshot save".`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(backupListCommand(a), backupVerifyCommand(a), backupRestoreCommand(a), backupNowCommand(a),
		backupPromoteCommand(a))
	return cmd
}

// archiveFlags select a point in an archive.
type archiveFlags struct {
	fs                *pflag.FlagSet
	history, identity string
}

func addArchiveFlags(fs *pflag.FlagSet) *archiveFlags {
	f := &archiveFlags{fs: fs}
	serverflags.AddTextFlag(fs, "revision", "", "n", "restore the state at this revision")
	serverflags.AddTextFlag(fs, "time", "", "time", `restore the state at this time, in RFC 3339 or as "10m ago"`)
	serverflags.AddTextFlag(fs, "index", "", "n", "restore the state after this log entry")
	fs.StringVar(&f.history, "history", "", "`ID` of the history (default: the current one)")
	fs.StringVar(&f.identity, "identity", "", "age identity `file` for an encrypted archive")
	return f
}

// points returns the flags that were used to name a point.
func (f *archiveFlags) points() (names []string) {
	for _, name := range []string{"revision", "time", "index"} {
		if f.fs.Changed(name) {
			names = append(names, name)
		}
	}
	return names
}

// target rejects an empty or zero value, which would silently select the newest point.
func (f *archiveFlags) target() (t node.ArchiveTarget, err error) {
	t.History = f.history
	names := f.points()
	if len(names) == 0 {
		return t, nil
	}
	if len(names) > 1 {
		return t, cli.InputError("--%s conflicts with --%s: pass only one", names[0], names[1])
	}
	text := f.fs.Lookup(names[0]).Value.String()
	if names[0] == "time" {
		if t.Time, err = cli.ParseTime(text, time.Now()); err != nil {
			return t, err
		}
		if t.Time.IsZero() {
			return t, cli.InputError("--time %q is before every backup: choose a later time", text)
		}
		return t, nil
	}
	number, _ := loader.ParseNumber(text)
	switch n, err := strconv.ParseInt(number, 10, 64); {
	case err != nil || n < 1:
		return t, cli.InputError("--%s %q must be a number, 1 or greater", names[0], text)
	case names[0] == "index":
		t.Index = balsa.Index(n)
	default:
		t.Revision = n
	}
	return t, nil
}

func (f *archiveFlags) open(a *cli.App, url string) (*node.Archive, node.ArchiveTarget, error) {
	t, err := f.target()
	if err != nil {
		return nil, t, err
	}
	archive, err := openArchive(a, url, f.identity)
	return archive, t, err
}

// openArchive reports failed requests, because a command keeps retrying them for minutes.
func openArchive(a *cli.App, url, identity string) (*node.Archive, error) {
	if info, err := os.Stat(url); err == nil && !info.IsDir() {
		return nil, cli.InputError(`%s is a file, not an archive: pass the --backup-url of the servers, or check a `+
			`snapshot with "snapshot status"`, url)
	}
	var mu sync.Mutex
	var warnedAt time.Time
	warn := func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(warnedAt) >= logInterval {
			warnedAt = time.Now()
			cli.Warnf(a.Stderr, "%v; retrying", err)
		}
	}
	options := archiveurl.Options{IdentityFile: identity, Failed: warn, Dial: a.Env.SimulatedDial()}
	archive, err := archiveurl.Open(url, options)
	if err != nil {
		return nil, cli.InputError("%w", err)
	}
	return archive, nil
}

// ExplainArchive adds command-line advice to a library error.
func ExplainArchive(a *cli.App, err error) error {
	switch {
	case errors.Is(err, balsa.ErrArchiveEncrypted):
		return cli.InputError("%w: set --identity to a file with the private key of one of --backup-recipients", err)
	case errors.Is(err, balsa.ErrAmbiguousHistory):
		name := remedy.Do(remedy.NameHistory, "pass its ID as --history")
		return cli.InputError(`%w; %w, or make it current with "%s backup promote"`, err, name.Err(), a.Program)
	case errors.Is(err, balsa.ErrNotArchived):
		return fmt.Errorf(`%w; "%s backup list" shows the restorable ranges`, err, a.Program)
	case errors.Is(err, balsa.ErrArchiveEmpty):
		return fmt.Errorf("%w: pass the --backup-url of the servers", err)
	}
	return err
}

// replayProgress shows the phases of balsa.ReplayArchive.
func replayProgress(p *byteProgress) func(balsa.Progress) {
	return func(at balsa.Progress) { p.show(at.String) }
}

// formatTime has the archive's precision: --time would reject a rounded end of a range.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000000Z") }

func describePoint(r node.ReplayResult) string {
	return fmt.Sprintf("revision %d at %s (history %s, index %d)", r.Revision, formatTime(r.Time), r.History, r.Index)
}
