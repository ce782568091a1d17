package host

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// SoleKeeper is a Durable state machine that needs no full snapshots. While it says so, the log is compacted with
// metadata-only ("small") snapshots: they hold the host's own state, and the applied index that the state machine had
// synced. A member that needs a full snapshot gets one that is taken for it: see snapshot_outgoing.go.
//
// The price is the second copy of the state. If the disk loses what was synced, the state comes from another member:
// see snapshot_refill.go.
type SoleKeeper interface {
	Durable
	// KeepsAlone reports whether metadata-only snapshots suffice from now on, and estimates the size of a full one. The
	// applier calls it before each compaction.
	KeepsAlone() (stateBytes int64, yes bool)
}

// ErrStateLost is wrapped by the error of Join if the state machine has lost what it had synced, and no member has a
// copy.
var ErrStateLost = condition.Sentinel(condition.Corrupt, "the state machine has lost its state")

// ErrStateElsewhere is wrapped by the error of LoadFolder if neither the data directory nor the given state machine has
// the state.
var ErrStateElsewhere = errors.New("the state is not in the data directory: the state machine keeps it in files of " +
	"its own")

// place is the applied index and term that a durable state machine reports.
type place struct {
	index raft.Index
	term  raft.Term
}

const placeBytes = 16

// write writes index and term, which a metadata-only snapshot has instead of the state.
func (p place) write(w io.Writer) error {
	b := binary.LittleEndian.AppendUint64(nil, uint64(p.index))
	_, err := w.Write(binary.LittleEndian.AppendUint64(b, uint64(p.term)))
	return err
}

// readApplied returns the applied index and term in a metadata-only snapshot.
func readApplied(snapshots *snapshot.Store, m snapshot.Meta) (p place, err error) {
	r, err := snapshots.Read(m)
	if err != nil {
		return p, err
	}
	_, err = ReadSessionTable(r)
	var b []byte
	if err == nil {
		b, err = io.ReadAll(r) // to the end, where the last checksum is
	}
	if err == nil && len(b) != placeBytes {
		err = fmt.Errorf("the snapshot's applied index has %d bytes", len(b))
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return p, errorf("read the snapshot at %d: %w", m.Index, err)
	}
	le := binary.LittleEndian
	return place{raft.Index(le.Uint64(b)), raft.Term(le.Uint64(b[8:]))}, nil
}

// canResume returns an error unless a state machine at this index can resume from a metadata-only snapshot that was
// taken when it was at had. No command came between had and the snapshot.
func (p place) canResume(had place, m snapshot.Meta) error {
	switch {
	//mutant:true lost-state-undetected
	case p == had || p.index > m.Index:
		return nil
	case p.index < had.index:
		return errorf("%w: it had synced entry %d, and is now at entry %d", ErrStateLost, had.index, p.index)
	}
	return fmt.Errorf("the state machine is at entry %d, term %d, and had synced entry %d, term %d: it is of another "+
		"history; put back the state that belongs to this data directory, or replace this member",
		p.index, p.term, had.index, had.term)
}

// chooseSnapshot returns the snapshot to recover from if the newest one has only metadata: the newest for which the
// state machine has the state. A state machine that has lost its latest synced writes catches up from the log, if that
// reaches back to an earlier snapshot or to its first entry. In the latter case ok is false. If the log does not, the
// state must come from another member: see snapshot_refill.go.
func (g *Group) chooseSnapshot(s *raft.LogState, newest snapshot.Meta) (m snapshot.Meta, ok bool, err error) {
	for _, m := range slices.Backward(g.host.snapshots.List(g.id)) {
		if m.Index < s.First-1 {
			break
		}
		if !m.Small {
			return m, true, nil
		}
		had, err := readApplied(g.host.snapshots, m)
		if err == nil {
			err = g.place.canResume(had, m)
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
	g.lose(newest)
	return newest, true, nil
}

// pruneBefore returns the index before which snapshots are removed when m was written. Of small ones, the last before m
// stays: see chooseSnapshot.
func (s *Snapshotter) pruneBefore(m snapshot.Meta) raft.Index {
	all := s.host.snapshots.List(m.Group)
	i := slices.IndexFunc(all, func(o snapshot.Meta) bool { return o.Index >= m.Index })
	if m.Small && i > 0 && all[i-1].Small {
		return all[i-1].Index
	}
	return m.Index
}

// pinSmall requests a metadata-only snapshot at the last applied entry, i of term t. It reports false if the state
// machine wants a full one, or only a full one is possible.
func (a *Applier) pinSmall(g *Group, i raft.Index, t raft.Term) bool {
	stateBytes, yes := g.sole.KeepsAlone()
	if !yes {
		g.compaction.asked = g.compaction.total
		return false
	}
	g.compaction.fit(stateBytes)
	if !g.placed {
		// The state machine was restored, and its applied index is unknown until it applies a command.
		if !g.canSendNewest() { // a peer would wait for that command, which may need the peer for a quorum
			return false
		}
		g.compaction.postpone()
		return true
	}
	keep := spare{upTo: cmp.Or(g.compaction.share, max(g.compaction.options.LogBytes, stateBytes)), after: g.outgoingAt}
	previous, _ := g.host.snapshots.End(g.id)
	a.host.snapshotter.put(snapshotWork{
		group:   g,
		meta:    snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.machineAt, Small: true},
		write:   withSessions(g.sessions.Pin(), g.place.write),
		compact: g.compaction.beginSmall(previous),
		spare:   keep,
	})
	return true
}

// canSendNewest reports whether the newest snapshot is neither known to be corrupt nor of a former cluster.
func (g *Group) canSendNewest() bool {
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

// spare says how much of the log is kept to spare other members a snapshot.
type spare struct {
	upTo  int64         // bytes of log
	after [2]raft.Index // of outgoing snapshots, ascending
}

// noteOutgoing records that a peer will continue from entry i. An earlier index that is still in the log is kept too:
// a snapshot for one member and a checkpoint for another can be in flight together.
func (g *Group) noteOutgoing(i raft.Index) {
	if g.outgoingAt[0] < g.Status().FirstIndex {
		g.outgoingAt[0] = g.outgoingAt[1]
	}
	g.outgoingAt[1] = i
}

// compact compacts the log up to i. While the log is smaller than spare allows, it retains what a peer still needs;
// beyond that a snapshot is cheaper. But a peer that is receiving an outgoing snapshot continues from there, so the
// entries after it are retained until the log has grown that much again.
func (g *Group) compact(i raft.Index, s spare) {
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
