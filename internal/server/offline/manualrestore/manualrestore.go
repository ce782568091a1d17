// Package manualrestore is the logic of "balsa snapshot restore", "balsa backup restore" and their forms in etcdutl. It
// checks the target, chooses the source and the new revision, and has package restore write the data directory. A
// server that restores itself uses package autorestore instead.
package manualrestore

import (
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
)

// Restored describes a restored data directory.
type Restored struct {
	restore.Result
	// ArchivedRevision is the highest revision that is known to be in the cluster's archive, or zero.
	ArchivedRevision int64

	// FromSnapshot sets the following.
	Source Source
	// ArchiveMayHaveWrites means that the operator should compare the source with Target.BackupURL.
	ArchiveMayHaveWrites bool
}

// SourceRevision returns the revision that the source has.
func (r Restored) SourceRevision() int64 { return r.Revision - r.Raised }

// MayReuseRevisions reports whether the operator's own bump is too small for the archive's revisions.
func (r Restored) MayReuseRevisions() bool {
	return r.Revision <= r.ArchivedRevision && restore.Bump(r.Revision, r.ArchivedRevision) > 0
}

// FromSnapshot restores a snapshot file or a data directory. An error wraps a *restore.TargetError or a
// *restore.SourceError if one of the two has caused it.
func FromSnapshot(ctx context.Context, env offline.Env, t Target, from Snapshot) (Restored, error) {
	hasArchive, keepsRevisions := t.BackupURL != "", t.Options.IsExactCopy
	if hasArchive && !keepsRevisions {
		t.Options.Above = archives.RevisionMax(ctx, env, t.BackupURL)
	}
	source := &reader{Snapshot: from, program: env.Program, found: Source{Path: offline.SourceOf(from.Path)}}
	restored, err := t.create(ctx, env, func(o restore.Options) (restore.Result, error) {
		return restore.FromSnapshot(ctx, t.Config, restore.Snapshot{
			Path:          source.found.Path,
			EtcdWAL:       from.EtcdWAL,
			SkipHashCheck: from.SkipHashCheck,
			Progress:      func(done, total int64) { env.Progress.Step("reading "+from.Path, done, total) },
			Fallback:      source.readLiveCopy,
			OnRead:        source.noteDoubts,
		}, o)
	})
	if errors.Is(err, restore.ErrNoChecksum) {
		return Restored{}, noChecksum(from.Path)
	}
	if err != nil {
		return Restored{}, err
	}
	restored.Source = source.found
	restored.Source.LogWarnings = logWarnings(source.found.Path)
	// Without a revision the archive is empty, or its error was reported, and a second timeout would add nothing.
	restored.ArchiveMayHaveWrites = hasArchive && (keepsRevisions || t.Options.Above > 0) && !t.Options.Drill
	return restored, nil
}

// noChecksum replaces restore.ErrNoChecksum with advice that names the flag.
func noChecksum(source string) error {
	advice := fmt.Errorf("%s has no checksum: if it is a copy of etcd's db file, add --skip-hash-check; if it "+
		"was saved as a snapshot, it is truncated: use another copy", source)
	return badinput.Errorf("%w", &restore.SourceError{Err: advice, NeedsChecksum: true})
}

// FromArchive restores a point of an archive.
func FromArchive(
	ctx context.Context, env offline.Env, t Target, from *node.Archive, point node.ArchiveTarget,
) (Restored, error) {
	restorer := archive.Restorer{
		History: point.History, OwnBump: t.Options.Raise > 0 || t.Options.IsExactCopy, HasTarget: true,
	}
	if !t.Options.Drill {
		restorer.Addresses = restore.Addresses(t.Config)
	}
	chosen, err := archives.ChooseForRestore(ctx, from, restorer)
	if err != nil {
		return Restored{}, err
	}
	point.History = chosen.History
	point.Progress = func(at balsa.Progress) { env.Progress.Update(at.String) }
	//mutant:skip restore-ignores-higher-revisions
	t.Options.Above = chosen.RevisionMax
	restored, err := t.create(ctx, env, func(o restore.Options) (restore.Result, error) {
		return restore.FromArchive(ctx, t.Config, from, point, o)
	})
	return restored, explainUsers(err)
}

// explainUsers adds the flags that decide to restore.ErrUsersUndecided.
func explainUsers(err error) error {
	switch {
	case errors.Is(err, restore.ErrUsersUnreadable):
		return badinput.Errorf("%w. To restore the users and roles as they were at that point, and a server without "+
			"a login if authentication was disabled then, add --users-from point", err)
	case errors.Is(err, restore.ErrUsersUndecided):
		return badinput.Errorf("%w. To restore the keys with the newest users and roles, add --users-from newest. To "+
			"give that access back, add --users-from point", err)
	}
	return err
}
