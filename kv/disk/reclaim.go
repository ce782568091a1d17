package disk

import (
	"context"
	"errors"
	"math"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble frees space when it merges files, and it merges those that are written to. After many deletes there may be
// no writes: the disk is full, and clients wait for free space. So after a trim all files are merged if most of what
// they have is gone, and on a disk that is tight for much less. That costs a rewrite of the rest.
const (
	// reclaimShare is how many times as large as its versions a store may be on disk. Without deletes it is never
	// twice as large.
	reclaimShare = 2
	// reclaimLeast is what is not worth it.
	reclaimLeast = 32 << 20
	// A disk is tight with less than tightBytes free. That is before a server stops taking writes. Then all files are
	// merged once one in tightShare of what is left has gone, or pieceBytes.
	tightBytes, tightShare = 768 << 20, 10
	// pieceBytes is about how much a merge of one file of the lowest level writes before it gives anything back.
	pieceBytes = 256 << 20
	// A file of values is written anew while so much of all values is garbage. A merge only finds that out.
	garbageShare, garbageShareTight = 0.3, 0.03
)

// garbageAllowed is the share of garbage that files of values may have.
func (s *store) garbageAllowed() float64 {
	if s.tight.Load() {
		return garbageShareTight
	}
	return garbageShare
}

// reclaim merges all files, beside everything else, if that frees much space. It is called again and again while
// there is nothing to trim: the disk may fill later, or have had no space for the merge.
func (s *store) reclaim() {
	if s.dataDir.Deterministic {
		return
	}
	trimmed, free := s.Trimmed(), s.freeBytes()
	live := s.State().Bytes - trimmed
	s.tight.Store(free < tightBytes)
	if s.reclaiming.Load() || !mergeFits(free, live) || !s.isWorthMerging(trimmed, live) || s.enter() != nil {
		return
	}
	s.reclaiming.Store(true)
	go func() {
		defer s.reclaiming.Store(false)
		defer s.leave()
		err := s.mergeAll(live)
		if errors.Is(err, errNoRoomToMerge) {
			return
		}
		if s.merged.Store(trimmed); err != nil && s.stopped() == nil {
			s.logger.Warn("failed to compact the store's files; disk space was not reclaimed", "error", err)
		}
	}()
}

// isWorthMerging reports whether a merge gives enough back. So many bytes of versions were trimmed, and are left.
func (s *store) isWorthMerging(trimmed, live int64) bool {
	// The size of the files says nothing here: values may be compressed.
	if s.tight.Load() && trimmed-s.merged.Load() >= min(max(live/tightShare, reclaimLeast/2), pieceBytes) {
		return true
	}
	if trimmed-s.weighed < reclaimLeast/2 {
		return false
	}
	s.weighed = trimmed
	return int64(s.db.Metrics().DiskSpaceUsage()) >= reclaimShare*live+reclaimLeast
}

// mergeFits reports whether a piece of a merge leaves free space on the disk.
func mergeFits(free, live int64) bool { return free > min(live, pieceBytes)+reclaimLeast/2 }

var errNoRoomToMerge = errors.New("not enough free space")

// mergeAll merges all files, which have so many bytes of versions. Without space for all of these it takes one file of
// the lowest level at a time: a merge removes what it has read only at its end.
func (s *store) mergeAll(live int64) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-s.failed:
			cancel()
		case <-ctx.Done():
		}
	}()
	bounds := [][]byte{{kindNote, 0}}
	if s.freeBytes() <= 2*live {
		levels, err := s.db.SSTables()
		if err != nil {
			return err
		}
		for _, table := range levels[len(levels)-1] {
			if first := table.Smallest.UserKey; compare(first, bounds[len(bounds)-1]) > 0 && first[0] < kindTrim {
				bounds = append(bounds, first)
			}
		}
	}
	bounds = append(bounds, []byte{kindTrim + 1, 0})
	for i := 1; i < len(bounds); i++ {
		if !mergeFits(s.freeBytes(), live) {
			return errNoRoomToMerge
		}
		if err := s.db.Compact(ctx, bounds[i-1], bounds[i], false); err != nil {
			return err
		}
	}
	return nil
}

// freeBytes is how much can be written to the disk, if that is known.
func (s *store) freeBytes() int64 {
	if s.dataDir.FS != nil {
		return math.MaxInt64
	}
	usage, err := pebblevfs.Default.GetDiskUsage(s.dataDir.Dir)
	if err != nil {
		return math.MaxInt64
	}
	return int64(usage.AvailBytes)
}
