package backups

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/diagnosis"
)

const (
	// rangesCacheTime bounds the requests that an open console causes at the object store.
	rangesCacheTime = time.Minute
	rangesRetryTime = 10 * time.Second // after a failure, or a newer full backup
	rangesTimeout   = time.Minute
)

// archiveRanges caches the archive's restorable ranges. It lists them on demand, and in the background: a diagnosis
// must not wait for an object store.
type archiveRanges struct {
	wanted, listing atomic.Bool
	last            atomic.Pointer[rangeListing]
}

type rangeListing struct {
	at     time.Time
	ranges []balsa.ArchiveRange
}

// OldestRestorable returns the start of the range that has b's last full backup, or zero if that is not known yet.
func (s *Manager) OldestRestorable(b *diagnosis.BackupState) time.Time {
	if b.LastFull.IsZero() {
		return time.Time{}
	}
	last := s.ranges.last.Load()
	oldest, ageMax := last.oldest(b), rangesCacheTime
	if oldest.IsZero() {
		ageMax = rangesRetryTime
	}
	if last == nil || time.Since(last.at) > ageMax {
		s.ranges.wanted.Store(true)
	}
	return oldest
}

func (l *rangeListing) oldest(b *diagnosis.BackupState) time.Time {
	if l == nil || time.Since(l.at) > rangesCacheTime+rangesTimeout { // its backups may have been pruned
		return time.Time{}
	}
	for _, r := range l.ranges {
		for _, full := range r.Full {
			// A gap may separate any other range from b.Newest.
			if r.History == b.History && full.Time.Equal(b.LastFull) {
				return r.From.Time
			}
		}
	}
	return time.Time{}
}

// refresh starts a listing if one is wanted. A shutdown cancels it but does not wait, because a mount may hang.
func (a *archiveRanges) refresh(ctx context.Context, archive *balsa.Archive) {
	if archive == nil || a.listing.Load() || !a.wanted.Load() {
		return
	}
	a.listing.Store(true)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, rangesTimeout)
		defer cancel()
		ranges, err := archive.Ranges(ctx, 0)
		if err != nil { // the uploader reports what is wrong with the archive
			ranges = nil
		}
		a.last.Store(&rangeListing{time.Now(), ranges})
		a.wanted.Store(false)
		a.listing.Store(false)
	}()
}

// RefreshRanges starts the listing that OldestRestorable has asked for, if any.
func (s *Manager) RefreshRanges(ctx context.Context) { s.ranges.refresh(ctx, s.Archive) }
