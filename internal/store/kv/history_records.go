package kv

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// records is an arena of survivors. The smaller a record is, the fewer windows a history has:
//
//	record = file, block, index, length, age, version, lease, key length, value length (uvarints) | key | value
type records struct {
	entries []keyorder.Entry // the position of each record, and its chunk and offset
	chunks  [][]byte
	used    int  // chunks
	loaded  byte // keeps the compiler from removing the loads of prefetch
}

const (
	recordChunkBytes = 256 << 10 // a larger record has a chunk of its own
	// recordBytes is the typical size of a record's numbers and entry.
	recordBytes = 14 + keyorder.EntryBytes
)

func recordCost(s *survivor) int { return recordBytes + len(s.key) + len(s.Value) }

func (a *records) add(s *survivor) {
	numbers := [...]uint64{
		s.handle.File, uint64(s.handle.Block), uint64(s.handle.Index), uint64(s.Length),
		uint64(s.ModRevision - s.CreateRevision), uint64(s.Version.Version), uint64(s.Lease),
		uint64(len(s.key)), uint64(len(s.Value)),
	}
	chunk := a.chunkFor(len(numbers)*binary.MaxVarintLen64 + len(s.key) + len(s.Value))
	b := a.chunks[chunk]
	a.entries = appendDoubling(a.entries, s.position().entry(uint32(chunk)*recordChunkBytes+uint32(len(b))))
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	a.chunks[chunk] = append(append(b, s.key...), s.Value...)
}

// chunkFor returns the chunk to which a record of at most n bytes is appended.
func (a *records) chunkFor(n int) int {
	if a.used == 0 || len(a.chunks[a.used-1])+n > recordChunkBytes {
		a.used++
	}
	switch {
	case len(a.chunks) == 0:
		a.chunks = append(a.chunks, nil) // it grows, so that a small store allocates little
	case len(a.chunks) < a.used:
		a.chunks = append(a.chunks, make([]byte, 0, max(n, recordChunkBytes)))
	}
	return a.used - 1
}

// all decodes the records of the entries, in their order.
func (a *records) all(entries []keyorder.Entry) iter.Seq2[int, *survivor] {
	const group = 32
	return func(yield func(int, *survivor) bool) {
		s := survivor{Stored: new(Stored)}
		for i, e := range entries {
			if i%group == 0 {
				a.prefetch(entries[i:min(i+group, len(entries))])
			}
			a.get(e, &s)
			if !yield(i, &s) {
				return
			}
		}
	}
}

// prefetch lets the CPU's cache misses overlap. One after the other, they take longer than the sort.
func (a *records) prefetch(entries []keyorder.Entry) {
	for _, e := range entries {
		b := a.at(e)
		a.loaded += b[0] + b[min(len(b)-1, recordBytes)]
	}
}

func (a *records) at(e keyorder.Entry) []byte {
	return a.chunks[e.Ref/recordChunkBytes][e.Ref%recordChunkBytes:]
}

// get decodes a record into s, whose key and value then alias the arena.
func (a *records) get(e keyorder.Entry, s *survivor) {
	b := a.at(e)
	next := func() uint64 {
		x, n := binary.Uvarint(b)
		b = b[n:]
		return x
	}
	s.handle = keyorder.Handle{File: next(), Block: uint32(next()), Index: uint32(next())}
	s.ModRevision, s.Sub, s.Length = int64(e.Major), int32(e.Minor), int(next())
	s.CreateRevision, s.Version.Version, s.Lease = s.ModRevision-int64(next()), int64(next()), int64(next())
	key, value := next(), next()
	s.key, s.Value = b[:key], nil
	if value > 0 {
		s.Value = b[key : key+value : key+value]
	}
}

// reset removes all records. It frees oversized chunks, or in time every chunk could become one.
func (a *records) reset() {
	a.chunks = slices.DeleteFunc(a.chunks, func(b []byte) bool { return len(b) > recordChunkBytes })
	for i := range a.chunks {
		a.chunks[i] = a.chunks[i][:0]
	}
	a.entries, a.used = a.entries[:0], 0
}

// blockEntry returns an entry that sorts values by their block.
func blockEntry(h keyorder.Handle, ref int) keyorder.Entry {
	return keyorder.Entry{Major: h.File, Minor: h.Block, Ref: uint32(ref)}
}

// appendDoubling is append with less garbage: append grows a large slice by only a quarter.
func appendDoubling[T any](all []T, one T) []T {
	if len(all) == cap(all) {
		all = append(make([]T, 0, 2*len(all)), all...)
	}
	return append(all, one)
}
