package host

import (
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// ArchiveSource returns the group as an uploader reads it. wait blocks until done is closed, or fails.
func (g *Group) ArchiveSource(wait func(ctx context.Context, done <-chan struct{}) error) archive.Source {
	return archiveSource{g, wait}
}

type archiveSource struct {
	group *Group
	wait  func(context.Context, <-chan struct{}) error
}

func (s archiveSource) Leads() raft.Term {
	if g := s.group; g.Err() == nil && raft.NodeID(g.leader.Load()) == g.host.config.ID {
		return raft.Term(g.term.Load())
	}
	return 0
}

func (s archiveSource) Term() raft.Term {
	if s.group.leader.Load() == 0 {
		return 0
	}
	return raft.Term(s.group.term.Load())
}

func (s archiveSource) Addresses() []string {
	return archive.Addresses(s.group.Configuration().Configuration)
}

func (s archiveSource) Incarnations() []uint64 {
	all := []uint64{s.group.host.Identity().Incarnation}
	for _, m := range s.group.Configuration().Members {
		if m.Incarnation != 0 && !slices.Contains(all, m.Incarnation) {
			all = append(all, m.Incarnation)
		}
	}
	return all
}

func (s archiveSource) Barrier(ctx context.Context) error {
	r, err := s.group.Read(Linearizable)
	if err != nil {
		return err
	}
	if err := s.wait(ctx, r.Done()); err != nil {
		r.Abandon()
		return err
	}
	_, err = r.Index()
	return err
}

func (s archiveSource) Entries(from, to raft.Index, bytesMax uint64) ([]raft.Entry, error) {
	g := s.group
	if err := g.Err(); err != nil {
		return nil, errorf("%w: %w", archive.ErrSourceStopped, err)
	}
	es, err := g.host.log.Entries(g.id, from, to, bytesMax)
	g.host.checkLog(err)
	if errors.Is(err, wal.ErrNotFound) {
		return nil, archive.ErrCompacted
	}
	return es, err
}

func (s archiveSource) Fingerprints() (own []lineage.Fingerprint) {
	for _, f := range s.group.host.reverts.Fingerprints() {
		if f.Group == s.group.id {
			f.Group = 0
			own = append(own, f)
		}
	}
	return own
}

func (archiveSource) Command(e raft.Entry) (command []byte, ok bool) {
	switch {
	case e.Type != raft.EntryCommand || len(e.Data) < HeaderBytes:
		return nil, false
	case session.IsEntry(e.Data):
		return session.CommandOf(&e)
	}
	return e.Data[HeaderBytes:], true
}

func (s archiveSource) Pin(ctx context.Context) (archive.Pinned, error) {
	minIndex := max(s.group.timeline.Last().Index, 1)
	t := &SnapshotRequest{future: newFuture(), group: s.group, minIndex: minIndex, streams: true}
	s.group.wait(t)
	defer t.Close()
	if err := s.wait(ctx, t.Done()); err != nil {
		return archive.Pinned{}, err
	}
	if t.Err() != nil {
		return archive.Pinned{}, t.Err()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	pinned := *t.pinned
	t.pinned = nil
	return pinned, nil
}
