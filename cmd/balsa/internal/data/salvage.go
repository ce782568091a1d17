package data

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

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

func salvageCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "salvage DIR FILE",
		Short: "Back up what is readable in a corrupt data directory",
		Long: `Write a backup of all that is readable in the store, the snapshots and the WAL
of a stopped server, and list the keys, ranges and log entries that are not.
"balsa snapshot restore" accepts FILE. The command does not change DIR.

The exit code is 22 if the backup was written, but is incomplete.`,
		Args: cli.ArgCount(2, 2, "data salvage DIR FILE [flags]"),
	}
	isJSON := cli.AddFormatFlag(cmd)
	stop := cmd.Flags().Bool("stop-at-gap", false, "apply no log entry after an unreadable one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, file := args[0], args[1]
		if err := offline.CheckSalvageTarget(dir, file); err != nil {
			return err
		}
		var out salvageJSON
		err := offline.WithDir(cmd.Context(), offlinecli.Env(a), dir, file, func(d *offline.Dir) error {
			return out.run(d, file, *stop)
		})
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
	fmt.Fprintf(a.Stdout, "%s has %s at revision %d, from %s.\n", file, cli.Counted(out.Keys, "key"),
		out.Revision, source)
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
