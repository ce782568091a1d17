package balsa

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// State is the initial state of a new cluster: see RestoreFolder.
type State struct {
	// Write writes the state in the format that StateMachine.Restore reads. It is a function that StateMachine.Snapshot
	// has returned, or one that copies such output. It is required, and called exactly once.
	Write func(io.Writer) error
	// Check, if set, verifies the state as it is read back from the data directory. If it returns an error,
	// RestoreFolder fails, and the member cannot start with this state.
	Check func(io.Reader) error
	// Index is the log index of the state; the log continues after it. Zero means 1. It matters to state machines that
	// store indexes, and to clients with sessions. For those, set it to the last index that was in use,
	// Folder.LastIndex, so that no index is reused.
	Index Index
	// Term is the term of that entry, Folder.LastTerm. Zero means 1. Index and Term matter to a Durable state machine
	// that is not a RestorerAt: the applied index in its state must not be ahead of the log.
	Term Term
	// Install, if set, is called before Write, while the directory is locked and no member can start in it. A Durable
	// state machine can build its files there, at Index and Term, in place of those of an interrupted call. A
	// SoleKeeper may report that they are the sole copy: the output of Write then only determines the cluster ID and
	// is not stored, and Check is not called.
	Install func() (soleCopy bool, err error)
}

// ErrFolderInUse reports a data directory that is not empty. It is wrapped by the errors of Restore and RestoreFolder.
// Use another directory, or empty this one.
var ErrFolderInUse = host.ErrFolderInUse

// RestoreFolder creates the data directory of a member of a new cluster with an initial state: that of a backup, of a
// lost cluster, or of another system. Open then starts the member with the same Config.
//
//	err := balsa.RestoreFolder(config, balsa.State{Write: func(w io.Writer) error {
//		_, err := io.Copy(w, backup)
//		return err
//	}})
//
// There are two ways to bootstrap several members. Either call RestoreFolder on each server of config.Members, with the
// same Members, ClusterID and byte-identical State. Or call it for a single member, and let the others join
// (Config.Join).
//
// Members with different initial states, or with none, belong to different clusters: they reject each other, and log
// why. Members of the source cluster are rejected too. But two clusters with the same state and the same Members, if
// there are several, are indistinguishable. Give the second one another ClusterID if the first may still be running.
//
// The directory must be new or empty. If the call fails or its process is killed, no member can start in the directory:
// call it again, or delete the directory. A Durable state machine must not have state of its own yet.
//
// It reads only Dir, FS, ID, ClusterID and Members of config.
func RestoreFolder(config Config, s State) error {
	b, err := config.bootstrapParams(s)
	if err != nil {
		if s.Write != nil {
			// Write may have to release something, so it is called in any case.
			s.Write(failingWriter{err})
		}
		return err
	}
	_, err = host.Begin(config.withDefaults().FS, config.Dir, b)
	return err
}

func (c Config) bootstrapParams(s State) (host.Beginning, error) {
	switch {
	case s.Write == nil:
		return host.Beginning{}, errors.New("balsa: State.Write is nil: nothing would be restored")
	case c.Join == 0 && len(c.Members) == 0:
		return host.Beginning{}, errors.New("balsa: Config.Members is empty: set it to the restored cluster's members")
	case c.Join != 0:
		return host.Beginning{}, errors.New("balsa: Config.Join is set: a restore bootstraps a new cluster, which " +
			"needs Config.Members; a member that joins receives the state from the leader")
	}
	// Every member is restored with the same addresses, so Config.Advertise cannot correct an unreachable one.
	for _, m := range c.Members {
		if err := transport.CheckAdvertise(m.Address); err != nil {
			return host.Beginning{}, errorf("balsa: the address of member %x is not reachable by peers: set it "+
				"in Config.Members: %w", uint64(m.ID), err)
		}
	}
	if err := c.withDefaults().validate(); err != nil {
		return host.Beginning{}, err
	}
	return host.Beginning{
		Group: soleGroup, ID: c.ID, ClusterID: c.Cluster(), Members: c.configuration().WithLabels(c.labels()),
		Index: s.Index, Term: s.Term, State: s.Write, Check: s.Check, Install: s.Install, Rand: newRand(),
	}, nil
}

// failingWriter fails every write with err.
type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }

// LoadFolder loads the data directory of a stopped member into an empty state machine: the newest snapshot, and all
// commands after it. It does not modify the directory. Use it to inspect a member's data, or for an offline backup:
//
//	folder, err := balsa.LoadFolder(config, machine)
//	write, err := machine.Snapshot()
//	err = write(file)
//
// If the member's state machine is a SoleKeeper, the directory may not contain the state (Folder.StateElsewhere). Then
// pass a state machine that is opened on a copy of the member's files: LoadFolder applies every command in the log, and
// the member could not start with the result. Any other state machine is rejected with ErrStateElsewhere.
//
// The last commands may be uncommitted: see Folder. LoadFolder fails as ReadFolder does, and rejects the data directory
// of a Host. It reads only Dir, FS and Progress of config.
func LoadFolder[C, R any](config Config, user StateMachine[C, R]) (Folder, error) {
	m, err := newMachine(user)
	if err != nil {
		return Folder{}, err
	}
	data, err := host.LoadFolder(config.withDefaults().FS, config.Dir, soleGroup, m.forHost(), config.Progress)
	if err != nil {
		return Folder{}, noDataDir(config.Dir, err)
	}
	f, err := config.folder(data)
	if err == nil && f.Groups != nil {
		return Folder{}, fmt.Errorf("balsa: %s is the data directory of a host with many groups: "+
			"open it with OpenHost, and read a group by Join or Node.Backup", config.Dir)
	}
	return f, err
}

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

// Replayed describes a state that was restored from an Archive.
type Replayed struct {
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
) (Replayed, error) {
	objects, err := a.open(t.Group)
	if err != nil {
		return Replayed{}, err
	}
	m, err := newMachine(machine)
	if err != nil {
		return Replayed{}, err
	}
	sink := host.NewArchiveSink(m.forHost(), m.revision(), t.Progress)
	target := archive.Target{History: t.History, Index: t.Index, Time: t.Time, Revision: t.Revision}
	r, err := objects.Replay(ctx, target, sink)
	if err == nil && backup != nil {
		b := host.Backup{
			Cluster: r.Cluster, Member: r.Member, Group: max(t.Group, soleGroup),
			Index: r.Last.Index, Term: r.Last.Term, Time: r.Last.Time, Machine: fmt.Sprintf("%T", machine),
		}
		if b.Members, err = raft.DecodeConfiguration(r.Configuration); err == nil {
			err = pipe(ctx, sink.WriteState, func(state io.Reader) error { return b.Write(backup, state) })
		}
	}
	if err != nil {
		return Replayed{}, archiveError(err)
	}
	entries := uint64(r.Last.Index - r.Full.Index)
	return Replayed{r.History, ArchivePoint(r.Last), ArchivePoint(r.Full), entries, r.Compared}, nil
}

// RestoreArchive is Restore from an Archive: it creates the data directory of a member of a new cluster, with the state
// at a target. scratch is an empty state machine for the replay; pass another empty one to Open.
//
//	_, err := balsa.RestoreArchive(ctx, config, archive, balsa.ArchiveTarget{Time: yesterday}, newMachine())
//
// If config.Dir belongs to a member already, it fails with ErrFolderInUse before it contacts the store.
func RestoreArchive[C, R any](
	ctx context.Context, config Config, a *Archive, t ArchiveTarget, scratch StateMachine[C, R],
) (r Replayed, err error) {
	files := config.withDefaults().FS
	if _, err := host.ReadIdentity(files, config.Dir); err == nil {
		return r, errorf("balsa: %s is the data directory of a member: %w", config.Dir, ErrFolderInUse)
	}
	if _, err := config.bootstrapParams(State{Write: func(io.Writer) error { return nil }}); err != nil {
		return r, err
	}
	objects, err := a.open(t.Group)
	if err != nil {
		return r, err
	}
	restorer := archive.Restorer{History: t.History, Addresses: archive.Addresses(config.configuration())}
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
		return Replayed{}, err
	}
	id, err := host.ReadIdentity(files, config.Dir)
	if err != nil {
		return Replayed{}, err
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
