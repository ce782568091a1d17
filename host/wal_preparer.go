package host

import (
	"errors"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/wal"
)

// Preparer does the work for the log that can be done while nobody waits: it prepares the next segment before it
// is needed, and notes that the last batch is durable.
type Preparer struct {
	host    *Host
	inbox   *queue.Inbox[struct{}] // only its wake is used
	appends uint64                 // when Rest was last called
	failing bool                   // the last try failed, and that was reported

	// See wal_shared.go.
	relieveAt int64
	rests     uint64 // calls of Rest since the last append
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
}

// Rest is called now and then. If nothing was appended since the last call, it makes the log note that its last
// batch is durable. Until then damage to that batch cannot be told from a write that was interrupted.
func (p *Preparer) Rest() {
	appends := p.host.log.Stats().Appends
	idle := appends == p.appends
	p.appends = appends
	p.relieveAtRest(idle)
	if !idle || p.host.Err() != nil {
		return
	}
	if err := p.host.log.Vouch(); err != nil {
		p.host.fail(err)
		return
	}
	p.appends = p.host.log.Stats().Appends
}
