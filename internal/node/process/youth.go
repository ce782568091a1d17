package process

import (
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// A server's cluster is young during the first hour after its bootstrap. It then yields to an earlier cluster that it
// cannot verify (ADR 49). Only running time counts: a clock that is set back would expose an established cluster to
// any peer, and one that is set forward would let a second cluster serve.

const (
	youthTime = time.Hour
	// youthStep is the time between two writes of the remaining time. A stop forgets less than that.
	youthStep = time.Minute
)

// youth is datadir.Youth while the member runs.
type youth struct {
	left               atomic.Int64 // a time.Duration
	heedsOtherClusters bool
}

// loadYouth takes a server's youth from f, or starts it there if the member is about to bootstrap.
func (p *Process) loadYouth(f *datadir.Facts, members *host.Group) {
	if p.keys == nil {
		return
	}
	_, isInitial := members.Configuration().Member(p.config.ID)
	// A member that starts late is not young if its cluster already requires keys.
	isNew := !p.hasRun && members.Status().LastIndex == 0 // a log that is being repaired is empty too
	bootstraps := isInitial && isNew && !p.Host.Replacing() && !p.config.PeerKeys.IsDemanded
	//mutant:true restart-makes-a-cluster-young
	if bootstraps {
		f.Youth = datadir.Youth{Left: youthTime, HeedsOtherClusters: p.config.HeedsOtherClusters}
	}
	p.youth.left.Store(int64(f.Youth.Left))
	p.youth.heedsOtherClusters = f.Youth.HeedsOtherClusters
}

// countYouth returns once the cluster is established, or the member stops.
func (p *Process) countYouth() {
	for p.youth.left.Load() > 0 && wakeup.Sleep(p.Ctx, youthStep) && p.Host.Err() == nil {
		left := time.Duration(p.youth.left.Add(-int64(youthStep)))
		p.recordOrWarn(func(f *datadir.Facts) {
			if f.Youth.Left = left; left <= 0 {
				f.Youth = datadir.Youth{}
			}
		})
	}
}

func (p *Process) recordOrWarn(change func(*datadir.Facts)) {
	if err := datadir.UpdateFacts(p.stage, p.config.Dir, change); err != nil {
		p.config.Logger.Warn("failed to write to the data directory", "error", err)
	}
}
