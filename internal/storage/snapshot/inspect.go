package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
)

// inspect builds the entry for a snapshot file from its header, trailer and size. Corruption or an unsupported format
// is recorded in the entry. An error is returned only for an I/O failure or for another cluster's file.
func (s *Store) inspect(p snapshotKey) (*entry, error) {
	name := s.path(p.name())
	file, err := s.fs.Open(name)
	if err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	defer file.Close()
	e := &entry{meta: Meta{Group: p.group, Index: p.index, Term: p.term}}
	if e.size, err = file.Size(); err != nil {
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	m, clusterID, err := readHeaderAndTrailer(sectorReader{s.fs, name, file}, name, e.size)
	var ce *CorruptError
	switch {
	case errors.Is(err, ErrUnsupported) || errors.As(err, &ce):
		e.err = err
	case err != nil:
		return nil, fmt.Errorf("snapshot: read %s: %w", name, err)
	case clusterID != s.clusterID.Load() && !slices.Contains(s.previousIDs, clusterID):
		return nil, condition.New(condition.ForeignFiles, fmt.Errorf("snapshot: %s belongs to cluster %x, not %x: "+
			"it is from another cluster's data directory", name, clusterID, s.clusterID.Load()), nil)
	case m.key() != p:
		e.err = &CorruptError{File: name, Reason: fmt.Sprintf("the file is a renamed snapshot of %v", m)}
	default:
		e.meta, e.cluster = m, clusterID
	}
	return e, nil
}

// readHeaderAndTrailer parses a file's header and trailer, and checks the file size against them.
func readHeaderAndTrailer(file io.ReaderAt, name string, size int64) (m Meta, clusterID uint64, err error) {
	corrupt := func(offset int64, reason string) (Meta, uint64, error) {
		return Meta{}, 0, &CorruptError{File: name, Offset: offset, Reason: reason}
	}
	b := make([]byte, min(size, headerStartBytes))
	if err := readFull(file, b, 0); err != nil {
		return Meta{}, 0, err
	}
	n, err := headerLength(b)
	if err != nil {
		return corrupt(0, err.Error())
	}
	if size < n {
		return corrupt(0, "the file is truncated in its header")
	}
	b = make([]byte, n)
	if err := readFull(file, b, 0); err != nil {
		return Meta{}, 0, err
	}
	m, clusterID, err = parseHeader(b)
	switch {
	case errors.Is(err, ErrUnsupported):
		return Meta{}, 0, fmt.Errorf("snapshot: %s: %w", name, err)
	case err != nil:
		return corrupt(0, err.Error())
	case size < n+trailerBytes:
		return corrupt(n, "the file ends without a trailer")
	}
	end := make([]byte, trailerBytes)
	if err := readFull(file, end, size-trailerBytes); err != nil {
		return Meta{}, 0, err
	}
	tr, ok := parseTrailer(end, headerCRC(b))
	if !ok {
		return corrupt(size-trailerBytes, "the file does not end with its trailer")
	}
	if fileBytes(n, tr.content) != size {
		return corrupt(size-trailerBytes,
			fmt.Sprintf("the file size of %d bytes does not match %d bytes of content", size, tr.content))
	}
	m.Configuration = bytes.Clone(m.Configuration)
	return m, clusterID, nil
}
