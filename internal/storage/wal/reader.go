package wal

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Reader gives read-only access to a log that is not open for appending.
type Reader struct{ log *Log }

// Read reads the log in dir as Open would recover it, and returns the same errors. A missing directory is an empty log.
// As for Open, the caller must ensure exclusive use of the directory.
func Read(fsys vfs.FS, dir string, o Options) (*Reader, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	l := newLog(fsys, dir, o)
	r := recovery{log: l}
	if _, err := r.read(); err != nil {
		r.closeFiles()
		if errors.Is(err, fs.ErrNotExist) {
			err = r.checkSummary()
		}
		if err != nil {
			return nil, err
		}
		return &Reader{log: newLog(fsys, dir, o)}, nil
	}
	// The pending frame is read in place. Open would keep it too, but rewrite it.
	err := r.applyPending()
	if lost := l.missing(); err == nil && len(lost) > 0 {
		err = &CorruptError{
			File:   l.path(segmentName(l.firstSeq)),
			Reason: "earlier segments are missing and still needed", Lost: lost,
		}
	}
	if err != nil {
		r.closeFiles()
		return nil, err
	}
	r.closeOthers()
	return &Reader{log: l}, nil
}

// Groups returns the state of all groups, ascending by ID. The caller owns the result.
func (r *Reader) Groups() []Recovered { return r.log.Groups() }

// Group returns the state of one group, like Log.Group.
func (r *Reader) Group(id raft.GroupID) Recovered { return r.log.Group(id) }

// Entries returns entries as Log.Entries does.
func (r *Reader) Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error) {
	return r.log.Entries(g, from, to, bytesMax)
}

// Close closes the files.
func (r *Reader) Close() error {
	var err error
	for _, s := range r.log.segments {
		if errClose := s.file.Close(); err == nil && errClose != nil {
			err = fmt.Errorf("wal: %w", errClose)
		}
	}
	return err
}
