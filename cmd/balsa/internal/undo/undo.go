package undo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/spf13/pflag"
)

// undo is one run of the command.
type undo struct {
	*options
	app     *cli.App
	client  *client.Client
	cluster *cluster
	flags   *pflag.FlagSet
	args    []string

	archivedAt time.Time // time of the target in an archive; it can be long before --time

	old       spool[kv.KeyValue] // the range at the target revision, in key order
	plan      spool[change]
	unapplied spool[change] // planned, but not written
	report    report
}

func (u *undo) run(ctx context.Context) error {
	defer u.old.reset()
	defer u.plan.reset()
	defer u.unapplied.reset()
	if err := u.readSource(ctx); err != nil {
		return err
	}
	if err := u.makePlan(ctx); err != nil {
		return err
	}
	err := u.confirmAndApply(ctx)
	if u.isJSON() {
		return errors.Join(err, u.printJSON())
	}
	return err
}

func (u *undo) confirmAndApply(ctx context.Context) error {
	if err := u.printPreview(); err != nil || u.dryRun || u.report.writes() == 0 {
		return err
	}
	if err := u.confirm(ctx); err != nil {
		return err
	}
	// Going back to the preview's revision would also revert what clients wrote while the prompt was open.
	before, err := u.cluster.header(ctx, u.keys)
	if err != nil {
		return err
	}
	u.report.UndoRevision = before.GetRevision()
	if err := errors.Join(u.apply(ctx), u.printResult()); err != nil {
		return fmt.Errorf("the undo is incomplete: %w\nTo continue, run\n  %s", err,
			u.commandLine(u.report.Revision, u.given("from", "identity", "history", "allow-foreign", "only-deleted",
				"include-leased")...))
	}
	var errs []error
	if n := u.report.Conflicts; n > 0 {
		errs = append(errs, fmt.Errorf("did not overwrite %s that changed after the preview: review the conflicts, "+
			"and run the command again to revert them too", counted(n, "key")))
	}
	if n := u.report.TooLarge; n > 0 {
		errs = append(errs, fmt.Errorf("%s did not fit in a transaction: raise the servers' --max-request-bytes, and "+
			"run the command again", counted(n, "key")))
	}
	return errors.Join(errs...)
}

func (u *undo) confirm(ctx context.Context) error {
	if u.yes {
		return nil
	}
	if !u.app.StdinIsTerminal() {
		return cli.InputError("nothing was changed: standard input is not a terminal, so confirm with --yes")
	}
	fmt.Fprintf(u.app.Stderr, "Apply %s? [y/N] ", counted(u.report.writes(), "change"))
	line, err := cli.ReadLine(&cli.InterruptibleReader{Ctx: ctx, R: u.app.Stdin})
	if err != nil {
		return err
	}
	if reply := strings.ToLower(strings.TrimSpace(line)); reply != "y" && reply != "yes" {
		return errors.New("not confirmed: nothing was changed")
	}
	return nil
}
