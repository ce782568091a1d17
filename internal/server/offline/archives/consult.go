package archives

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/archive/archiveurl"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

// archiveCheckMax bounds the wait for an archive that is only consulted. It may have been lost with the cluster.
const archiveCheckMax = 30 * time.Second

// RevisionMax returns the highest revision that it can read in an archive, and warns of any error.
func RevisionMax(ctx context.Context, env offline.Env, url string) (revision int64) {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	archive, err := archiveurl.Open(url, archiveurl.Options{Dial: env.Host.SimulatedDial()})
	if err == nil {
		revision, err = archive.Objects().RevisionMax(ctx)
	}
	if err != nil {
		env.Warnf("cannot read the archive, which may have higher revisions and newer writes: %v", err)
	}
	return revision
}

// NewestRevision returns the last revision of an archive's current history.
func NewestRevision(ctx context.Context, env offline.Env, url string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	from, err := archiveurl.Open(url, archiveurl.Options{Dial: env.Host.SimulatedDial()})
	if err != nil {
		return 0, err
	}
	current, err := from.Objects().Choose(ctx, archive.Restorer{OwnBump: true})
	return current.Newest.Revision, err
}

// Compare compares an archive with the log of a survivor.
func Compare(ctx context.Context, env offline.Env, url string, survivor recovery.Report) (archive.Comparison, error) {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	from, err := archiveurl.Open(url, archiveurl.Options{Dial: env.Host.SimulatedDial()})
	if err != nil {
		return archive.Comparison{}, err
	}
	return from.Objects().Compare(ctx, archive.Survivor{
		Cluster: uint64(survivor.Cluster), Incarnations: survivor.Incarnations(), Origin: survivor.Origin(),
		Fingerprints: survivor.Fingerprints,
	})
}

// A running leader polls the archive every two seconds at most, so it responds within these looks.
const uploadLooks, uploadLookPause = 4, time.Second

// IsUploading reports whether a cluster is known to write the archive. The comparison reports an unreadable archive.
func IsUploading(ctx context.Context, env offline.Env, url string) bool {
	ctx, cancel := context.WithTimeout(ctx, archiveCheckMax)
	defer cancel()
	from, err := archiveurl.Open(url, archiveurl.Options{Dial: env.Host.SimulatedDial()})
	if err != nil {
		return false
	}
	looks := 0
	isRunning, _ := from.Objects().IsUploading(ctx, func() bool {
		looks++
		return looks <= uploadLooks && wakeup.Sleep(ctx, uploadLookPause)
	})
	return isRunning
}
