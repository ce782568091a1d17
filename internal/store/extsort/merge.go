package extsort

import (
	"bufio"
	"bytes"
	"container/heap"
	"encoding/binary"
	"errors"
	"hash"
	"hash/crc32"
	"io"
	"slices"
)

// ioBytesMin is the smallest read buffer of a run.
const ioBytesMin = 4 << 10

var errCorrupt = errors.New("a temporary file is corrupt: check the disk")

// Merge calls visit with all records in the order of their keys, until it fails. Equal keys keep the order of Add. The
// arguments are valid until visit returns. Corruption is detected at the end of a run, so after an error the caller
// must discard all records.
func (s *Sorter) Merge(visit func(key, value []byte) error) error {
	if s.spilling.Wait(); s.file == nil && s.err == nil {
		return s.filling.visitSorted(visit)
	}
	cursors, err := s.openRuns()
	if err != nil {
		return err
	}
	var value []byte // shared: one large value for each run would make memory grow with the data
	for len(cursors) > 0 {
		c := cursors[0]
		if value, err = c.read(value, c.valueBytes); err != nil {
			return err
		}
		if err := visit(c.key, value); err != nil {
			return err
		}
		switch {
		case c.bytes > 0:
			if err := c.next(); err != nil {
				return err
			}
			heap.Fix(&cursors, 0)
		case c.actual.Sum32() != c.sum:
			return errCorrupt
		default:
			heap.Pop(&cursors)
		}
	}
	return nil
}

func (s *Sorter) openRuns() (cursors cursorHeap, err error) {
	_ = s.spill() // s.err has the error
	if s.spilling.Wait(); s.err != nil {
		return nil, s.err
	}
	s.filling, s.full = buffer{}, buffer{}
	offset := int64(0)
	for _, r := range s.runs {
		c := &cursor{run: r, offset: offset, actual: crc32.New(castagnoli)}
		c.r = bufio.NewReaderSize(io.TeeReader(io.NewSectionReader(s.file, offset, r.bytes), c.actual),
			min(max(s.runBytes/len(s.runs), ioBytesMin), ioBytesMax))
		if err := c.next(); err != nil {
			return nil, err
		}
		heap.Push(&cursors, c)
		offset += r.bytes
	}
	return cursors, nil
}

// cursor reads a run. It is positioned between a key and its value.
type cursor struct {
	run        // bytes counts down
	offset     int64
	r          *bufio.Reader
	actual     hash.Hash32
	key        []byte
	valueBytes uint32
}

func (c *cursor) next() error {
	header, err := c.read(c.key, headerBytes)
	if err != nil {
		return err
	}
	c.valueBytes = binary.LittleEndian.Uint32(header[4:])
	c.key, err = c.read(header, binary.LittleEndian.Uint32(header))
	return err
}

func (c *cursor) read(b []byte, n uint32) ([]byte, error) {
	if c.bytes -= int64(n); c.bytes < 0 {
		return nil, errCorrupt
	}
	b = slices.Grow(b[:0], int(n))[:n]
	_, err := io.ReadFull(c.r, b)
	return b, err
}

type cursorHeap []*cursor

func (h cursorHeap) Len() int      { return len(h) }
func (h cursorHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *cursorHeap) Push(c any)   { *h = append(*h, c.(*cursor)) }

func (h cursorHeap) Less(i, j int) bool {
	c := bytes.Compare(h[i].key, h[j].key)
	return c < 0 || c == 0 && h[i].offset < h[j].offset
}

func (h *cursorHeap) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
