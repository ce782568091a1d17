package host

import (
	"errors"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/wal"
)

// Preparer does the WAL's background work: it preallocates the next segment, and records that the last batch is
// durable.
type Preparer struct {
	host    *Host
	inbox   *queue.Inbox[struct{}] // only its wake is used
	appends uint64                 // when Rest was last called
	failing bool                   // the last try failed, and that was reported

	// See wal_shared.go.
	relieveAt int64
	parked    uint64 // calls of Rest since the last append
}

func (p *Preparer) poke() { p.inbox.Wake() }

// Step prepares what the log will need next.
func (p *Preparer) Step() {
	select {
	case <-p.inbox.Woken(): // if Step is called without reading it; a poke from here on wakes the part again
	default:
	}
	if p.host.Err() != nil {
		return
	}
	err := p.prepare()
	if errors.Is(err, wal.ErrFailed) {
		p.host.fail(err) // the log has stopped, and would say so only at the next write
		return
	}
	if err != nil && !p.failing {
		p.host.logger.Warn("failed to preallocate the next WAL segment; it will be created on demand",
			"error", err)
	}
	if p.failing = err != nil; p.failing {
		p.host.unprepared.CompareAndSwap(nil, &err)
	} else {
		p.host.unprepared.Store(nil)
	}
	p.relieve()
	p.repairOnline()
	p.host.finishFetches()
}

// Rest is called periodically. If nothing was appended since the last call, the WAL records that its last batch is
// durable. Until then corruption in that batch is indistinguishable from a torn write.
func (p *Preparer) Rest() {
	if p.host.hasLostDir() {
		return
	}
	appends := p.host.log.Stats().Appends
	idle := appends == p.appends
	p.appends = appends
	p.relieveAtRest(idle)
	defer p.host.history.rest(idle)
	p.host.repairs.snapshotting = nil
	if p.host.repairs.online.Load() != nil || len(p.host.repairs.pendingGroups()) > 0 {
		p.poke()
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
