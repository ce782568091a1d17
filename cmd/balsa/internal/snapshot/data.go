package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

// DataCommand returns "balsa data".
func DataCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "data",
		Short: "Check, salvage or mark the data directory of a stopped member",
		Long:  "Check, salvage or mark the data directory of a stopped member.",
		Args:  cli.UnknownCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(dataCheckCommand(a), dataSalvageCommand(a), dataMarkMovedCommand(a))
	return cmd
}

// progressLogInterval is how often progress is printed if stderr is not a terminal.
const progressLogInterval = 10 * time.Second

// withDataDir calls do with a locked data directory. Temporary files are next to the path beside: see tempDir.
func withDataDir(ctx context.Context, a *cli.App, path, beside string, do func(*offline.Dir) error) error {
	temp := &tempDir{beside: beside}
	if temp.make() != nil { // a container may have no /tmp
		temp.beside = path
	}
	if err := temp.make(); err != nil {
		// Without %w: the advice for that cause is about the data directory.
		return fmt.Errorf("%v: set TMPDIR to a writable directory", err)
	}
	return withTempDir(ctx, temp, func() error {
		d, err := offline.Open(path, temp.dir)
		switch {
		case errors.Is(err, fs.ErrNotExist) && etcddata.IsDir(path):
			return cli.InputError(`%s is etcd's data directory: if its migration cannot complete, run "balsa migrate `+
				`rollback"`, path)
		case errors.Is(err, fs.ErrNotExist):
			return cli.InputError("%s has no data of a member: pass the member's --data-dir", path)
		case errors.Is(err, balsa.ErrLocked):
			return cli.InputError("%s is in use: stop its member first", path)
		case err != nil:
			return err
		}
		defer d.Close()
		line, logged := newByteProgress(a, ""), time.Now()
		defer line.Clear()
		d.Progress = func(step string, done, total int64) {
			line.what = step
			if line.update(done, total); !line.terminal && total > 0 && time.Since(logged) > progressLogInterval {
				fmt.Fprintf(a.Stderr, "%s: %d%%\n", step, 100*done/total)
				logged = time.Now()
			}
		}
		return do(d)
	})
}

// addFormatFlag adds --write-out, and returns a function that reports whether it is json.
func addFormatFlag(cmd *cobra.Command) (isJSON func() bool) {
	format := cmd.Flags().StringP("write-out", "w", "simple", "output format: simple or json")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *format != "simple" && *format != "json" {
			return cli.InputError("--write-out %q must be simple or json", *format)
		}
		return nil
	}
	return func() bool { return *format == "json" }
}

func dataCheckCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check DIR",
		Short: "Verify all files in a data directory",
		Long: `Verify the metadata files, the WAL, the snapshots and the store of a stopped
member, and list each corrupt or missing file. The command changes nothing.

The exit code is 22 if it finds corruption.`,
		Args: cli.ArgCount(1, 1, "data check DIR [flags]"),
	}
	isJSON := addFormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var c offline.Checked
		err := withDataDir(cmd.Context(), a, args[0], "", func(d *offline.Dir) (err error) {
			c, err = d.Check()
			return err
		})
		switch {
		case err != nil:
			return err
		case isJSON():
			err = (&client.Printer{W: a.Stdout}).JSON(c)
		default:
			if c.Application != "" {
				fmt.Fprintf(a.Stdout, "%s is %s.\nThe state machine's own files are not checked.\n", args[0],
					c.Application)
			}
			for _, p := range c.Problems {
				cli.Linef(a.Stdout, "%s: %s", p.Path, p.Error)
			}
			fmt.Fprintf(a.Stdout, "Checked %s, %s: %s.\n", counted(int64(c.Files), "file"),
				humanize.Bytes(uint64(c.Bytes)), counted(int64(len(c.Problems)), "problem"))
		}
		if len(c.Problems) == 0 {
			return err
		}
		if c.Stopped != "" {
			return &cli.ExitError{Code: cli.ExitCorrupt, Err: errors.New(c.Stopped)}
		}
		last := ", or restore a backup"
		if c.Server {
			last = fmt.Sprintf(". If this is the last copy, run\n  %s data salvage %s salvaged.db",
				a.Program, shell.Path(args[0]))
		}
		return &cli.ExitError{Code: cli.ExitCorrupt, Err: fmt.Errorf("%s is corrupt. If the other members have a "+
			`quorum, start this one: it repairs itself, or says how to replace it. Otherwise see "%s recover"%s`,
			args[0], a.Program, last)}
	}
	return cmd
}

// salvageJSON is the result of "balsa data salvage". Keys are in base64, as in etcd's responses.
type salvageJSON struct {
	Source        string           `json:"source"`
	Revision      int64            `json:"revision"`
	Keys          int64            `json:"keys"`
	Auth          bool             `json:"auth_enabled"`
	Complete      bool             `json:"complete"`
	LostKeys      [][]byte         `json:"lost_keys,omitempty"`
	Uncertain     [][]byte         `json:"uncertain_keys,omitempty"`
	Ranges        [][][]byte       `json:"uncertain_ranges,omitempty"`
	LostEntries   [][2]balsa.Index `json:"lost_entries,omitempty"`
	LostEnd       bool             `json:"lost_log_end,omitempty"`
	UncertainUpTo int64            `json:"uncertain_up_to_revision,omitempty"`
	Metadata      bool             `json:"uncertain_metadata,omitempty"`
	OtherLog      bool             `json:"wal_of_other_history,omitempty"`

	losses offline.Losses
}

func dataSalvageCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "salvage DIR FILE",
		Short: "Back up what is readable in a corrupt data directory",
		Long: `Write a backup of all that is readable in the store, the snapshots and the WAL
of a stopped server, and list the keys, ranges and log entries that are not.
"balsa snapshot restore" accepts FILE. The command does not change DIR.

The exit code is 22 if the backup was written, but is incomplete.`,
		Args: cli.ArgCount(2, 2, "data salvage DIR FILE [flags]"),
	}
	isJSON := addFormatFlag(cmd)
	stop := cmd.Flags().Bool("stop-at-gap", false, "apply no log entry after an unreadable one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, file := args[0], args[1]
		if err := checkSalvageTarget(dir, file); err != nil {
			return err
		}
		var out salvageJSON
		err := withDataDir(cmd.Context(), a, dir, file, func(d *offline.Dir) error { return out.run(d, file, *stop) })
		switch {
		case err != nil:
			return err
		case isJSON():
			err = (&client.Printer{W: a.Stdout}).JSON(out)
		default:
			out.print(a, file)
		}
		if out.Complete || err != nil {
			return err
		}
		return &cli.ExitError{Code: cli.ExitCorrupt,
			Err: fmt.Errorf("%s was written, but is incomplete: review the list before you restore it", file)}
	}
	return cmd
}

func checkSalvageTarget(dir, file string) error {
	if _, err := os.Lstat(file); err == nil {
		return cli.InputError("%s already exists, and may be a better backup: choose another name", file)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return cli.InputError("cannot write %s: %w", file, err)
	}
	if _, err := os.Stat(filepath.Dir(file)); err != nil {
		return cli.InputError("cannot write %s: %w", file, err)
	}
	absDir, _ := filepath.Abs(dir)
	if abs, _ := filepath.Abs(file); strings.HasPrefix(abs, absDir+string(filepath.Separator)) {
		return cli.InputError("%s is inside the data directory: write it elsewhere, if possible to another disk", file)
	}
	return nil
}

func (out *salvageJSON) run(d *offline.Dir, file string, stopAtGap bool) error {
	s, err := d.Salvage(stopAtGap)
	if err != nil {
		return err
	}
	defer s.Close()
	l := s.Losses
	*out = salvageJSON{
		Source: s.Source, Auth: s.Store.Auth().Enabled(), Complete: len(l.Summary()) == 0,
		LostKeys: asBytes(l.Keys), Uncertain: asBytes(l.Uncertain), LostEntries: l.Entries, LostEnd: l.OpenEnd,
		UncertainUpTo: l.Revision, Metadata: l.Metadata, OtherLog: l.OtherLog, losses: l,
	}
	for _, r := range l.Ranges {
		out.Ranges = append(out.Ranges, asBytes(r[:]))
	}
	out.Revision, _ = s.Store.Revision()
	if out.Keys, err = s.Keys(); err != nil {
		return err
	}
	return offline.WriteBackup(s.Store, file)
}

func asBytes(keys []string) (all [][]byte) {
	for _, key := range keys {
		all = append(all, []byte(key))
	}
	return all
}

func (out *salvageJSON) print(a *cli.App, file string) {
	for _, key := range out.losses.Keys {
		fmt.Fprintf(a.Stdout, "lost key %q\n", key)
	}
	for _, key := range out.losses.Uncertain {
		fmt.Fprintf(a.Stdout, "uncertain key %q\n", key)
	}
	for _, r := range out.losses.Ranges {
		ends := [2]string{"the first key", "the last key"}
		for i, key := range r {
			if key != "" {
				ends[i] = strconv.Quote(key)
			}
		}
		fmt.Fprintf(a.Stdout, "uncertain range from %s to %s\n", ends[0], ends[1])
	}
	source := out.Source
	if !out.OtherLog {
		source += " and the WAL"
	}
	fmt.Fprintf(a.Stdout, "%s has %s at revision %d, from %s.\n", file, counted(out.Keys, "key"), out.Revision, source)
	summary := out.losses.Summary()
	if out.Complete {
		summary = []string{
			"No key, lease or user of this member is lost.",
			`Other members may have later writes, even at the same revision: "balsa recover" compares them.`,
		}
	}
	fmt.Fprintf(a.Stdout, "%s\nTo start a new cluster from it, if no quorum has the data:\n%s\n",
		strings.Join(summary, "\n"), restoreSteps(a.Program+" snapshot restore "+shell.Path(file)))
}

// restoreSteps returns the procedure around a restore command. Without the server's settings, that command would create
// a member named "default" at localhost, in the working directory.
func restoreSteps(command string) string {
	return shell.Steps(
		"Stop all members. Move their data directories aside, and keep them.",
		shell.Step("Restore the first member, as the server's user. SERVER-FLAGS are its usual flags or "+
			"--config-file, without --join, and with the members of the new cluster in --initial-cluster",
			command+" SERVER-FLAGS"),
		"Follow the steps that it prints.")
}
