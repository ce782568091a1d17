package host

import (
	"errors"
	"io"
	"time"

	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

const (
	scrubIntervalDefault = 24 * time.Hour
	// scrubBytes is how much the scrubber reads in a step, and scrubPause the time between two steps.
	scrubBytes = 8 << 20
	scrubPause = time.Second
	// checkInterval is how often it looks for files that were deleted or truncated, and checkedGroups at how many
	// groups' snapshots each time.
	checkInterval = 5 * time.Second
	checkedGroups = 64
)

// scrubber reads all files of a host once per Config.ScrubInterval. A start has read them all, so the first pass can
// wait as long. The WAL and the snapshot store report what is corrupt: see foundOnline.
type scrubber struct {
	host    *Host
	began   time.Duration // the last pass
	checked time.Duration
	next    int // the group whose snapshots are checked next

	// What is left of the current pass.
	log       *wal.Cursor
	snapshots []snapshot.Meta
	reading   io.ReadCloser
}

func (s *scrubber) step(now time.Duration) {
	h := s.host
	if h.config.ScrubInterval < 0 || h.Err() != nil {
		return
	}
	if now-s.checked >= checkInterval {
		s.checked = now
		s.warn(s.checkFiles())
	}
	if s.log == nil && len(s.snapshots) == 0 && now-s.began >= h.config.ScrubInterval {
		s.began, s.log = now, new(wal.Cursor)
		for _, id := range h.snapshots.Groups() {
			s.snapshots = append(s.snapshots, h.snapshots.List(id)...)
		}
		s.warn(h.healMetadata(true, h.foundOnline))
	}
	if s.log == nil {
		s.scrubSnapshots()
		return
	}
	done, err := h.log.Scrub(s.log, scrubBytes)
	if s.warn(err); done {
		s.log = nil
	}
}

func (s *scrubber) checkFiles() error {
	h := s.host
	if h.isWiped() {
		return nil
	}
	groups := h.registry.all()
	for range min(len(groups), checkedGroups) {
		s.next = (s.next + 1) % len(groups)
		for _, m := range h.snapshots.List(groups[s.next].id) {
			if file, err := h.snapshots.Stream(m); err == nil { // which checks the size
				file.Close()
			}
		}
	}
	return errors.Join(h.log.CheckFiles(), h.healMetadata(false, h.foundOnline))
}

func (s *scrubber) scrubSnapshots() {
	const openBytes = 64 << 10 // what a file counts at least, or thousands of small ones would be read at once
	for left := int64(scrubBytes); left > 0 && len(s.snapshots) > 0; {
		var n int64
		var err error
		if s.reading == nil {
			s.reading, err = s.host.snapshots.Scrub(s.snapshots[0])
		}
		if err == nil {
			n, err = io.CopyN(io.Discard, s.reading, left)
		}
		if left -= max(n, openBytes); err != nil {
			s.close()
			if m := s.snapshots[0]; m.Small && err == io.EOF {
				s.host.mirrorSnapshot(m.Group)
			}
			s.snapshots = s.snapshots[1:]
		}
		if err != io.EOF && !errors.Is(err, snapshot.ErrNotFound) && !errors.Is(err, snapshot.ErrCorrupt) {
			s.warn(err)
		}
	}
}

func (s *scrubber) warn(err error) {
	if err != nil {
		s.host.logger.Warn("failed to verify a file", "error", err)
		s.host.checkLog(err)
	}
}

func (s *scrubber) close() {
	if s.reading != nil {
		s.reading.Close()
		s.reading = nil
	}
}
