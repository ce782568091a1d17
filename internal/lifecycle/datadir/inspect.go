package datadir

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// Kind is the state of a data directory. If several apply, it is the first.
type Kind string

// The values are those of the table in docs/internals/startup.md.
const (
	// RollingBack is in the middle of "balsa migrate rollback", which has to be run again.
	RollingBack Kind = "rolling back"
	// Etcd has etcd's files, or an incomplete migration. Mixed has a member, and also files of etcd, another member or
	// another placeholder. StrayEtcd would start empty although etcd has left data. Swapped has a restore in EtcdDir,
	// and the files of the member that it replaces. Inspect returns none of them: see InspectWithEtcd.
	Etcd, Mixed, StrayEtcd, Swapped Kind = "etcd", "mixed", "stray etcd", "swapped"
	// Moving is flat, and its files move to EtcdDir. Inspect returns it once the identity has moved.
	Moving Kind = "moving"
	// Forked has committed entries that the leader is missing. It may be the only copy, so nothing may replace it.
	Forked Kind = "lost write"
	// Discarding is in the middle of Replace, which has to be called again.
	Discarding Kind = "half replaced"
	// Recovering is in the middle of "balsa recover apply" or "abort", which has to be run again.
	Recovering Kind = "recovering"
	// Unreadable has an identity file that cannot be read, or is of a later version or of a partial restore.
	Unreadable Kind = "unreadable"
	// Restored has a committed Restore, which Install.Finish completes.
	Restored Kind = "restored"
	// Restoring has no identity yet, and a Restore that is not committed.
	Restoring Kind = "restoring"
	// Unidentified has a corrupt identity, or a WAL or snapshots without one.
	Unidentified Kind = "unidentified"
	// Empty has no member.
	Empty Kind = "empty"
	// Canceled was Pending, and has found another cluster in place of its own.
	Canceled Kind = "canceled recovery"
	// Fenced belongs to a cluster that a recovery has replaced.
	Fenced Kind = "fenced"
	// BootstrappedTwice has started a second cluster with the ID of an existing one.
	BootstrappedTwice Kind = "bootstrapped twice"
	// Superseded is not the directory, or lacks the peer key, that the cluster lists for its member.
	Superseded Kind = "superseded"
	// Reverted is an older copy of the member's directory.
	Reverted Kind = "reverted"
	// Diverged has a group whose state differs from the majority's.
	Diverged Kind = "diverged"
	// ForeignStore has the store of another directory.
	ForeignStore Kind = "foreign store"
	// NoWAL had a WAL, and has none of its segments. Their disk may not be mounted.
	NoWAL Kind = "no WAL"
	// Pending was created by "balsa recover apply", and its member has never started.
	Pending Kind = "pending recovery"
	// Usable has no marker that keeps it from starting. Its WAL, snapshots and store may still be corrupt.
	Usable Kind = "usable"
	// Unusable and ForeignFiles looked Usable, but a start or DetectSwap has found that condition. Inspect returns
	// neither.
	Unusable, ForeignFiles Kind = "unusable", "foreign files"
)

// State is what a member knows of itself, apart from its log and its secrets. Inspect reads it. Its invariants are:
//
//   - Kind follows from the other fields and from which entries exist. It is the first state that applies, so it may
//     hide Stop.Reason.
//   - Without a valid identity, Err is set, and Manifest, Stop and Facts are zero.
//   - Stop, Origin and Facts are those of this identity, and LastStart is that of the directory's current epoch. A file
//     that is left from another one reads as zero. The table says which events void each file.
//   - Zero means "not recorded", and proves nothing: a release may not have known the file.
//   - A failed read never reads as zero: Inspect fails. A corrupt file without a valid copy does, and then sets
//     RecordErr if it is that of Force or Facts. The host itself rejects a corrupt epoch, promise, fence or AloneFile.
//   - It is current only under the directory's lock, and until the host opens, which starts the next epoch.
type State struct {
	Dir  string // the member directory
	Kind Kind
	Err  error // from ReadManifest, or why it is Mixed, StrayEtcd, Unusable or ForeignFiles

	Manifest
	Stop
	LastStart LastStart
	Origin    Origin // of its cluster
	Force     Forced
	Facts     Facts
	// RecordErr is why Force or Facts cannot be read. A start without them could continue a history that must end.
	RecordErr error

	Replacing bool   // see ReplacingName
	Plan      string // if Recovering: the path of the plan
	LacksWAL  bool   // as in NoWAL, whatever the Kind
	Mirrored  bool   // it has MirrorDir, which 0.1.0 and 0.2.0 do not create; a full disk may leave it empty

	StoreOwner   Identity // see ClaimStore; zero if unknown
	BlocksEtcd   bool     // see BlockEtcd
	HasEtcdDir   bool     // etcd has its data in EtcdDir
	HasEtcdFiles bool     // in EtcdFilesDir

	// IsOverwritten: if Swapped, the old member's files are among the restore's in Dir. Otherwise they are flat.
	IsOverwritten bool
}

// Inspect reads the metadata of a data directory, which need not exist, and changes nothing. It fails only for an I/O
// error.
func Inspect(fsys vfs.FS, dir string) (State, error) { return inspectChecked(fsys, dir, inspect) }

// inspect reads the files that every directory may have, and derives the Kind. The order of the cases is their
// priority: an interrupted operation comes first, because it may have left any other file in any state.
func inspect(fsys vfs.FS, dir string) (s State, _ error) {
	names, err := List(fsys, dir)
	if err != nil {
		return s, err
	}
	has := func(name string) bool { return slices.Contains(names, name) }
	s = State{Dir: dir, Replacing: has(ReplacingName), Mirrored: has(MirrorDir), HasEtcdFiles: has(EtcdFilesDir)}
	s.Manifest, s.Err = ReadManifest(fsys, dir)
	if s.Err == nil {
		if s.Stop, err = readStop(fsys, dir, s.Manifest); err != nil {
			return s, err
		}
		s.Plan = committedPlan(fsys, dir, names)
		s.LacksWAL, err = LacksWAL(fsys, dir, s.Incarnation)
		if err != nil {
			return s, err
		}
	}
	if has(StoreDir) || has(EtcdDir) || fspath.Base(dir) == EtcdDir {
		s.readServerFiles(fsys)
	}
	s.readRecords(fsys, names)
	switch {
	case has(Rollback.Clearing):
		s.Kind = RollingBack
	case has(MoveName) && s.LacksIdentity() && !has(Replacement.Clearing):
		s.Kind = Moving
	case s.Reason() == Forked:
		s.Kind = Forked
	case has(Replacement.Clearing):
		s.Kind = Discarding
	case s.Plan != "":
		s.Kind = Recovering
	case errors.Is(s.Err, ErrCorrupt):
		s.Kind = Unidentified
	case ioError(s.Err) != nil:
		s.Kind = Unreadable
	case s.Err != nil:
		s.Kind, err = kindWithoutIdentity(fsys, dir, names)
	case has(Restore.Work) && isAlmostRestored(fsys, dir):
		s.Kind = Restored
	default:
		isPending := has(AppliedPlanName) && s.Origin.Kind == Recovered && IsUnstarted(fsys, dir)
		s.Kind = s.kindWithIdentity(isPending)
	}
	return s, err
}

// Is reports whether two inspections have found the same directory, in the same state.
func (s State) Is(o State) bool {
	return s.Dir == o.Dir && s.Kind == o.Kind && s.Identity == o.Identity && s.HasEtcdDir == o.HasEtcdDir
}

// LacksIdentity reports whether the identity file is missing, as opposed to valid, corrupt or unreadable.
func (s State) LacksIdentity() bool { return errors.Is(s.Err, fs.ErrNotExist) }

// isAlmostRestored reports whether a committed Restore has moved its identity into place.
func isAlmostRestored(fsys vfs.FS, dir string) bool {
	left, err := fsys.List(fspath.Join(dir, Restore.Filling))
	return err == nil && !slices.Contains(left, IdentityName)
}

// LacksWAL reports whether a directory that had a WAL has no segments. The summary alone cannot show that: a full disk
// removes it, and so does "rm -r wal*". Each start records itself in the history once its WAL exists.
func LacksWAL(fsys vfs.FS, dir string, incarnation uint64) (bool, error) {
	if has, err := hasFile(fsys, dir, LiveSegments); has || err != nil {
		return false, err
	}
	names, err := List(fsys, dir)
	has := func(name string) bool { return slices.Contains(names, name) }
	// Releases without a history leave only the epoch. A current release may have crashed between writing the epoch and
	// creating its first WAL.
	ranOldRelease := !has(MirrorDir) && has(epochFile.Name)
	if err != nil || has(SummaryName) || ranOldRelease {
		return err == nil, err
	}
	history, err := historyFile.Read(fsys, dir)
	if errors.Is(err, ErrCorrupt) {
		return true, nil
	}
	// A forced new cluster keeps the incarnation and the WAL.
	return len(history) >= identityBytes && identityOf(history).Incarnation == incarnation, ioError(err)
}

func (s *State) kindWithIdentity(isPending bool) Kind {
	switch reason := s.Reason(); {
	case reason == Fenced && isPending:
		return Canceled
	case reason != "":
		return reason
	case s.HasForeignStore():
		return ForeignStore
	case s.LacksWAL:
		return NoWAL
	case isPending:
		return Pending
	}
	return Usable
}

// HasForeignStore reports whether the store is of another directory. The incarnation is compared, because a forced new
// cluster keeps that, and a second bootstrap does not.
func (s State) HasForeignStore() bool {
	return s.Err == nil && s.StoreOwner != Identity{} && s.StoreOwner.Incarnation != s.Incarnation
}

// hasFile reports whether dir has a file that matches a pattern such as Segments.
func hasFile(fsys vfs.FS, dir, pattern string) (bool, error) {
	names, err := List(fsys, fspath.Join(dir, fspath.Dir(pattern)))
	return slices.ContainsFunc(names, func(name string) bool {
		matches, _ := path.Match(fspath.Base(pattern), name)
		return matches
	}), err
}

// readRecords reads the files that most directories lack, if they are among names.
func (s *State) readRecords(fsys vfs.FS, names []string) {
	if hasAny(names, releaseName, ServedName, originalName) {
		s.LastStart = readLastStart(fsys, s.Dir)
	}
	if hasAny(names, OriginName, archiveOriginName) {
		s.Origin = ReadOrigin(fsys, s.Dir, s.ClusterID)
	}
	if hasAny(names, forcedName) {
		s.Force, s.RecordErr = readForced(fsys, s.Dir)
	}
	if s.Err == nil && hasAny(names, factsName, factsName+copySuffix) {
		stored, err := readFacts(fsys, s.Dir, factsOwnerOf(s.Manifest))
		s.Facts, s.RecordErr = stored.Facts, cmp.Or(s.RecordErr, err)
	}
}

// committedPlan returns the path of the plan of a recovery that has not installed its identity, or "".
func committedPlan(fsys vfs.FS, dir string, names []string) (plan string) {
	for _, name := range names {
		if committed, _ := path.Match("recovery-*.*", name); committed {
			if waits, _ := exists(fsys, fspath.Join(dir, name, IdentityName)); waits {
				plan = fspath.Join(dir, name, PlanName)
			}
		}
	}
	return plan
}

func kindWithoutIdentity(fsys vfs.FS, dir string, names []string) (Kind, error) {
	if slices.Contains(names, Restore.Work) {
		staged, err := List(fsys, fspath.Join(dir, Restore.Work))
		if slices.Contains(staged, fspath.Base(Restore.Filling)) {
			return Restored, nil
		} else if err != nil || len(staged) > 0 {
			return Restoring, err
		}
	}
	for _, pattern := range []string{Segments, Snapshots} {
		if has, err := hasFile(fsys, dir, pattern); has || err != nil {
			return Unidentified, err
		}
	}
	return Empty, nil
}
