package host

import (
	"cmp"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/restoremethod"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// install restores the state machine from a snapshot on disk.
func (g *applierGroup) install(s raft.Restore) {
	g.shared.digests.reset()
	m := snapshot.Meta{Group: g.id, Index: s.Index, Term: s.Term}
	if err := g.restore(m); err != nil {
		g.fail(err)
		return
	}
	//mutant:later restored-state-not-synced
	g.markRecovered() // first, or the snapshotter would not sync the state machine
	g.shared.noteResumed(m)
	g.unapplied = nil // covered by the snapshot
	g.markRestored(s.Index, s.Term)
	g.processed = s.Index
	g.reportReplayed(s.Index, s.Term)
	//mutant:earlier 7 applied-index-before-the-restore
	g.shared.appliedIndex.Store(uint64(max(s.Index, g.resumeIndex)))
	g.reportConfiguration(s.Index)
	retries := g.resolveSkipped(s.Term)
	g.compaction.restart()
	g.host.shard.inbox.Put(input{kind: inputApplied, group: g.shared, applied: s.Index}, 0, 0)
	g.retry(retries)
}

// restore restores the state machine from a snapshot, unless its durable state already covers the snapshot.
func (g *applierGroup) restore(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.appliedConfig = r.Meta().Configuration
	if !r.Meta().Small {
		// Otherwise a large state would be written again soon after every start.
		g.shared.snapshots.size.Store(r.Size())
	}
	g.host.reportProgress(RestoringSnapshot, 0, r.Size())
	state := &progressReader{Reader: r, report: g.host.reportProgress, total: r.Size()}
	err = g.restoreSessions(state, m.Index)
	switch {
	//mutant:false 2 state-rolled-back-to-snapshot
	case err != nil || m.Index <= g.resumeIndex:
	case !r.Meta().Small:
		err = g.restoreState(state, m)
	case !g.recovering || !g.shared.recovery.stateLost.Load():
		err = g.restoreCheckpoint(m)
	}
	if err := errors.Join(err, r.Close()); err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	if r.Meta().Compressed { // the cost of a snapshot depends on its size before compression
		g.shared.snapshots.size.Store(max(r.Size(), state.done))
	}
	g.host.reportProgress(RestoringSnapshot, state.total, state.total)
	return nil
}

// restoreState restores the state machine from its part of the snapshot m. If that is interrupted, it returns the
// interruption, whatever the state machine has returned.
func (g *applierGroup) restoreState(state io.Reader, m snapshot.Meta) error {
	g.hasPosition = false
	r := &directory.InterruptibleReader{Interrupted: g.interrupted}
	err := restoremethod.RequireRead(state, func(buffered io.Reader) error {
		r.From = buffered // below the buffer, an interruption would wait until that is empty
		return g.restoreAt(r, m.Index, m.Term)
	})
	if g.features.Durable == nil {
		return cmp.Or(r.Err, err)
	}
	returnedNil := err == nil || errors.Is(err, restoremethod.ErrIncomplete)
	if r.Err != nil && returnedNil {
		// It may have stored a partial state under the snapshot's index, and the next start would resume from that.
		g.host.logger.Warn("the state machine ignored a read error in Restore; restoring it again without interruption",
			"group", uint64(g.id), "index", uint64(m.Index))
		return errors.Join(r.Err, g.recordRestore(m, g.restoreAgain(m)))
	}
	return cmp.Or(r.Err, g.recordRestore(m, err))
}

// recordRestore records for the next start whether a durable state machine has a partial state. err is the result of
// its restore from m.
func (g *applierGroup) recordRestore(m snapshot.Meta, err error) error {
	if errors.Is(err, restoremethod.ErrIncomplete) {
		return errors.Join(err, g.markPartial(m))
	}
	if err != nil || !g.host.snapshots.HasUnread(g.id) {
		return err
	}
	if err := g.features.Durable.Sync(); err != nil { // or a crash could bring the partial state back, without its mark
		return err
	}
	return g.host.snapshots.ClearUnread(g.id)
}

func (g *applierGroup) markPartial(m snapshot.Meta) error {
	err := g.host.snapshots.MarkUnread(m)
	if commit := g.host.config.CommitStaged; commit != nil && err == nil {
		return commit() // a start that fails would discard the mark, but not the state machine's changes
	}
	return err
}

func (g *applierGroup) restoreAgain(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return err
	}
	_, err = ReadSessionTable(r)
	if err == nil {
		err = g.restoreWhole(r, m.Index, m.Term)
	}
	return errors.Join(err, r.Close())
}
