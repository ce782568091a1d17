package compaction

import (
	"errors"
	"io/fs"
	"time"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// A member stores the ages of its samples, or one that restarts more often than the period would never compact. An age
// counts only the time for which the member has run. No clock is read across a restart, so a wrong one cannot make a
// revision seem old, and a file that is outdated or lost only delays a compaction.

const (
	// saveIntervalMin bounds the rate of fsyncs.
	saveIntervalMin = time.Second
	// closeTimeout is how long a shutdown waits for the last write.
	closeTimeout = 2 * time.Second
)

// ages returns the ages of the samples. It returns none if all are compacted, so that an idle member stops writing.
func (c *compactor) ages(compacted int64) (ages []RevisionAge) {
	for _, s := range c.samples {
		if s.revision > compacted {
			ages = append(ages, RevisionAge{Revision: s.revision, Age: c.now - s.at})
		}
	}
	return ages
}

// restore takes the ages of an earlier run, and the revision of a store that has caught up.
func (c *compactor) restore(ages []RevisionAge, current int64) {
	for _, a := range ages {
		if a.Revision > current { // the cluster has lost that write, and a new one will get its revision
			return
		}
		age := min(a.Age, c.period)
		c.now = max(c.now, age)
		c.samples = append(c.samples, sample{c.now - age, a.Revision})
	}
}

// agesFile writes ages in its own goroutine, so that a stalled disk holds up neither compaction nor a shutdown. A nil
// *agesFile stores nothing.
type agesFile struct {
	next    chan []RevisionAge
	written chan struct{} // closed once next is closed and drained
}

// resume restores the stored ages, and returns the file for the next ones. The caller closes it.
func (s *Manager) resume(c *compactor) *agesFile {
	if c.period == 0 {
		return nil
	}
	manifest, err := datadir.ReadManifest(s.Files(), s.MemberDir)
	if err != nil {
		s.Logger.Warn("failed to read the member's identity; a restart will delay automatic compaction", "error", err)
		return nil
	}
	ages, err := ReadRevisionAges(s.Files(), s.MemberDir, manifest.Identity)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.Logger.Warn("failed to read the ages of revisions; automatic compaction waits for one period", "error", err)
	}
	current, _ := s.Store.Revision()
	c.restore(ages, current)
	f := &agesFile{next: make(chan []RevisionAge, 1), written: make(chan struct{})}
	go s.writeAges(f, manifest.Identity)
	return f
}

func (s *Manager) writeAges(f *agesFile, owner datadir.Identity) {
	defer close(f.written)
	var failures ratelog.Limiter
	for ages := range f.next {
		if err := WriteRevisionAges(s.Files(), s.MemberDir, owner, ages); err != nil {
			failures.Log(s.Logger.Warn, "failed to write the ages of revisions; will retry", "error", err)
		}
	}
}

// save never blocks.
func (f *agesFile) save(ages []RevisionAge) {
	if f == nil || len(ages) == 0 {
		return
	}
	select {
	case f.next <- ages:
	default:
	}
}

func (f *agesFile) close() {
	if f == nil {
		return
	}
	close(f.next)
	select {
	case <-f.written:
	case <-time.After(closeTimeout):
	}
}
