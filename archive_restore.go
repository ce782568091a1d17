package balsa

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
)

// The errors of reading an Archive wrap one of these, ErrBadBackup for corruption, or the store's error.
var (
	// ErrArchiveEmpty reports a store that was reached, and has no full backup.
	ErrArchiveEmpty = archive.ErrEmpty
	// ErrNotArchived reports a target that is too old, too new, or in a gap. The text names the nearest restorable one.
	ErrNotArchived = archive.ErrNotArchived
	// ErrAmbiguousHistory reports backups of unrelated clusters, or of two that ran at once. Set ArchiveTarget.History,
	// or call Archive.Promote.
	ErrAmbiguousHistory = archive.ErrAmbiguous
	// ErrArchiveEncrypted reports that Archive.Decrypt is missing, or has the wrong key.
	ErrArchiveEncrypted = archive.ErrEncrypted
)

// ArchivePoint is a restorable moment: the state after one log entry.
type ArchivePoint struct {
	Index    Index
	Term     Term
	Time     time.Time // by the clock of the member that archived it
	Revision int64     // of a kv.Store; zero for other state machines
}

// ArchiveRange is a period in which every moment is restorable. Two ranges of one history have a gap between them.
type ArchiveRange struct {
	// History identifies one unbroken log. A cluster that is bootstrapped, restored, recovered or reverted starts a new
	// history, and never prunes the earlier ones.
	History    string
	Cluster    uint64
	Current    bool // a restore takes this history by default
	Encrypted  bool
	From, To   ArchivePoint
	Full       []ArchivePoint // its full backups
	StateBytes int64          // of the last of them, uncompressed
}

// ArchiveTarget selects the moment to restore: by at most one of Index, Time and Revision, or else the newest.
type ArchiveTarget struct {
	Group    GroupID // of a Host; zero for a cluster that Open has started
	History  string  // by default the current one
	Index    Index
	Time     time.Time
	Revision int64          // only for a kv.Store
	Progress func(Progress) // optional
}

// ReplayResult describes a state that was restored from an Archive.
type ReplayResult struct {
	History string
	ArchivePoint
	Full     ArchivePoint // the full backup from which the replay started
	Entries  uint64       // replayed after it
	Compared uint64       // those whose digests (Entry.SetDigest) were compared with the cluster's
}

// Ranges returns what is restorable, oldest first. group is as in ArchiveTarget. It needs no key.
func (a *Archive) Ranges(ctx context.Context, group GroupID) ([]ArchiveRange, error) {
	objects, err := a.open(group)
	if err != nil {
		return nil, err
	}
	found, err := objects.Ranges(ctx)
	var ranges []ArchiveRange
	for _, r := range found {
		var full []ArchivePoint
		for _, p := range r.Full {
			full = append(full, ArchivePoint(p))
		}
		ranges = append(ranges, ArchiveRange{
			r.History, r.Cluster, r.Current, r.Encrypted, ArchivePoint(r.From), ArchivePoint(r.To), full, r.StateBytes,
		})
	}
	return ranges, archiveError(err)
}

// Verify downloads all objects of a group, checks their checksums, and returns their number. It also fails if
// segments were deleted. It needs no key. For a trial restore use ReplayArchive.
func (a *Archive) Verify(ctx context.Context, group GroupID) (objects int, err error) {
	o, err := a.open(group)
	if err != nil {
		return 0, err
	}
	objects, err = o.Verify(ctx, nil)
	return objects, archiveError(err)
}

// Promote makes a history of a group the current one, which a restore takes by default. history may be a prefix of its
// ID. Clusters that write other histories keep running, and report that theirs is not current.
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

// ReplayArchive loads the state at a target into an empty state machine: a full backup, and the log after it. If backup
// is not nil, it then writes that state and its sessions there as Node.Backup does, for Restore or Host.Restore.
func ReplayArchive[C, R any](
	ctx context.Context, a *Archive, t ArchiveTarget, machine StateMachine[C, R], backup io.Writer,
) (ReplayResult, error) {
	objects, err := a.open(t.Group)
	if err != nil {
		return ReplayResult{}, err
	}
	m, err := newMachine(machine)
	if err != nil {
		return ReplayResult{}, err
	}
	sink := host.NewArchiveSink(m, m.revision(), t.Progress)
	target := archive.Target{History: t.History, Index: t.Index, Time: t.Time, Revision: t.Revision}
	r, err := objects.Replay(ctx, target, sink)
	if err == nil && backup != nil {
		b := host.Backup{
			Cluster: r.Cluster, Member: r.Member, Group: max(t.Group, node.SoleGroup),
			Index: r.Last.Index, Term: r.Last.Term, Time: r.Last.Time, Machine: fmt.Sprintf("%T", machine),
		}
		if b.Members, err = raft.DecodeConfiguration(r.Configuration); err == nil {
			err = pipe(ctx, sink.WriteState, func(state io.Reader) error { return b.Write(backup, state) })
		}
	}
	if err != nil {
		return ReplayResult{}, archiveError(err)
	}
	entries := uint64(r.Last.Index - r.Full.Index)
	return ReplayResult{r.History, ArchivePoint(r.Last), ArchivePoint(r.Full), entries, r.Compared}, nil
}

// RestoreArchive is Restore from an Archive: it creates the data directory of a member of a new cluster, with the state
// at a target. scratch is an empty state machine for the replay; pass another empty one to Open.
//
//	_, err := balsa.RestoreArchive(ctx, config, archive, balsa.ArchiveTarget{Time: yesterday}, newMachine())
//
// If config.Dir belongs to a member already, it fails with ErrDataDirNotEmpty before it contacts the store.
func RestoreArchive[C, R any](
	ctx context.Context, config Config, a *Archive, t ArchiveTarget, scratch StateMachine[C, R],
) (r ReplayResult, err error) {
	files := config.withDefaults().FS
	if _, err := host.ReadIdentity(files, config.Dir); err == nil {
		return r, errorf("balsa: %s is the data directory of a member: %w", config.Dir, ErrDataDirNotEmpty)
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
	origin := archive.OriginAt(r.History, archive.Point(r.ArchivePoint))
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
