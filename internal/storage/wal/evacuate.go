package wal

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// An open log repairs a corrupt segment by evacuating it. The in-memory index is intact, so no entry goes unnoticed.
// Prepare starts a new segment, and moves all live entries out of the corrupt one and those before it, which are then
// reclaimed as usual. Unreadable entries stay until the caller has compacted them.

// tolerates reports whether the log continues after an error in reading s, and then marks s for evacuation.
func (l *Log) tolerates(s *segment, err error) bool {
	if l.options.Corrupt == nil || !errors.Is(err, ErrCorrupt) {
		return false
	}
	l.mu.Lock()
	known := s.corrupt
	s.corrupt, l.lastCorrupt = true, max(l.lastCorrupt, s.seq)
	l.mu.Unlock()
	if !known {
		l.options.Corrupt(err)
	}
	return true
}

// Evacuating reports whether the log has a corrupt segment. If so, call Prepare for as long as it changes Stats, and
// compact the unreadable entries.
func (l *Log) Evacuating() (unreadable []Range, yes bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.unreadable, l.segments[0].seq <= l.lastCorrupt
}

// evacuable returns the readable records of the oldest segment.
func (l *Log) evacuable() ([]recordRef, error) {
	if err := l.rotateIfTailCorrupt(); err != nil {
		return nil, err
	}
	l.mu.RLock()
	oldest := l.segments[0]
	refs, corrupt := l.recordsIn(oldest, oldest.size), oldest.corrupt
	l.mu.RUnlock()
	var unreadable []Range
	if corrupt {
		refs = slices.DeleteFunc(refs, func(p recordRef) bool {
			_, err := p.read(l.logDir)
			if n := len(unreadable); err != nil && n > 0 && unreadable[n-1].Group == p.group {
				unreadable[n-1].Last = p.last
			} else if err != nil {
				unreadable = append(unreadable, Range{Group: p.group, First: p.first, Last: p.last})
			}
			return err != nil
		})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unreadable = unreadable
	return refs, nil
}

func (l *Log) rotateIfTailCorrupt() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.RLock()
	corrupt, err := l.tail.corrupt, l.err
	l.mu.RUnlock()
	if !corrupt || err != nil {
		return err
	}
	if err = l.fs.MkdirAll(l.dir); err == nil { // it may have been deleted with the segment
		err = l.checkPrepared()
	}
	if err == nil {
		err = l.rotate(blockBytes)
	}
	if err != nil {
		return l.fail(err)
	}
	return nil
}

// unlink removes a released segment from the log's directory. A corrupt one becomes Options.Evidence.
func (l *Log) unlink(s *segment) error {
	name, evidence := l.path(segmentName(s.seq)), l.options.Evidence
	l.mu.RLock()
	keep := s.corrupt && evidence != ""
	l.mu.RUnlock()
	if keep && l.fs.MkdirAll(fspath.Dir(evidence)) == nil && l.fs.Rename(name, evidence) == nil {
		return nil
	}
	if err := l.fs.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
