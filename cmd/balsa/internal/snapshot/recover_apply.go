package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

// applier has the plan and the flags of "balsa recover apply".
type applier struct {
	*cli.App
	plan          *recovery.Plan
	skipPeerCheck bool
	url, identity string
}

func recoverApplyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "apply PLAN DIR",
		Short: "Carry out a recovery plan on a survivor",
		Long: `Turn the chosen survivor's data directory into a new cluster, or fence that of
any other survivor. If the plan was made with --keep-site, the others become
members of the new cluster instead. If the plan takes the archive's newer writes,
the chosen survivor downloads them, with the credentials in the AWS_ variables
and files.

The plan is rejected if DIR has changed since its report, or if a member of the
old cluster is running. If the command is interrupted, run it again. Until the
new cluster has started, "balsa recover abort" undoes it.`,
		Args: cli.ArgCount(2, 2, "recover apply PLAN DIR [flags]"),
	}
	r, fs := &applier{App: a}, cmd.Flags()
	fs.BoolVar(&r.skipPeerCheck, "skip-peer-check", false, "do not check that the other members are stopped")
	fs.StringVar(&r.url, "backup-url", "", "`URL` of the archive on this host (default: the one in the plan)")
	fs.StringVar(&r.identity, "identity", "", "age identity `file` for an encrypted archive")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		r.plan, err = readPlan(a, args[0])
		if err != nil {
			return err
		}
		return r.apply(cmd.Context(), args[1])
	}
	return cmd
}

func readPlan(a *cli.App, path string) (*recovery.Plan, error) {
	f, err := readRecoveryFile(path)
	if err == nil && f.Plan == nil {
		err = cli.InputError(`%s is a report, not a plan: pass it to "%s recover plan"`, path, a.Program)
	}
	return f.Plan, err
}

func (r *applier) apply(ctx context.Context, dir string) error {
	usesArchive := false
	options := offline.ApplyOptions{
		Confirm: func(self recovery.ID) error { return r.confirm(ctx, self) },
		OpenArchive: func() (*node.Archive, error) {
			usesArchive = true
			return openArchive(r.App, r.archiveURL(), cmp.Or(r.identity, r.Getenv("BALSA_BACKUP_IDENTITY_FILE")))
		},
	}
	var member recovery.ID
	err := withDataDir(ctx, r.App, dir, dir, func(d *offline.Dir) (err error) {
		member, err = d.Apply(ctx, r.plan, options)
		return err
	})
	switch {
	case err == nil:
		printApplied(r.App, r.plan, member, dir)
		return nil
	case errors.Is(err, recovery.ErrStale):
		return cli.InputError("%w", err)
	case usesArchive && ctx.Err() == nil:
		skip := remedy.Do(remedy.SkipArchive, "To lose those writes instead, make a new plan with {command}")
		return fmt.Errorf("%w\nThe plan takes the newer writes in %s. Run this command again once this host can read "+
			"that archive, with --backup-url if its URL differs here. %w", ExplainArchive(r.App, err), r.archiveURL(),
			skip.Err())
	}
	return err
}

func (r *applier) archiveURL() string { return cmp.Or(r.url, r.plan.Archive.URL) }

// confirm looks for signs that the old cluster has continued since the plan was made.
func (r *applier) confirm(ctx context.Context, self recovery.ID) error {
	if r.plan.IsRehearsal() { // the old cluster is expected to run
		return nil
	}
	if !r.skipPeerCheck {
		if err := checkStopped(ctx, transport.Config{Network: r.Env.Network}, r.plan, self); err != nil {
			return err
		}
	}
	if self != r.plan.Survivor || r.plan.Archive == nil || r.plan.TakesArchive() {
		return nil
	}
	return checkArchiveUnchanged(ctx, r.App, r.plan, r.archiveURL())
}

const peerCheckTimeout = 3 * time.Second

// listener is a server at the peer address of an old member.
type listener struct {
	recovery.Member
	identity peerquery.Lookup
	// isUnknown is set for a proxy, for a member that waits, and with TLS, where only a member can query the port.
	isUnknown bool
}

// findListeners returns the members at whose addresses a server accepts connections.
func findListeners(ctx context.Context, dialer transport.Config, members []recovery.Member) (found []listener) {
	ctx, cancel := context.WithTimeout(ctx, peerCheckTimeout)
	defer cancel()
	results := make(chan *listener)
	for _, m := range members {
		go func() { results <- findListener(ctx, dialer, m) }()
	}
	for range members {
		if l := <-results; l != nil {
			found = append(found, *l)
		}
	}
	slices.SortFunc(found, func(a, b listener) int { return cmp.Compare(a.Label(), b.Label()) })
	return found
}

func findListener(ctx context.Context, dialer transport.Config, m recovery.Member) *listener {
	conn, err := dialer.Connect(ctx, m.Address)
	if err != nil {
		return nil
	}
	conn.Close()
	identity, err := peerquery.At(ctx, dialer, m.Address).Identify()
	return &listener{Member: m, identity: identity, isUnknown: err != nil}
}

// checkStopped returns an error if another old member is running: its report is stale, or it is not dead.
func checkStopped(ctx context.Context, dialer transport.Config, p *recovery.Plan, self recovery.ID) error {
	var errs []error
	for _, l := range findListeners(ctx, dialer, p.Others()) {
		switch {
		case l.identity.Cluster == uint64(p.Chosen().Cluster):
			errs = append(errs, fmt.Errorf("%s is running at %s: stop it and, if it has data, make a new plan with "+
				"its report", l.Label(), l.Address))
		case self != p.Survivor: // an unknown server may be of the new cluster, and an abort undoes this step
		case l.isUnknown && !p.Rejoins(l.ID):
			errs = append(errs, fmt.Errorf("something listens at the peer address of %s, %s: stop it or, if it is not "+
				"a member of the old cluster, add --skip-peer-check", l.Label(), l.Address))
		case p.IsStartedRecovery(l.identity):
			errs = append(errs, fmt.Errorf("the cluster was already recovered, as cluster %x at %s: join that one",
				l.identity.Cluster, l.Address))
		}
	}
	return cmp.Or(ctx.Err(), errors.Join(errs...))
}
