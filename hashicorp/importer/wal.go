package importer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
)

const (
	walMetaName    = "wal-meta.db"
	walBinaryCodec = 1
)

// segment is raft-wal's metadata of one file. Truncation changes only MinIndex and MaxIndex, so the file can have
// deleted entries on both sides of them. MaxIndex is stored only once the segment is sealed.
type segment struct {
	ID, BaseIndex, MinIndex, MaxIndex, Codec uint64
	SealTime                                 time.Time
	SizeLimit                                int64

	path string
}

// openWAL verifies the checksums of the segments that the metadata lists.
func (s *source) openWAL(ctx context.Context, dir string, metadata []byte) (*logStore, error) {
	var state struct{ Segments []segment }
	if err := json.Unmarshal(metadata, &state); err != nil {
		return nil, corrupt("%s in %s: %v", walMetaName, dir, err)
	}
	log := new(logStore)
	var segments []segment
	for _, g := range state.Segments {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		g.path = filepath.Join(dir, fmt.Sprintf("%020d-%016x.wal", g.BaseIndex, g.ID))
		torn, err := g.verify()
		if err != nil {
			return nil, err
		}
		log.torn = log.torn || torn
		if g.MinIndex <= g.MaxIndex {
			segments = append(segments, g)
		}
	}
	log.empty = len(segments) == 0
	log.cursor = func() cursor {
		c := &walCursor{segments: segments}
		s.cleanups = append(s.cleanups, c.close)
		return c.next
	}
	return log, nil
}

// verify checks the file, and sets MaxIndex if the segment is not sealed. An invalid last batch is reported as torn:
// either a crash interrupted its write, or it was acknowledged and corrupted later, and the file cannot tell which.
func (g *segment) verify() (torn bool, err error) {
	if g.Codec != walBinaryCodec {
		return false, fmt.Errorf("%s uses the custom codec %d: copy the log to raft-boltdb first", g.path, g.Codec)
	}
	f, err := os.Open(g.path)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && g.SealTime.IsZero():
		return true, nil // raft-wal lists a new segment before it creates the file
	case missing:
		return false, corrupt("segment %s is missing", g.path)
	case err != nil:
		return false, err
	}
	defer f.Close()
	valid, err := validBatches(bufio.NewReader(f))
	if err != nil {
		return false, err
	}
	last := g.BaseIndex + valid.entries - 1
	if !g.SealTime.IsZero() {
		if last < g.MaxIndex {
			return false, corrupt("%s: invalid batch at offset %d", g.path, valid.bytes)
		}
		return false, nil
	}
	g.MaxIndex = last
	rest, err := scanRemainder(f, valid.bytes)
	if err == nil && rest.commits > 1 {
		err = corrupt("%s: invalid batch at offset %d, followed by more batches", g.path, valid.bytes)
	}
	// Segments are preallocated, so a shorter file has been truncated.
	return rest.written || rest.end+wordBytes <= g.SizeLimit, err
}

// walCursor reads verified segments, with one file open at a time.
type walCursor struct {
	segments []segment
	file     *os.File // of segments[0], or nil
	frames   *bufio.Reader
	index    uint64 // of the next entry in file
}

func (c *walCursor) next() (*raft.Log, error) {
	for len(c.segments) > 0 {
		g := c.segments[0]
		if c.file == nil {
			if err := c.open(g); err != nil {
				return nil, err
			}
		}
		e, err := readEntry(c.frames)
		if err != nil {
			return nil, corrupt("%s: entry %d: %v", g.path, c.index, err)
		}
		if e.Index != c.index {
			return nil, corrupt("%s has entry %d in place of %d", g.path, e.Index, c.index)
		}
		if c.index++; c.index > g.MaxIndex {
			c.close()
			c.segments = c.segments[1:]
		}
		if e.Index >= g.MinIndex {
			return e, nil
		}
	}
	return nil, nil
}

func (c *walCursor) open(g segment) (err error) {
	if c.file, err = os.Open(g.path); err != nil {
		return err
	}
	c.frames, c.index = bufio.NewReader(c.file), g.BaseIndex
	_, err = c.frames.Discard(segmentHeaderBytes)
	return err
}

func (c *walCursor) close() error {
	f := c.file
	c.file = nil
	return f.Close()
}
