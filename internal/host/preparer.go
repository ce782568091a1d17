package host

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/storage/wal"
)

// Preparer does the WAL's background work: it preallocates the next segment, and records that the last batch is
// durable.
type Preparer struct {
	host    *Host
	inbox   *queue.Inbox[*Group] // groups whose repaired logs have caught up
	appends uint64               // the WAL's append count at the last Rest
	failing bool                 // the last attempt failed, and that was logged

	repair onlineRepair

	// See enforceLimit.
	nextCheck   int64
	idlePeriods uint64 // calls of Rest since the last append
}

func (p *Preparer) wake()      { p.inbox.Wake() }
func (p *Preparer) idle() bool { return len(p.inbox.Woken()) == 0 }

// finishFetch has the preparer drop the tombstone of a group whose lost entries are durable again.
func (p *Preparer) finishFetch(g *Group) {
	p.inbox.EnqueueNoWake(g)
	p.wake()
}

// Step does the pending background work.
func (p *Preparer) Step() {
	select {
	case <-p.inbox.Woken(): // in case the caller did not consume it; a later wake-up steps the part again
	default:
	}
	if p.host.Err() != nil {
		return
	}
	err := p.prepare()
	if errors.Is(err, wal.ErrFailed) {
		p.host.fail(err) // the WAL has failed, and would report that only at the next write
		return
	}
	if err != nil && !p.failing {
		p.host.logger.Warn("failed to preallocate the next WAL segment; it will be created on demand",
			"error", err)
	}
	p.failing = err != nil
	if p.failing {
		p.host.prepareErr.CompareAndSwap(nil, &err)
	} else {
		p.host.prepareErr.Store(nil)
	}
	p.enforceLimit()
	p.repairOnline()
	p.finishFetches()
}

// prepare calls the WAL's Prepare. It reschedules itself while that makes progress, because an idle WAL gets no append
// that would bring it within its bound.
func (p *Preparer) prepare() error {
	log := p.host.log
	if p.host.config.Compaction.SharedTimes == 0 && p.host.corruption.Load() == nil {
		return log.Prepare()
	}
	before := log.Stats()
	err := log.Prepare()
	after := log.Stats()
	progressed := after.Moved != before.Moved || after.Bytes != before.Bytes || after.Recycled != before.Recycled
	if err == nil && progressed {
		p.wake()
	}
	return err
}

// Rest does the periodic maintenance. If nothing was appended since the last call, the WAL records that its last batch
// is durable. Until then corruption in that batch is indistinguishable from a torn write.
func (p *Preparer) Rest() {
	if p.host.stopIfDirLost() {
		return
	}
	appends := p.host.log.Stats().Appends
	idle := appends == p.appends
	p.appends = appends
	p.recheckLimit(idle)
	p.repair.snapshotting = nil
	repairing := p.host.corruption.Load() != nil || len(p.host.repairs.PendingGroups()) > 0
	// Without Reclaimable, an idle WAL would keep the compacted segments that a slow read has pinned.
	if repairing || p.host.log.Reclaimable() {
		p.wake()
	}
	if !idle || p.host.Err() != nil {
		return
	}
	if err := p.host.log.Vouch(); err != nil {
		p.host.fail(err)
		return
	}
	p.appends = p.host.log.Stats().Appends
}
