package host

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/digest"
	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

// markApplied records a batch in the timeline. It must come before the batch is visible to reads: the uploader compares
// the timeline with the archive after a read barrier.
func (g *applierGroup) markApplied(es []raft.Entry) {
	switch last := &es[len(es)-1]; {
	case g.shared.timeline == nil || last.Index < g.resumeIndex: // the state is that of a later entry
	case es[0].Index <= g.resumeIndex:
		g.shared.timeline.Skipped(last.Index, last.Term)
	default:
		g.shared.timeline.Applied(es[0].Index, last.Index, last.Term, sumDigests(g.entries))
	}
}

// markRestored is markApplied for a snapshot.
func (g *applierGroup) markRestored(i raft.Index, t raft.Term) {
	if g.shared.timeline != nil && i >= g.resumeIndex {
		g.shared.timeline.Skipped(i, t)
	}
}

// markCommit records in the timeline when the leader commits. It must come before any message says so.
func (g *shardGroup) markCommit() {
	if g.shared.timeline != nil && g.raft.Leader() == g.host.config.ID {
		g.shared.timeline.Leads(g.raft.Term(), g.raft.Status().CommitIndex)
	}
}

// sumDigests is stored in archives, so it must not change.
func sumDigests(batch []Entry) (sum archive.Digest) {
	for i := range batch {
		if d := batch[i].Digest; d.Version != 0 {
			sum.Version = max(sum.Version, d.Version)
			sum.Sum += digest.Mix64(d.Sum + digest.Mix64(uint64(batch[i].Index)))
		}
	}
	return sum
}

// holdForArchive lowers a compaction index to retain unarchived entries, while the log is within its bound. A repair,
// or a shared WAL over its bound, sets a quota of one byte, and must not wait for the archive.
func (g *shardGroup) holdForArchive(i raft.Index, s retention) raft.Index {
	if g.shared.timeline == nil || s.upTo == 1 {
		return i
	}
	o := &g.host.config.Compaction
	trigger := o.LogBytes
	if trigger > 1<<50 { // the application triggers snapshots itself, and the log would have no bound
		trigger = 0
	}
	usual := max(trigger, g.shared.snapshots.size.Load(), s.upTo) + o.TailBytes
	if from, ok := g.shared.timeline.Needed(g.host.log.GroupBytes(g.id) - usual); ok {
		return min(i, max(from, 1)-1)
	}
	return i
}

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

func (s archiveSource) Pin(ctx context.Context) (archive.Pinned, error) {
	t := &Taking{future: newFuture(), group: s.group, minIndex: max(s.group.timeline.Last().Index, 1), streams: true}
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

// pinStream pins the state at m for a caller that writes it on its own goroutine.
func (g *applierGroup) pinStream(t *Taking, m snapshot.Meta) {
	write, concurrent, err := g.machine.(capability.Archived).SnapshotForArchive()
	if err != nil {
		t.settle(m, nil, err)
		return
	}
	write = directory.WithSessions(g.sessions.Pin(), write)
	p := &archive.Pinned{Point: g.shared.timeline.PointAt(m.Index, m.Term), Configuration: m.Configuration, Write: write}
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

// ArchiveSink feeds a state machine from an archive, as a Group does from its log.
type ArchiveSink struct {
	l        loader
	revision func() int64
	progress func(Progress)
}

// NewArchiveSink returns the sink of a state machine. revision and progress may be nil.
func NewArchiveSink(machine Machine, revision func() int64, progress func(Progress)) *ArchiveSink {
	return &ArchiveSink{loader{machine: machine, sessions: session.NewTable()}, revision, progress}
}

// Restore implements archive.Sink.
func (s *ArchiveSink) Restore(r io.Reader, at archive.Point) error {
	if err := s.l.restoreSessions(r, at.Index); err != nil {
		return err
	}
	return restoreMachine(s.l.machine, r, at.Index, at.Term)
}

// Apply implements archive.Sink.
func (s *ArchiveSink) Apply(entries []raft.Entry) (archive.Digest, error) {
	err := s.l.apply(entries)
	return sumDigests(s.l.batch), err
}

// Revision implements archive.Sink.
func (s *ArchiveSink) Revision() int64 {
	if s.revision == nil {
		return 0
	}
	return s.revision()
}

// Progress implements archive.Sink.
func (s *ArchiveSink) Progress(log bool, done, total int64) {
	phase := RestoringSnapshot
	if log {
		phase = ExecutingLog
	}
	if s.progress != nil {
		s.progress(Progress{phase, done, total})
	}
}

// WriteState writes the sessions and the state, as Backup.Write reads them.
func (s *ArchiveSink) WriteState(w io.Writer) error {
	write, err := s.l.machine.Snapshot()
	if err != nil {
		return err
	}
	return directory.WithSessions(s.l.sessions.Pin(), write)(w)
}
