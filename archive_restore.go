package balsa

import (
	"context"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/node"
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
	Revision int64     // in a server's archive; zero in an application's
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

// ArchiveTarget selects the moment to restore: by at most one of Index and Time, or else the newest.
type ArchiveTarget struct {
	Group    GroupID // of a Host; zero for a cluster that Open has started
	History  string  // by default the current one
	Index    Index
	Time     time.Time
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
	ranges, err := a.internal().Ranges(ctx, group)
	return convertAll(ranges, archiveRangeOf), err
}

// Verify downloads all objects of a group, checks their checksums, and returns their number. It also fails if
// segments were deleted. It needs no key. For a trial restore use ReplayArchive.
func (a *Archive) Verify(ctx context.Context, group GroupID) (objects int, err error) {
	return a.internal().Verify(ctx, group)
}

// Promote makes a history of a group the current one, which a restore takes by default. history may be a prefix of its
// ID. Clusters that write other histories keep running, and report that theirs is not current.
func (a *Archive) Promote(ctx context.Context, group GroupID, history string) error {
	return a.internal().Promote(ctx, group, history)
}

// ReplayArchive loads the state at a target into an empty state machine: a full backup, and the log after it. If backup
// is not nil, it then writes that state and its sessions there as Node.Backup does, for Restore or Host.Restore.
func ReplayArchive[C, R any](
	ctx context.Context, a *Archive, t ArchiveTarget, machine StateMachine[C, R], backup io.Writer,
) (ReplayResult, error) {
	m, err := adapt(machine)
	if err != nil {
		return ReplayResult{}, err
	}
	replayed, err := node.ReplayArchive(ctx, a.internal(), t.internal(), m, backup)
	return replayResultOf(replayed), err
}

// RestoreArchive is Restore from an Archive: it creates the data directory of a member of a new cluster, with the state
// at a target. scratch is an empty state machine for the replay; pass another empty one to Open.
//
//	_, err := balsa.RestoreArchive(ctx, config, archive, balsa.ArchiveTarget{Time: yesterday}, newMachine())
//
// If config.Dir belongs to a member already, it fails with ErrDataDirNotEmpty before it contacts the store.
func RestoreArchive[C, R any](
	ctx context.Context, config Config, a *Archive, t ArchiveTarget, scratch StateMachine[C, R],
) (ReplayResult, error) {
	m, err := adapt(scratch)
	if err != nil {
		return ReplayResult{}, err
	}
	replayed, err := node.RestoreArchive(ctx, config.internal(), a.internal(), t.internal(), m)
	return replayResultOf(replayed), err
}
