package wal

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Reader reads a log to which nobody appends, and changes nothing on disk.
type Reader struct{ log *Log }

// Read reads the log in dir as Open would recover it, and fails as Open does. A directory that is not there is an empty
// log. As for Open, the caller ensures that nobody else uses the directory.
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
	// The held frame is read where it is. Open would keep it, too, and write it anew.
	err := r.settle()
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

// Groups returns what is in the log, ascending by group. The caller owns it.
func (r *Reader) Groups() []Recovered { return r.log.Groups() }

// Group returns what is in the log of one group, as Log.Group does.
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
