package snapshot

import (
	"errors"
	"io"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/pagecache"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Corrupt returns a group's snapshots that are known to be corrupt, oldest first, and the error of the newest one.
func (s *Store) Corrupt(id raft.GroupID) (ms []Meta, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[id]; g != nil {
		for _, e := range g.entries {
			if errors.Is(e.err, ErrCorrupt) {
				ms, err = append(ms, e.meta), e.err
			}
		}
	}
	return ms, err
}

// Scrub is Read for a slow reader that only verifies the file. It bypasses the page cache, and does not delay the
// file's removal.
func (s *Store) Scrub(m Meta) (io.ReadCloser, error) {
	r, err := s.Read(m)
	if err != nil {
		return nil, err
	}
	pagecache.Drop(r.stream.file, 0, 0)
	s.unref(r.stream.entry) // a failure to remove the file is recorded, and retried
	return struct {
		io.Reader
		io.Closer
	}{r, r.stream.file}, nil
}

// openFile opens the file of e. It records that e is corrupt if the file is missing or truncated.
func (s *Store) openFile(e *entry) (vfs.File, error) {
	name := s.path(e.meta.key().name())
	file, err := s.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		err = &CorruptError{File: name, Reason: "the file is missing"}
	} else if err != nil {
		return nil, err
	} else if size, sizeErr := file.Size(); sizeErr == nil && size < e.size {
		file.Close()
		err = &CorruptError{File: name, Offset: size, Reason: "the file is truncated"}
	} else {
		return file, nil
	}
	s.markCorrupt(e, err)
	return nil, err
}

// keepEvidence moves the file of e to Options.Evidence if it is corrupt, and reports whether it did.
func (s *Store) keepEvidence(e *entry) bool {
	s.mu.Lock()
	keep := s.evidence != "" && errors.Is(e.err, ErrCorrupt)
	s.mu.Unlock()
	return keep && s.fs.MkdirAll(fspath.Dir(s.evidence)) == nil &&
		s.fs.Rename(s.path(e.meta.key().name()), s.evidence) == nil
}
