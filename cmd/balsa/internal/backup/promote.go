package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
)

func promoteCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "promote URL HISTORY",
		Short: "Make a history the current one",
		Long: `Make a history the one that restores take by default. "backup list" shows the
IDs, and a prefix is enough. Nothing is deleted, and another promotion reverts
this one. A cluster that writes another history keeps running, and reports that
its history is not current.`,
		Args: cli.ArgCount(2, 2, "backup promote URL HISTORY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			opened, err := archives.Open(offlinecli.Env(a), args[0], "")
			if err != nil {
				return err
			}
			id, err := opened.Objects().Promote(cmd.Context(), args[1], time.Now())
			if errors.Is(err, fs.ErrPermission) {
				if !errors.Is(err, archive.ErrExplained) {
					err = fmt.Errorf("%w: run the command with the servers' user or credentials", err)
				}
				return &cli.ExitError{Code: cli.ExitFailure, Err: err}
			}
			if err != nil {
				return archives.Explain(a.Program, err)
			}
			_, err = fmt.Fprintf(a.Stdout, "History %s is now the current one.\n", id)
			return err
		},
	}
}
