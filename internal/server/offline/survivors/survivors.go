// Package survivors is the logic of "balsa recover", which makes a new cluster of the members that have survived a
// permanent loss of quorum. The steps are Report on each survivor, Plan on any host, and Apply on each survivor. Abort
// undoes Apply.
//
// This package looks at what is outside the data directories: the archive, and servers that still run. Package
// internal/recovery compares the reports, and offline.Dir changes the files.
package survivors

import (
	"context"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

// Report reads and verifies the data directory of a stopped survivor.
func Report(ctx context.Context, env offline.Env, dir string) (*recovery.Report, error) {
	r := &recovery.Report{}
	return r, offline.WithDir(ctx, env, dir, dir, func(d *offline.Dir) (err error) {
		*r, err = d.Report()
		return err
	})
}

// PlanOptions are the flags of "balsa recover plan".
type PlanOptions struct {
	recovery.Options
	// ArchiveURL is the cluster's archive, or "none". Without it, Plan takes one that the survivors have recorded.
	ArchiveURL string
	// FromArchive keeps the archive's state, even if the survivors have other writes.
	FromArchive bool
}

// Plan chooses the state of the new cluster, among the survivors and the archive. It changes no data directory. advice
// tells the operator how the archive compares.
func Plan(
	ctx context.Context, env offline.Env, reports []recovery.Report, o PlanOptions,
) (_ *recovery.Plan, advice remedy.Remedy, _ error) {
	p, err := recovery.NewPlan(reports, o.Options)
	if err != nil {
		return nil, nil, badinput.Errorf("%w", err)
	}
	chosen := slices.IndexFunc(reports, func(r recovery.Report) bool { return r.Member == p.Survivor })
	advice, err = planArchive(ctx, env, p, reports[chosen], o)
	return p, advice, err
}

// ApplyOrder puts the chosen survivor of a takeover first: if it fails, the others are intact for another plan.
func ApplyOrder(p *recovery.Plan, reports []recovery.Report) []recovery.Report {
	others := slices.DeleteFunc(slices.Clone(reports), func(r recovery.Report) bool { return r.Member == p.Survivor })
	if p.IsTakeover() {
		return slices.Insert(others, 0, p.Chosen())
	}
	return append(others, p.Chosen())
}
