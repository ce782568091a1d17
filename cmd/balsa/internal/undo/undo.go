package undo

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/undo"
)

// command is one run of "balsa undo".
type command struct {
	*undo.Undo
	yes, dryRun bool

	app    *cli.App
	client *client.Client
	flags  *pflag.FlagSet
	args   []string
}

func (u *command) run(ctx context.Context) error {
	if err := u.Plan(ctx); err != nil {
		return err
	}
	err := u.confirmAndApply(ctx)
	if u.isJSON() {
		return errors.Join(err, u.printJSON())
	}
	return err
}

func (u *command) confirmAndApply(ctx context.Context) error {
	if err := u.printPreview(); err != nil || u.dryRun || u.Report.Writes() == 0 {
		return err
	}
	if err := u.confirm(ctx); err != nil {
		return err
	}
	err := u.Apply(ctx)
	if u.Report.UndoRevision == 0 {
		return err
	}
	if err := errors.Join(err, u.printResult()); err != nil {
		return fmt.Errorf("the undo is incomplete: %w\nTo continue, run\n  %s", err,
			u.commandLine(u.Report.Revision, u.given("from", "identity", "history", "allow-foreign", "only-deleted",
				"include-leased")...))
	}
	var errs []error
	if n := u.Report.Conflicts; n > 0 {
		errs = append(errs, fmt.Errorf("did not overwrite %s that changed after the preview: review the conflicts, "+
			"and run the command again to revert them too", cli.Counted(n, "key")))
	}
	if n := u.Report.TooLarge; n > 0 {
		errs = append(errs, fmt.Errorf("%s did not fit in a transaction: raise the servers' --max-request-bytes, and "+
			"run the command again", cli.Counted(n, "key")))
	}
	return errors.Join(errs...)
}

func (u *command) confirm(ctx context.Context) error {
	if u.yes {
		return nil
	}
	if !u.app.StdinIsTerminal() {
		return cli.InputError("nothing was changed: standard input is not a terminal, so confirm with --yes")
	}
	fmt.Fprintf(u.app.Stderr, "Apply %s? [y/N] ", cli.Counted(u.Report.Writes(), "change"))
	line, err := cli.ReadLine(&cli.InterruptibleReader{Ctx: ctx, R: u.app.Stdin})
	if err != nil {
		return err
	}
	if reply := strings.ToLower(strings.TrimSpace(line)); reply != "y" && reply != "yes" {
		return errors.New("not confirmed: nothing was changed")
	}
	return nil
}
