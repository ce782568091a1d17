package disk

import (
	"context"
	"errors"
	"math"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// Pebble frees space in compactions, which only writes trigger. After many deletes there may be no writes: the disk is
// full, and clients wait for free space. So a trim is followed by a full compaction if most of the files' content is
// garbage, or much less on a nearly full disk. That costs a rewrite of the live keys.
//
// Pebble's tombstones stay just as long, and slow down the reads that no list of live keys helps: a get of a deleted
// key, the keys of a lease, a snapshot. So a full compaction also starts once reads have wasted as much as it costs.
const (
	// reclaimShare is the space amplification that triggers a full compaction. Without deletes it stays below 2.
	reclaimShare = 2
	// The next one waits until Trim has removed 1/reclaimAgainShare of the live size: it can find no other garbage.
	// The files of a large store stay too large for a long time, while Pebble rewrites its blob files.
	reclaimAgainShare = 4
	// reclaimMin is the least space that is worth a full compaction.
	reclaimMin = 32 << 20
	// A disk is low on space with less than lowSpaceBytes free, which is before a server stops accepting writes. A full
	// compaction then starts once Trim has removed 1/lowSpaceShare of the live size, or compactStepBytes.
	lowSpaceBytes, lowSpaceShare = 768 << 20, 10
	// compactStepBytes is about how much the compaction of one last-level table writes before it frees anything. The
	// copies also need space, because other tables still refer to the old files.
	compactStepBytes = 256 << 20
	// Blob files are rewritten while this fraction of all values is garbage. A compaction only discovers that garbage.
	garbageShare, garbageShareLowSpace = 0.3, 0.03
	// tableBytesPerStep is about how much of a table is compacted in the time of an iterator step.
	tableBytesPerStep = 8
	// tombstoneStepsMin is the least waste that is worth a full compaction.
	tombstoneStepsMin = 32 << 10
)

// garbageAllowed returns the fraction of garbage that blob files may contain.
func (s *store) garbageAllowed() float64 {
	if s.rewrite.hasFailed.Load() {
		return 1
	}
	if s.lowSpace.Load() {
		return garbageShareLowSpace
	}
	return garbageShare
}

// blobDepthAllowed returns the blob reference depth beyond which a Pebble compaction copies all its values. A full
// compaction of a large store would exceed any limit, and read every live value at random before it frees anything.
func (s *store) blobDepthAllowed() int {
	if s.reclaiming.Load() || s.lacksSpaceForCopy.Load() {
		return math.MaxInt32
	}
	return blobDepthMax
}

// reclaim starts a full compaction in the background, if that would pay off. It is called repeatedly while
// there is nothing to trim: the disk may fill up later, or may have had no space for the compaction.
func (s *store) reclaim() {
	if s.dataDir.Deterministic {
		return
	}
	trimmed, free := s.Trimmed(), s.freeBytes()
	live := s.State().Bytes - trimmed
	s.lowSpace.Store(free < lowSpaceBytes)
	s.lacksSpaceForCopy.Store(free < live)
	if s.reclaiming.Load() || !compactionFits(free, live) {
		return
	}
	paysOff := s.shouldCompact(trimmed, live, s.fileBytes) || s.tombstonesSlowReads()
	if !paysOff || s.acquire() != nil {
		return
	}
	s.reclaiming.Store(true)
	go func() {
		defer s.reclaiming.Store(false)
		defer s.release()
		err := s.compactAll(live)
		if errors.Is(err, errNoSpaceToCompact) {
			return
		}
		s.trimmedAtCompaction.Store(trimmed)
		s.tombstoneSteps.Store(0)
		if err != nil && s.stopped() == nil {
			s.logger.Warn("failed to compact the store's files; disk space was not reclaimed", "error", err)
		}
	}()
}

// shouldCompact reports whether a full compaction would free enough, given the bytes of trimmed and of live versions.
func (s *store) shouldCompact(trimmed, live int64, fileBytes func() int64) bool {
	garbage := trimmed - s.trimmedAtCompaction.Load()
	// The size of the files is no guide here, because values may be compressed.
	if s.lowSpace.Load() && garbage >= min(max(live/lowSpaceShare, reclaimMin/2), compactStepBytes) {
		return true
	}
	if garbage < live/reclaimAgainShare || trimmed-s.trimmedAtCheck < reclaimMin/2 {
		return false
	}
	s.trimmedAtCheck = trimmed
	return fileBytes() >= reclaimShare*live+reclaimMin
}

func (s *store) fileBytes() int64 { return pebblefmt.FileBytes(s.db.Metrics()) }

// tombstonesSlowReads reports whether reads have spent as much on Pebble's tombstones as removing those would cost.
func (s *store) tombstonesSlowReads() bool {
	steps := s.tombstoneSteps.Load()
	if steps < tombstoneStepsMin || steps == s.stepsAtCheck || s.lowSpace.Load() {
		return false
	}
	s.stepsAtCheck = steps
	return steps*tableBytesPerStep >= s.db.Metrics().Total().TablesSize
}

// compactionFits reports whether the disk has enough free space for one step of a full compaction.
func compactionFits(free, live int64) bool { return free > min(live, compactStepBytes)+reclaimMin/2 }

var errNoSpaceToCompact = errors.New("not enough free space")

// compactAll compacts all files, which hold live bytes of versions. Without space to rewrite them all, it compacts one
// last-level table at a time, because a compaction removes its inputs only when it finishes.
func (s *store) compactAll(live int64) error {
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
		if !compactionFits(s.freeBytes(), live) {
			return errNoSpaceToCompact
		}
		if err := s.db.Compact(ctx, bounds[i-1], bounds[i], false); err != nil {
			return err
		}
	}
	return nil
}

// freeBytes returns the free space on the disk, or math.MaxInt64 if that is unknown.
func (s *store) freeBytes() int64 {
	usage, isKnown := s.dataDir.diskUsage()
	if !isKnown {
		return math.MaxInt64
	}
	return int64(usage.AvailBytes)
}
