package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/uvarint"
	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// The encoding of the summary, which docs/internals/formats.md specifies.
const (
	summaryMagic             = "BALSASU1"
	summaryHeaderBytes       = 28
	summaryRecordHeaderBytes = 8
)

// Summary is a group's log without the entries' data. One from a Salvaged has no Configurations.
type Summary struct {
	Recovered
	// Members has the Index and Data of the last configuration entry, which may be compacted. It is zero if that is
	// unknown.
	Members raft.Entry
}

// Term returns the term of entry i. ok is false unless i is in FirstIndex-1..LastIndex.
func (r Recovered) Term(i raft.Index) (t raft.Term, ok bool) {
	if i+1 < r.FirstIndex || i > r.LastIndex {
		return 0, false
	}
	for _, run := range slices.Backward(r.Terms) {
		if run.First <= i {
			return run.Term, true
		}
	}
	return r.BaseTerm, true
}

// summary is the content of a summary file.
type summary struct {
	groups   map[raft.GroupID]*Summary
	position uint64 // of the last batch that it reflects
	segment  uint64 // the log's last segment at that time
	sealed   bool   // no batch follows
	intact   bool   // it has every record that was fsynced
}

func (s *summary) ids() []raft.GroupID { return slices.Sorted(maps.Keys(s.groups)) }

// group returns a group, adding it if necessary.
func (s *summary) group(id raft.GroupID) *Summary {
	if s.groups[id] == nil {
		s.groups[id] = &Summary{Recovered: Recovered{Group: id, FirstIndex: 1}}
	}
	return s.groups[id]
}

func (s *summary) encode(id uint64) []byte {
	record := beginSummaryRecord(nil, s.position, s.segment, s.sealed)
	for _, g := range s.ids() {
		record = appendSummary(record, *s.groups[g], true)
	}
	return summaryOf(id, record)
}

// summaryOf completes a record, and returns a summary that has only that one.
func summaryOf(id uint64, record []byte) []byte {
	endSummaryRecord(record, logSeed(id))
	return append(summaryHeader(id, summaryHeaderBytes+int64(len(record))), record...)
}

func summaryHeader(id uint64, synced int64) []byte {
	le := binary.LittleEndian
	b := le.AppendUint64(le.AppendUint64([]byte(summaryMagic), id), uint64(synced))
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func beginSummaryRecord(b []byte, position, segment uint64, sealed bool) []byte {
	b = appendUvarints(appendZeroes(b, summaryRecordHeaderBytes), position, segment)
	if sealed {
		return append(b, 1)
	}
	return append(b, 0)
}

func endSummaryRecord(b []byte, seed uint32) {
	body := b[summaryRecordHeaderBytes:]
	binary.LittleEndian.PutUint32(b, uint32(len(body)))
	binary.LittleEndian.PutUint32(b[4:], crc32.Update(seed, castagnoli, body))
}

// appendSummary appends a group to a record. Without full, only its term, vote and last index have changed.
func appendSummary(b []byte, g Summary, full bool) []byte {
	h := g.HardState
	b = appendUvarints(b, uint64(g.Group), uint64(h.CurrentTerm), uint64(h.VotedFor), uint64(g.LastIndex))
	if !full {
		return append(b, 0)
	}
	b = appendUvarints(b, uint64(g.FirstIndex), uint64(g.BaseTerm), uint64(len(g.Terms)))
	for _, run := range g.Terms {
		b = appendUvarints(b, uint64(run.First), uint64(run.Term))
	}
	return append(appendUvarints(b, uint64(g.Members.Index), uint64(len(g.Members.Data))), g.Members.Data...)
}

func appendUvarints(b []byte, vs ...uint64) []byte {
	for _, v := range vs {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// readSummary reads as much of a summary as is valid. A missing or corrupt file is not an error: see summary.intact.
func readSummary(fsys vfs.FS, name string, id uint64) (summary, error) {
	if name == "" {
		return decodeSummary(nil, id), nil
	}
	hasBadSector := false
	fsys = badsector.Zeroed(fsys, func(int64) { hasBadSector = true })
	b, err := readFile(fsys, name, nil, summaryMayContinue)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return summary{}, fmt.Errorf("wal: %w", err)
	}
	s := decodeSummary(b, id)
	s.intact = s.intact && !hasBadSector
	return s, nil
}

// summaryMayContinue reports whether records may follow this start of a summary.
func summaryMayContinue(b []byte) bool {
	if !bytes.HasPrefix(b, []byte(summaryMagic)) {
		return false
	}
	for at := int64(summaryHeaderBytes); at+summaryRecordHeaderBytes <= int64(len(b)); {
		n := binary.LittleEndian.Uint32(b[at:])
		if n == 0 {
			return false
		}
		at += summaryRecordHeaderBytes + int64(n)
	}
	return true
}

// firstReadBytes is more than most files of a log have.
const firstReadBytes = 2 * segmentBytesDefault

// readFile reads a file into buf. After firstReadBytes, it goes on only while mayContinue is true for what it has read.
// Otherwise a file with a corrupt size would take gigabytes of memory.
func readFile(fsys vfs.FS, name string, buf []byte, mayContinue func([]byte) bool) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	size = min(size, fileBytesMax)
	buf = buf[:0]
	for end := min(size, firstReadBytes); ; end = min(size, 2*end) {
		start := len(buf)
		buf = slices.Grow(buf, int(end)-start)[:end]
		err := readFull(f, buf[start:], int64(start))
		if err != nil || end == size || !mayContinue(buf) {
			return buf, err
		}
	}
}

func decodeSummary(b []byte, id uint64) summary {
	s := summary{groups: map[raft.GroupID]*Summary{}}
	if len(b) < summaryHeaderBytes {
		return s
	}
	le, seed := binary.LittleEndian, logSeed(id)
	rest := b[summaryHeaderBytes:]
	for len(rest) > summaryRecordHeaderBytes {
		n, body := int64(le.Uint32(rest)), rest[summaryRecordHeaderBytes:]
		if n == 0 || n > int64(len(body)) || crc32.Update(seed, castagnoli, body[:n]) != le.Uint32(rest[4:]) {
			break
		}
		if s.decodeRecord(body[:n]) != nil {
			return decodeSummary(nil, id)
		}
		rest = body[n:]
	}
	synced := le.Uint64(b[16:])
	s.intact = bytes.HasPrefix(b, summaryHeader(id, int64(synced))) && synced <= uint64(len(b)-len(rest))
	return s
}

func (s *summary) decodeRecord(body []byte) error {
	const anyNumber, indexMax = 1<<64 - 1, 1 << 62
	d := uvarint.Reader{Rest: body}
	s.position, s.segment, s.sealed = d.Number(indexMax), d.Number(anyNumber), d.Number(1) == 1
	for len(d.Rest) > 0 && d.Err == nil {
		g := s.group(raft.GroupID(d.Number(anyNumber)))
		term := d.Number(anyNumber)
		g.HardState = raft.HardState{CurrentTerm: raft.Term(term), VotedFor: raft.NodeID(d.Number(anyNumber))}
		last := d.Number(indexMax)
		g.LastIndex = raft.Index(last)
		if first := d.Number(last + 1); first > 0 {
			g.FirstIndex, g.BaseTerm, g.Terms = raft.Index(first), raft.Term(d.Number(term)), nil
			for range d.Count(2) {
				run := raft.TermRun{First: raft.Index(d.Number(last)), Term: raft.Term(d.Number(term))}
				g.Terms = append(g.Terms, run)
			}
			g.Members = raft.Entry{Index: raft.Index(d.Number(last))}
			n := d.Count(1)
			g.Members.Data, d.Rest = append([]byte(nil), d.Rest[:n]...), d.Rest[n:]
		}
		if term == 0 && last == 0 {
			delete(s.groups, g.Group)
		}
	}
	return d.Err
}
