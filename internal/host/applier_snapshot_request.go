package host

import (
	"io"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
)

// handleRequest has the snapshotter write the snapshot that a caller has requested.
func (g *applierGroup) handleRequest(t *SnapshotRequest) {
	newest, _, _ := g.host.snapshots.Latest(g.id)
	switch {
	case !t.isCopy && !t.streams && newest.Index >= t.minIndex:
		t.settle(newest, nil, nil)
		return
	case !g.canPin() || g.processed < t.minIndex:
		t.postpone()
		return
	}
	i, term := g.processed, g.lastTerm()
	switch m := (snapshot.Meta{Group: g.id, Index: i, Term: term, Configuration: g.appliedConfig}); {
	case t.streams:
		g.pinStream(t, m)
		return
	case t.isCopy:
		g.pinCopy(t, m)
		return
	}
	if g.features.KeepsAlone != nil && g.pinSmall(i, term) {
		if !g.hasPosition { // nothing was applied since the restore, and there is no other snapshot
			t.settle(newest, nil, nil)
			return
		}
	} else if err := g.pin(i, term, false); err != nil {
		t.settle(newest, nil, err)
		return
	}
	// The snapshotter handles this after the snapshot.
	g.host.snapshotter.put(snapshotWork{group: g.shared, request: t})
}

// pinCopy has the snapshotter write a copy of the current state, at index m.Index.
func (g *applierGroup) pinCopy(t *SnapshotRequest, m snapshot.Meta) {
	write, err := g.machine.Snapshot()
	if err != nil {
		t.settle(m, nil, err)
		return
	}
	g.shared.snapshots.busy.Store(true)
	work := snapshotWork{
		group: g.shared, meta: m, write: directory.WithSessions(g.sessions.Pin(), write), request: t,
	}
	g.host.snapshotter.put(work)
}

// pinStream pins the state at m for a caller that writes it on its own goroutine.
func (g *applierGroup) pinStream(t *SnapshotRequest, m snapshot.Meta) {
	write, concurrent, err := g.features.SnapshotForArchive()
	if err != nil {
		t.settle(m, nil, err)
		return
	}
	write = directory.WithSessions(g.sessions.Pin(), write)
	point := g.shared.timeline.PointAt(m.Index, m.Term)
	p := &archive.Pinned{Point: point, Configuration: m.Configuration, Write: write}
	if !concurrent {
		g.shared.snapshots.busy.Store(true)
		p.Write = func(w io.Writer) error {
			defer g.shared.snapshots.done(0)
			return write(w)
		}
	}
	t.mu.Lock()
	t.pinned = p
	t.mu.Unlock()
	t.settle(m, nil, nil)
}
