package host

import (
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// A durable state machine is restored from a received snapshot only once the WAL has reached that snapshot. Otherwise a
// crash and the loss of the snapshot's file would leave it ahead of the log, and the next start would reject it as the
// state of another log.

// pendingRestores holds the restores that wait for the WAL. A later one replaces an earlier one of its kind.
type pendingRestores struct {
	isDurable bool // the state machine is Durable

	install  *raft.Restore  // the core has reset its log to this snapshot
	resetSeq uint64         // the save that install waits for
	recovery *snapshot.Meta // for a state machine that has lost its state
}

// queueRestores passes the applier the restores that may start. No entry can overtake an install: the core applies only
// durable entries, and saves become durable in order.
func (g *shardGroup) queueRestores(e *raft.Effects) {
	p := &g.restores
	if e.Restore != nil {
		p.install, p.resetSeq = e.Restore, e.Save.Seq
	}
	if p.install != nil {
		//mutant:false restore-before-log-reset
		if p.isDurable && g.persisted < p.resetSeq {
			return // a recovery waits too, because DurableCommit already counts the snapshot
		}
		g.host.applier.put(applyWork{group: g.shared, restore: p.install})
		p.install = nil
	}
	if p.recovery != nil {
		durable, _ := g.raft.DurableCommit()
		//mutant:true lost-state-restored-ahead-of-the-log
		if durable >= p.recovery.Index {
			g.host.applier.put(applyWork{group: g.shared, recovery: p.recovery})
			p.recovery = nil
		}
	}
}
