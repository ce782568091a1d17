package repair

import (
	"errors"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

const (
	// scrubBytes is how much the scrubber reads in a step, and ScrubPause the time between two steps.
	scrubBytes = 8 << 20
	ScrubPause = time.Second
	// checkInterval is how often it checks for deleted or truncated files, and checkedGroups how many groups' snapshots
	// each check covers.
	checkInterval = 5 * time.Second
	checkedGroups = 64
)

// Member is what a Scrubber needs of a running member.
type Member interface {
	Err() error
	// StopIfWiped stops the member if its directory was emptied or exchanged, and reports that.
	StopIfWiped() bool
	// Joined returns the groups that are running, in join order.
	Joined() []raft.GroupID
}

// Scrubber reads all files of a host once per interval. Startup has read them all, so the first pass waits a full
// interval. The WAL and the snapshot store themselves report corruption. One goroutine at a time may use it.
type Scrubber struct {
	dir      *Dir
	member   Member
	interval time.Duration

	started time.Duration // start of the last pass
	checked time.Duration
	next    int // the group whose snapshots are checked next

	// What is left of the current pass.
	log       *wal.Cursor
	snapshots []snapshot.Meta
	reading   io.ReadCloser
}

// NewScrubber returns a Scrubber, which does nothing if the interval is negative.
func (d *Dir) NewScrubber(member Member, interval time.Duration) *Scrubber {
	return &Scrubber{dir: d, member: member, interval: interval}
}

// Step reads the next few files. Call it once per ScrubPause.
func (s *Scrubber) Step(now time.Duration) {
	d := s.dir
	if s.interval < 0 || s.member.Err() != nil {
		return
	}
	if now-s.checked >= checkInterval {
		s.checked = now
		s.warn(s.checkFiles())
	}
	if s.log == nil && len(s.snapshots) == 0 && now-s.started >= s.interval {
		s.started, s.log = now, new(wal.Cursor)
		for _, id := range d.snapshots.Groups() {
			s.snapshots = append(s.snapshots, d.snapshots.List(id)...)
		}
		s.warn(d.healMetadata(true, d.host.RepairOnline))
	}
	if s.log == nil {
		s.scrubSnapshots()
		return
	}
	done, err := d.log.Scrub(s.log, scrubBytes)
	s.warn(err)
	if done {
		s.log = nil
	}
}

func (s *Scrubber) checkFiles() error {
	d := s.dir
	if s.member.StopIfWiped() {
		return nil
	}
	groups := s.member.Joined()
	for range min(len(groups), checkedGroups) {
		s.next = (s.next + 1) % len(groups)
		for _, m := range d.snapshots.List(groups[s.next]) {
			if file, err := d.snapshots.Stream(m); err == nil { // which checks the size
				file.Close()
			}
		}
	}
	return errors.Join(d.log.CheckFiles(), d.healMetadata(false, d.host.RepairOnline))
}

func (s *Scrubber) scrubSnapshots() {
	const openBytes = 64 << 10 // minimum cost of a file, or one step would read thousands of small ones
	for left := int64(scrubBytes); left > 0 && len(s.snapshots) > 0; {
		var n int64
		var err error
		if s.reading == nil {
			s.reading, err = s.dir.snapshots.Scrub(s.snapshots[0])
		}
		if err == nil {
			n, err = io.CopyN(io.Discard, s.reading, left)
		}
		left -= max(n, openBytes)
		if err != nil {
			s.Close()
			if m := s.snapshots[0]; m.Small && err == io.EOF {
				s.dir.MirrorSnapshot(m.Group)
			}
			s.snapshots = s.snapshots[1:]
		}
		if err != io.EOF && !errors.Is(err, snapshot.ErrNotFound) && !errors.Is(err, snapshot.ErrCorrupt) {
			s.warn(err)
		}
	}
}

func (s *Scrubber) warn(err error) {
	if err != nil {
		s.dir.logger.Warn("failed to verify a file", "error", err)
		s.dir.host.CheckLog(err)
	}
}

// Close closes the file that is being read.
func (s *Scrubber) Close() {
	if s.reading != nil {
		s.reading.Close()
		s.reading = nil
	}
}
