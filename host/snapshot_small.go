package host

import (
	"cmp"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// SoleKeeper is a Durable state machine that needs no full snapshots. While it says so, the log is compacted with
// metadata-only ("small") snapshots: they hold the host's own state, and the applied index that the state machine had
// synced. A member that needs a full snapshot gets one that is taken for it: see snapshot_outgoing.go.
//
// The price is the second copy of the state. If the disk loses what was synced, the state comes from another member:
// see snapshot_outgoing.go.
type SoleKeeper interface {
	Durable
	// KeepsAlone reports whether metadata-only snapshots suffice from now on, and estimates the size of a full one. The
	// applier calls it before each compaction.
	KeepsAlone() (stateBytes int64, yes bool)
}

// ErrStateLost is wrapped by errors about a SoleKeeper that has lost state which it had synced.
var ErrStateLost = directory.ErrStateLost

// ErrStateElsewhere is wrapped by the error of LoadFolder if neither the data directory nor the given state machine has
// the state.
var ErrStateElsewhere = errors.New("the state is not in the data directory: the state machine keeps it in files of " +
	"its own")

// chooseSnapshot returns the snapshot to recover from if the newest one has only metadata: the newest for which the
// state machine has the state. A state machine that has lost its latest synced writes catches up from the log, if that
// reaches back to an earlier snapshot or to its first entry. In the latter case ok is false. If the log does not, the
// state must come from another member: see snapshot_outgoing.go.
func (g *applierGroup) chooseSnapshot(s *raft.LogState, newest snapshot.Meta) (m snapshot.Meta, ok bool, err error) {
	for _, m := range slices.Backward(g.host.snapshots.List(g.id)) {
		if m.Index < s.First-1 {
			break
		}
		if !m.Small {
			return m, true, nil
		}
		required, err := directory.ReadApplied(g.host.snapshots, m)
		if err == nil {
			err = g.position.CanResume(required, m)
		}
		switch {
		case err == nil:
			return m, true, nil
		case !errors.Is(err, ErrStateLost):
			return m, false, errorf("balsa: %s: %w", g.host.config.Dir, err)
		}
	}
	if s.First == 1 {
		return snapshot.Meta{}, false, nil
	}
	g.markStateLost(newest)
	return newest, true, nil
}

// pruneBefore returns the index before which snapshots are removed once m is written. The last metadata-only snapshot
// before m is kept: see chooseSnapshot.
func (s *snapshotterGroup) pruneBefore(m snapshot.Meta) raft.Index {
	all := s.host.snapshots.List(m.Group)
	i := slices.IndexFunc(all, func(o snapshot.Meta) bool { return o.Index >= m.Index })
	if m.Small && i > 0 && all[i-1].Small {
		return all[i-1].Index
	}
	return m.Index
}

// pinSmall requests a metadata-only snapshot at the last applied entry, i of term t. It reports false if the state
// machine wants a full one, or only a full one is possible.
func (g *applierGroup) pinSmall(i raft.Index, t raft.Term) bool {
	stateBytes, yes := g.sole.KeepsAlone()
	if !yes {
		g.compaction.declined = g.compaction.total
		return false
	}
	g.compaction.setSmallInterval(stateBytes)
	if !g.hasPosition {
		// The state machine was restored, and its applied index is unknown until it applies a command.
		if !g.canSendNewest() { // a peer would wait for that command, which may need the peer for a quorum
			return false
		}
		if g.compaction.quota == 1 && g.host.corruption.Load() != nil { // the repair would wait too
			return false
		}
		g.compaction.postpone()
		return true
	}
	c := &g.compaction
	keep := retention{upTo: cmp.Or(c.quota, max(c.options.LogBytes, stateBytes)), after: g.outgoingAt}
	previous, _ := g.host.snapshots.End(g.id)
	g.host.snapshotter.put(snapshotWork{
		group:     g.shared,
		meta:      snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.appliedConfig, Small: true},
		write:     directory.WithSessions(g.sessions.Pin(), g.position.Write),
		compact:   g.compaction.startSmall(previous),
		retention: keep,
	})
	return true
}

// canSendNewest reports whether the newest snapshot is neither known to be corrupt nor of a previous cluster.
func (g *applierGroup) canSendNewest() bool {
	m, _, err := g.host.snapshots.Latest(g.id)
	if err != nil {
		return false
	}
	file, err := g.host.snapshots.Stream(m)
	if err != nil {
		return false
	}
	defer file.Close()
	return !file.Former()
}

// retention says how much of the log is kept so that lagging members need no snapshot.
type retention struct {
	upTo  int64         // bytes of log
	after [2]raft.Index // indexes of outgoing snapshots, ascending
}

// noteOutgoing records that a peer will continue from entry i. An earlier index that is still in the log is kept too:
// a snapshot for one member and a checkpoint for another can be in flight together.
func (g *applierGroup) noteOutgoing(i raft.Index) {
	if g.outgoingAt[0] < g.shared.Status().FirstIndex {
		g.outgoingAt[0] = g.outgoingAt[1]
	}
	g.outgoingAt[1] = i
}

// compact compacts the log up to i. While the log is smaller than s.upTo, it retains what a peer still needs; beyond
// that a snapshot is cheaper. But a peer that is receiving an outgoing snapshot continues from there, so the entries
// after it are retained until the log has grown that much again.
func (g *shardGroup) compact(i raft.Index, s retention) {
	status := g.raft.Status()
	if s.upTo != 1 { // a repair must drop an unreadable entry, however recent
		i = min(i, status.LastIndex-min(status.LastIndex, raft.Index(g.host.config.Compaction.TailEntries)))
	}
	switch first := status.FirstIndex; {
	case g.host.log.GroupBytes(g.id) < s.upTo:
		i = g.raft.HeldByAll(i)
	case s.after[0] >= first:
		i = min(i, s.after[0])
	case s.after[1] >= first:
		i = min(i, s.after[1])
	}
	g.raft.Compact(g.holdForArchive(i, s))
}
