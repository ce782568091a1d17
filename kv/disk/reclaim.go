package disk

import (
	"context"
	"errors"
	"math"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble gives room back when it merges files, and it merges those that are written to. After many deletes there may be
// no writes: the disk is full, and clients wait for the room. So after a trim all files are merged if most of what they
// have is gone, and on a disk that is tight for much less. That costs a rewrite of the rest.
const (
	// reclaimShare is how many times as large as its versions a store may be on disk. Without deletes it is never
	// twice as large.
	reclaimShare = 2
	// reclaimLeast is what is not worth it.
	reclaimLeast = 32 << 20
	// A disk is tight if less is free than the store takes, and tightBytes more. Then files are merged once one in
	// tightShare of what is left has gone.
	tightBytes, tightShare = 512 << 20, 10
	// pieceBytes is about how much a merge of one file of the lowest level writes before it gives anything back.
	pieceBytes = 128 << 20
)

// reclaim merges all files, beside everything else, if that gives much room back. It is called at the end of a trim,
// and again and again after that: the disk may fill later, or have had no room for the merge.
func (s *store) reclaim(trimHasEnded bool) {
	trimmed := s.Trimmed()
	if s.folder.Deterministic || trimmed-s.merged.Load() < reclaimLeast/2 || s.reclaiming.Load() {
		return
	}
	live, used, free := s.State().Bytes-trimmed, int64(s.db.Metrics().DiskSpaceUsage()), s.freeBytes()
	bloated := false
	if trimHasEnded && trimmed-s.weighed >= reclaimLeast/2 {
		s.weighed, bloated = trimmed, used >= reclaimShare*live+reclaimLeast
	}
	tight := free < used+tightBytes && min(trimmed-s.merged.Load(), used-live) >= live/tightShare
	if !bloated && !tight || free <= min(2*live, pieceBytes) || s.enter() != nil {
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
			s.logger.Warn("the store's files could not be merged, and take more room than they need", "error", err)
		}
	}()
}

var errNoRoomToMerge = errors.New("no room")

// mergeAll merges all files, which have so many bytes of versions. Without room for all of these it takes one file of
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
		if s.freeBytes() <= min(2*live, pieceBytes) {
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
	if s.folder.FS != nil {
		return math.MaxInt64
	}
	usage, err := pebblevfs.Default.GetDiskUsage(s.folder.Dir)
	if err != nil {
		return math.MaxInt64
	}
	return int64(usage.AvailBytes)
}
