package survivors

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
)

// ApplyOptions are the flags of "balsa recover apply".
type ApplyOptions struct {
	SkipPeerCheck bool
	// ArchiveURL replaces the plan's, which may be for another host.
	ArchiveURL   string
	IdentityFile string // decrypts the archive
}

type applier struct {
	offline.Env
	ApplyOptions
	plan *recovery.Plan
}

// Apply carries out a plan on a survivor's data directory, and returns its member. It first checks that the old
// cluster has not continued. After a crash it is called again.
func Apply(ctx context.Context, env offline.Env, p *recovery.Plan, dir string, o ApplyOptions) (recovery.ID, error) {
	r := &applier{env, o, p}
	usesArchive := false
	options := offline.ApplyOptions{
		Confirm: func(self recovery.ID) error { return r.confirm(ctx, self) },
		OpenArchive: func() (*node.Archive, error) {
			usesArchive = true
			return archives.Open(env, r.archiveURL(), o.IdentityFile)
		},
	}
	var member recovery.ID
	err := offline.WithDir(ctx, env, dir, dir, func(d *offline.Dir) (err error) {
		member, err = d.Apply(ctx, p, options)
		return err
	})
	switch {
	case err == nil:
		return member, nil
	case errors.Is(err, recovery.ErrStale):
		return 0, badinput.Errorf("%w", err)
	case usesArchive && ctx.Err() == nil:
		skip := remedy.Do(remedy.SkipArchive, "To lose those writes instead, make a new plan with {command}")
		return 0, fmt.Errorf("%w\nThe plan takes the newer writes in %s. Run this command again once this host can "+
			"read that archive, with --backup-url if its URL differs here. %w", archives.Explain(env.Program, err),
			r.archiveURL(), skip.Err())
	}
	return 0, err
}

func (r *applier) archiveURL() string { return cmp.Or(r.ArchiveURL, r.plan.Archive.URL) }

// confirm looks for signs that the old cluster has continued since the plan was made.
func (r *applier) confirm(ctx context.Context, self recovery.ID) error {
	if r.plan.IsRehearsal() { // the old cluster is expected to run
		return nil
	}
	if !r.SkipPeerCheck {
		if err := checkStopped(ctx, transport.Config{Network: r.Host.Network}, r.plan, self); err != nil {
			return err
		}
	}
	if self != r.plan.Survivor || r.plan.Archive == nil || r.plan.TakesArchive() {
		return nil
	}
	return checkArchiveUnchanged(ctx, r.Env, r.plan, r.archiveURL())
}

// checkArchiveUnchanged rejects a plan that keeps the survivor's state, if the archive has overtaken that since.
func checkArchiveUnchanged(ctx context.Context, env offline.Env, p *recovery.Plan, url string) error {
	c, err := archives.Compare(ctx, env, url, p.Chosen())
	if err != nil { // this host needs no access to the archive, because the plan takes nothing from it
		env.Warnf("cannot tell whether the archive has grown since the plan was made: %v", err)
		return ctx.Err()
	}
	hasGrown := c.History == p.Archive.History && c.End.Index > p.Archive.Last.Index
	if hasGrown && c.Loss != lineage.LossNone {
		return fmt.Errorf("%w: the old cluster has uploaded newer writes, up to revision %d. Nothing was changed. "+
			"Stop that cluster, and make a new plan", recovery.ErrStale, c.End.Revision)
	}
	return nil
}

// Abort returns a survivor's data directory to the old cluster, unless the new one has started. After a crash it is
// called again.
func Abort(ctx context.Context, env offline.Env, p *recovery.Plan, dir string) (offline.Aborted, error) {
	var aborted offline.Aborted
	err := offline.WithDir(ctx, env, dir, dir, func(d *offline.Dir) (err error) {
		dialer := transport.Config{Network: env.Host.Network}
		aborted, err = d.Abort(p, func() error { return checkNotStarted(ctx, dialer, p) })
		return err
	})
	switch {
	case errors.Is(err, offline.ErrNotAbortable):
		return offline.Aborted{}, badinput.Errorf("%w", err)
	case err != nil:
		return offline.Aborted{}, err
	}
	return aborted, nil
}
