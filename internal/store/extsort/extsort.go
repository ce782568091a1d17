// Package extsort is a stable external merge sort of key-value records. It writes sorted runs to a temporary file, and
// merges them in one pass. A single run needs no file.
//
//	file    run | run | ...
//	record  key length u32 | value length u32 | key | value
//
// The file does not outlive the process, so the length and the checksum of each run are only in memory.
package extsort

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// Sorter collects records. It has two runs in memory: one is filled while the other is written.
type Sorter struct {
	dir      string
	runBytes int
	filling  buffer

	spilling sync.WaitGroup // its goroutine owns the fields below
	full     buffer
	file     *os.File
	runs     []run
	err      error
}

// run is a sorted part of the file.
type run struct {
	bytes int64
	sum   uint32
}

const (
	headerBytes = 8
	ioBytesMax  = 256 << 10 // of a read or write buffer; a larger record bypasses it
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// New returns a sorter that creates its file in dir. The caller closes it.
func New(dir string, runBytes int) *Sorter { return &Sorter{dir: dir, runBytes: runBytes} }

// Add copies a record.
func (s *Sorter) Add(key, value []byte) error {
	b := &s.filling
	if len(b.data)+headerBytes+len(key)+len(value)+len(b.index)*entryBytes > s.runBytes {
		if err := s.spill(); err != nil {
			return err
		}
	}
	if b.data == nil {
		b.data = make([]byte, 0, s.runBytes)
	}
	b.add(key, value)
	return nil
}

// spill starts to write the run that was being filled.
func (s *Sorter) spill() error {
	if s.spilling.Wait(); s.err != nil || len(s.filling.index) == 0 {
		return s.err
	}
	s.filling, s.full = buffer{data: s.full.data[:0], index: s.full.index[:0]}, s.filling
	s.spilling.Go(func() { s.err = s.writeRun(&s.full) })
	return nil
}

func (s *Sorter) writeRun(b *buffer) (err error) {
	if s.file == nil {
		if s.file, err = osfile.CreateUnnamed(s.dir, "sort-"); err != nil {
			return err
		}
	}
	b.sort()
	sum := crc32.New(castagnoli)
	w := bufio.NewWriterSize(io.MultiWriter(sum, s.file), ioBytesMax)
	for _, e := range b.index {
		w.Write(b.record(e)) // Flush returns the error
	}
	err = w.Flush()
	s.runs = append(s.runs, run{int64(len(b.data)), sum.Sum32()})
	return err
}

// Close removes the file. A second call does nothing.
func (s *Sorter) Close() {
	if s.spilling.Wait(); s.file != nil {
		s.file.Close()
	}
	s.file, s.filling, s.full = nil, buffer{}, buffer{}
}

// buffer is a run in memory.
type buffer struct {
	data   []byte
	index  []entry
	shared []byte // the common prefix of all keys
}

type entry struct {
	short            uint64 // the first bytes after the common prefix, which decide most comparisons
	offset, keyBytes uint32
}

const entryBytes = 16

func (b *buffer) add(key, value []byte) {
	e := entry{offset: uint32(len(b.data)), keyBytes: uint32(len(key))}
	b.data = binary.LittleEndian.AppendUint32(b.data, e.keyBytes)
	b.data = binary.LittleEndian.AppendUint32(b.data, uint32(len(value)))
	b.data = append(append(b.data, key...), value...)
	if b.index = append(b.index, e); len(b.index) == 1 {
		b.shared = b.key(e)
	}
	if !bytes.HasPrefix(key, b.shared) {
		n := 0
		for n < len(key) && key[n] == b.shared[n] {
			n++
		}
		b.shared = b.shared[:n]
	}
}

func (b *buffer) key(e entry) []byte { return b.data[e.offset+headerBytes:][:e.keyBytes] }

func (b *buffer) record(e entry) []byte {
	return b.data[e.offset:][:headerBytes+e.keyBytes+binary.LittleEndian.Uint32(b.data[e.offset+4:])]
}

func (b *buffer) visitSorted(visit func(key, value []byte) error) error {
	b.sort()
	for _, e := range b.index {
		// Unclipped, an append by visit would overwrite the next bytes of the run.
		if err := visit(slices.Clip(b.key(e)), slices.Clip(b.record(e)[headerBytes+e.keyBytes:])); err != nil {
			return err
		}
	}
	return nil
}

func (b *buffer) sort() {
	for i, e := range b.index {
		var short [8]byte
		copy(short[:], b.key(e)[len(b.shared):])
		b.index[i].short = binary.BigEndian.Uint64(short[:])
	}
	slices.SortFunc(b.index, func(x, y entry) int {
		if x.short != y.short {
			return cmp.Compare(x.short, y.short)
		}
		return cmp.Or(bytes.Compare(b.key(x), b.key(y)), cmp.Compare(x.offset, y.offset))
	})
}
