package data

import (
	"errors"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

func checkCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check DIR",
		Short: "Verify all files in a data directory",
		Long: `Verify the metadata files, the WAL, the snapshots and the store of a stopped
member, and list each corrupt or missing file. The command changes nothing.

The exit code is 22 if it finds corruption.`,
		Args: cli.ArgCount(1, 1, "data check DIR [flags]"),
	}
	isJSON := cli.AddFormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var c offline.Checked
		err := offline.WithDir(cmd.Context(), offlinecli.Env(a), args[0], "", func(d *offline.Dir) (err error) {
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
			fmt.Fprintf(a.Stdout, "Checked %s, %s: %s.\n", cli.Counted(int64(c.Files), "file"),
				humanize.Bytes(uint64(c.Bytes)), cli.Counted(int64(len(c.Problems)), "problem"))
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
