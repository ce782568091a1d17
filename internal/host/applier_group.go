package host

import (
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// applierGroup owns a group's state machine and session table. One of the applier's workers at a time calls its
// methods. Before that, Join calls them to recover the group.
type applierGroup struct {
	id     raft.GroupID
	host   *Host
	shared *Group

	stateMachine
	hasLevels bool // the state machine records the version of commands itself

	recovering bool          // Join is reading the log and the snapshot; no part knows the group yet
	mayBeAhead bool          // the log is being repaired, and may be missing entries that the state machine has applied
	resumed    snapshot.Meta // the snapshot from which Join restored the state machine; zero if none

	wroteScheduled   bool       // a scheduled snapshot was started after the last outgoing one
	deferredOutgoing raft.Index // minIndex of a takeOutgoing call that waits for that snapshot

	// processed is the last index that the applier has taken from the log or a snapshot. resumeIndex is the index that
	// a durable state machine had applied before this start: entries up to it are not passed to it again.
	processed, resumeIndex raft.Index
	position               directory.Position // the state machine's last command; valid if hasPosition is set
	hasPosition            bool
	outgoingAt             [2]raft.Index // indexes of outgoing snapshots: see noteOutgoing
	appliedTerm            raft.Term
	appliedConfig          []byte  // the encoded configuration in force at processed
	broken                 bool    // the state machine has failed, and is not called again
	entries                []Entry // scratch
	sessions               session.Table
	results                resultRecovery
	settled                []settled // scratch: proposals that complete without being applied
	compaction             compaction
	unapplied              []applyWork    // batches that wait until the state machine is restored
	replay                 replayProgress // progress of the log replay after a start
}

// do implements worker.
func (g *applierGroup) do(work *applyWork) {
	switch {
	case work.barrier:
		g.barrier()
	case work.saveResults != nil:
		*work.saveResults = g.saveResults()
	case g.broken || g.shared.Err() != nil:
	case work.restore != nil:
		g.install(*work.restore)
	case work.corrupt > 0:
		g.snapshotNow(work.corrupt)
	case work.compact:
		g.snapshotNow(1)
	case work.scheduled:
		g.takeScheduled()
	case work.quota > 0:
		g.compactToQuota(work.quota)
	case work.outgoing > 0:
		g.takeOutgoing(work.outgoing)
	case work.checkpoint != nil:
		g.checkpoint(work.checkpoint)
	case work.recovery != nil:
		g.recoverState(*work.recovery)
	case work.request != nil:
		g.handleRequest(work.request)
	case work.lookup != nil:
		g.receiveLookup(work.lookup)
	case work.lookupRound:
		g.repeatLookups()
	case g.shared.recovery.stateLost.Load():
		g.unapplied = append(g.unapplied, *work)
	default:
		g.apply(work.entries, work.since)
	}
}

// fail stops a group whose state machine is only partially restored.
func (g *applierGroup) fail(err error) {
	// Set now, or queued entries would be applied to the partial state and callers would get wrong results.
	g.broken = true
	g.host.shard.inbox.Put(input{kind: inputFailed, group: g.shared, err: err}, 0, 0)
}

// barrier is called once the state machine has finished applying.
func (g *applierGroup) barrier() {
	g.unapplied = nil
	g.shared.saveResultsIfDrained()
	// Finish instead of put: all workers may be busy with long snapshots of other groups.
	g.host.snapshotter.pool.Finish(&g.shared.toSnapshot, snapshotWork{group: g.shared, barrier: true})
}

// Long-running work for a group is interrupted once the group has stopped: the readers and writers of its snapshots
// fail, and a Machine may abandon its batch. The group stops first, so it serves no read from a partial state, takes no
// snapshot of one, and reports no failure. On disk, an interruption looks like a crash at the same point.

// interrupted returns an error if long-running work for the group must stop.
func (g *applierGroup) interrupted() error {
	if !g.recovering {
		return g.shared.Err()
	}
	return g.joinErr()
}

// joinErr returns an error if Join must stop.
func (g *applierGroup) joinErr() error {
	if g.features.JoinErr != nil {
		if err := g.features.JoinErr(); err != nil {
			return err
		}
	}
	return g.host.registry.err()
}
