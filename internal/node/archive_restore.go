package node

import (
	"context"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
)

type ArchivePoint = archive.Point

type ArchiveRange = archive.Range

type ArchiveTarget struct {
	Group    GroupID
	History  string
	Index    Index
	Time     time.Time
	Revision int64
	Progress func(host.Progress)
}

type ReplayResult struct {
	History string
	ArchivePoint
	Full     ArchivePoint
	Entries  uint64
	Compared uint64
}

func (a *Archive) Ranges(ctx context.Context, group GroupID) ([]ArchiveRange, error) {
	objects, err := a.open(group)
	if err != nil {
		return nil, err
	}
	ranges, err := objects.Ranges(ctx)
	return ranges, archiveError(err)
}

func (a *Archive) Verify(ctx context.Context, group GroupID) (objects int, err error) {
	o, err := a.open(group)
	if err != nil {
		return 0, err
	}
	objects, err = o.Verify(ctx, nil)
	return objects, archiveError(err)
}

func (a *Archive) Promote(ctx context.Context, group GroupID, history string) error {
	o, err := a.open(group)
	if err != nil {
		return err
	}
	_, err = o.Promote(ctx, history, time.Now())
	return archiveError(err)
}

func archiveError(err error) error {
	if err == nil {
		return nil
	}
	return errorf("balsa: %w", err)
}

func ReplayArchive[C, R any](
	ctx context.Context, a *Archive, t ArchiveTarget, machine StateMachine[C, R], backup io.Writer,
) (ReplayResult, error) {
	objects, err := a.open(t.Group)
	if err != nil {
		return ReplayResult{}, err
	}
	sink := host.NewArchiveSink(newMachine(machine), machine.Revision, t.Progress)
	target := archive.Target{History: t.History, Index: t.Index, Time: t.Time, Revision: t.Revision}
	r, err := objects.Replay(ctx, target, sink)
	if err == nil && backup != nil {
		b := host.Backup{
			Cluster: r.Cluster, Member: r.Member, Group: max(t.Group, process.SoleGroup),
			Index: r.Last.Index, Term: r.Last.Term, Time: r.Last.Time, Machine: machine.name(),
		}
		if b.Members, err = raft.DecodeConfiguration(r.Configuration); err == nil {
			err = pipe(ctx, sink.WriteState, func(state io.Reader) error { return b.Write(backup, state) })
		}
	}
	if err != nil {
		return ReplayResult{}, archiveError(err)
	}
	entries := uint64(r.Last.Index - r.Full.Index)
	return ReplayResult{r.History, r.Last, r.Full, entries, r.Compared}, nil
}

func RestoreArchive[C, R any](
	ctx context.Context, config Config, a *Archive, t ArchiveTarget, scratch StateMachine[C, R],
) (r ReplayResult, err error) {
	files := config.withDefaults().FS
	if _, err := host.ReadIdentity(files, config.Dir); err == nil {
		return r, errorf("balsa: %s is the data directory of a member: %w", config.Dir, host.ErrDataDirNotEmpty)
	}
	if _, err := config.bootstrapParams(InitialState{Write: func(io.Writer) error { return nil }}); err != nil {
		return r, err
	}
	objects, err := a.open(t.Group)
	if err != nil {
		return r, err
	}
	restorer := archive.Restorer{
		History: t.History, Addresses: archive.Addresses(config.configuration()), HasTarget: true, OwnBump: true,
	}
	chosen, err := objects.Choose(ctx, restorer)
	if t.History = chosen.History; err != nil {
		return r, archiveError(err)
	}
	err = pipe(ctx, func(w io.Writer) (err error) {
		r, err = ReplayArchive(ctx, a, t, scratch, w)
		return err
	}, func(backup io.Reader) error {
		_, err := Restore(config, backup)
		return err
	})
	if err != nil {
		return ReplayResult{}, err
	}
	id, err := host.ReadIdentity(files, config.Dir)
	if err != nil {
		return ReplayResult{}, err
	}
	origin := archive.OriginAt(r.History, r.ArchivePoint)
	return r, archiveError(origin.Write(files, config.Dir, id.ClusterID))
}

// pipe connects write to read, and returns the error of the one that fails first.
func pipe(ctx context.Context, write func(io.Writer) error, read func(io.Reader) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	r, w := io.Pipe()
	// Do not close with the cause: read could mistake an io.ErrUnexpectedEOF for the end of the stream.
	defer context.AfterFunc(ctx, func() { r.Close() })()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := write(w); err != nil {
			fail(err)
			return
		}
		w.Close()
	}()
	if err := read(r); err != nil {
		fail(err)
	}
	<-done
	return context.Cause(ctx)
}
