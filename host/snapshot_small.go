package host

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// SoleKeeper is a further interface for a Durable machine whose state need not be on this member a second time.
// While it says so, the log is compacted by small snapshots: they hold what the host keeps itself, and the place
// that the machine's state had when it was synced. A member that needs a whole snapshot is sent one that is made
// for it: see snapshot_outgoing.go.
//
// What the machine gives up is the copy of its state. If its disk loses what was synced, the state comes from
// another member: see snapshot_refill.go.
type SoleKeeper interface {
	Durable
	// KeepsAlone reports whether the machine is content with small snapshots from now on, and about how many bytes
	// a whole one would have. The applier asks before each compaction.
	KeepsAlone() (stateBytes int64, yes bool)
}

// ErrStateLost is wrapped by the error of Join for a machine that lacks what it had synced, if neither this member nor
// any other has a copy of it.
var ErrStateLost = errors.New("the state machine has lost its state")

// ErrStateElsewhere is wrapped by the error of LoadFolder for a machine that does not have the state itself, if the
// folder does not have it either.
var ErrStateElsewhere = errors.New("the state is not in the data directory: the state machine keeps it in files of " +
	"its own")

// place is the last entry that is part of a machine's state, as the machine says it.
type place struct {
	index raft.Index
	term  raft.Term
}

const placeBytes = 16

// write writes the place: what a small snapshot has instead of the machine's state.
func (p place) write(w io.Writer) error {
	b := binary.LittleEndian.AppendUint64(nil, uint64(p.index))
	_, err := w.Write(binary.LittleEndian.AppendUint64(b, uint64(p.term)))
	return err
}

// readPlace returns the place that the machine's state had when a small snapshot was made.
func readPlace(snapshots *snapshot.Store, m snapshot.Meta) (p place, err error) {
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
		return p, fmt.Errorf("read the snapshot at %d: %w", m.Index, err)
	}
	le := binary.LittleEndian
	return place{raft.Index(le.Uint64(b)), raft.Term(le.Uint64(b[8:]))}, nil
}

// goesOn returns an error unless a machine with this place can go on from a small snapshot, which was made when
// the machine was at the place had. No command came between had and the snapshot.
func (p place) goesOn(had place, m snapshot.Meta) error {
	switch {
	case p == had || p.index > m.Index:
		return nil
	case p.index < had.index:
		return fmt.Errorf("%w: it had synced entry %d, and is now at entry %d", ErrStateLost, had.index, p.index)
	}
	return fmt.Errorf("the state machine is at entry %d, term %d, and had synced entry %d, term %d: it is of another "+
		"history; put back the state that belongs to this data directory, or replace this member",
		p.index, p.term, had.index, had.term)
}

// chooseSnapshot returns the snapshot from which a member goes on whose newest one is small: the newest that the
// machine has the state for. A machine that has lost the last of what it had synced is brought forward by the log, as
// long as that goes back to an earlier snapshot, or to its first entry. Then ok is false. If the log does not, the
// machine needs a state: see snapshot_refill.go.
func (g *Group) chooseSnapshot(s *raft.LogState, newest snapshot.Meta) (m snapshot.Meta, ok bool, err error) {
	for _, m := range slices.Backward(g.host.snapshots.List(g.id)) {
		if m.Index < s.First-1 {
			break
		}
		if !m.Small {
			return m, true, nil
		}
		had, err := readPlace(g.host.snapshots, m)
		if err == nil {
			err = g.place.goesOn(had, m)
		}
		switch {
		case err == nil:
			return m, true, nil
		case !errors.Is(err, ErrStateLost):
			return m, false, fmt.Errorf("balsa: %s: %w", g.host.config.Dir, err)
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

// pinSmall has the snapshotter make a small snapshot as of entry i, of term t, the last one that was applied. It
// reports false if the machine wants a whole one, or only a whole one can be made.
func (a *Applier) pinSmall(g *Group, i raft.Index, t raft.Term) bool {
	stateBytes, yes := g.sole.KeepsAlone()
	if !yes {
		g.compaction.asked = g.compaction.total
		return false
	}
	g.compaction.fit(stateBytes)
	if !g.placed {
		// The machine was restored, and its place is not known before it executes a command.
		if !g.canSendNewest() { // a peer would wait for that command, which may need the peer for a quorum
			return false
		}
		g.compaction.postpone()
		return true
	}
	keep := spare{upTo: cmp.Or(g.compaction.share, max(g.compaction.options.LogBytes, stateBytes)), after: g.offered}
	a.host.snapshotter.put(snapshotWork{
		group:   g,
		meta:    snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.machineAt, Small: true},
		write:   withSessions(g.sessions.Pin(), g.place.write),
		compact: g.compaction.begin(),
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
	upTo  int64      // bytes of log
	after raft.Index // of the last offer
}

// compact lets the log forget the entries up to i. As long as it has fewer bytes than spare says, it keeps what a
// peer still lacks. It is never kept for longer, because a snapshot would then cost less than the log. But a peer that
// is being sent an offer goes on from there: what comes after the offer is kept until the log has grown so far again.
func (g *Group) compact(i raft.Index, s spare) {
	switch {
	case g.host.log.GroupBytes(g.id) < s.upTo:
		i = g.raft.HeldByAll(i)
	case s.after >= g.raft.Status().FirstIndex:
		i = min(i, s.after)
	}
	g.raft.Compact(i)
}
