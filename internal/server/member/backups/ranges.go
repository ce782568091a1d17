package backups

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
)

const (
	startCacheTime = time.Minute      // after that, one request checks that it has not been pruned
	startRetryTime = 10 * time.Second // after a failure, or a newer full backup
	startTimeout   = 2 * time.Minute
)

// archiveRanges caches the start of the archive's newest range. It finds it on demand, and in the background: a
// diagnosis must not wait for an object store.
type archiveRanges struct {
	listing atomic.Bool
	wanted  atomic.Pointer[fullBackup]
	last    atomic.Pointer[rangeStart]
}

type fullBackup struct {
	history string
	micros  int64
}

// rangeStart is the start of the range that has a full backup, or zero.
type rangeStart struct {
	archive.RangeStart
	of        fullBackup
	checkedAt time.Time
}

// OldestRestorable returns the start of the range that has b's last full backup, or zero if that is not known yet.
func (s *Manager) OldestRestorable(b *diagnosis.BackupState) (oldest time.Time) {
	if b.LastFull.IsZero() {
		return time.Time{}
	}
	full, last := fullBackup{b.History, b.LastFull.UnixMicro()}, cmp.Or(s.ranges.last.Load(), &rangeStart{})
	age, ageMax := time.Since(last.checkedAt), startRetryTime
	if last.isKnownFor(full) && age < 2*startCacheTime { // otherwise its backups may have been pruned
		oldest, ageMax = last.Time, startCacheTime
	}
	if age > ageMax {
		s.ranges.wanted.Store(&full)
	}
	return oldest
}

func (r *rangeStart) isKnownFor(full fullBackup) bool {
	return r != nil && r.of == full && !r.Time.IsZero()
}

// refresh starts a listing if one is wanted. A shutdown cancels it but does not wait, because a mount may hang.
func (a *archiveRanges) refresh(ctx context.Context, configured *node.Archive) {
	full := a.wanted.Load()
	if configured == nil || full == nil || a.listing.Swap(true) {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(ctx, startTimeout)
		defer cancel()
		headers := archive.New(configured.Store, nil, nil)
		headers.Settings = configured.Settings
		start := a.find(ctx, headers, *full)
		a.last.Store(&rangeStart{start, *full, time.Now()})
		a.wanted.Store(nil)
		a.listing.Store(false)
	}()
}

func (a *archiveRanges) find(ctx context.Context, objects *archive.Archive, full fullBackup) archive.RangeStart {
	if last := a.last.Load(); last.isKnownFor(full) && objects.Has(ctx, last.RangeStart) {
		return last.RangeStart
	}
	start, err := objects.StartOf(ctx, full.history, time.UnixMicro(full.micros))
	if err != nil { // the uploader reports what is wrong with the archive
		return archive.RangeStart{}
	}
	return start
}

// RefreshRanges starts the listing that OldestRestorable has asked for, if any.
func (s *Manager) RefreshRanges(ctx context.Context) { s.ranges.refresh(ctx, s.Policy.Archive()) }
