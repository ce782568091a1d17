package wal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"
	"sort"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Salvaged is the readable part of a corrupt log. It keeps no file open.
//
// The summary says which entries the log had, by index and term. Any valid frame can supply one, even a superseded
// frame, because entries with the same index and term are equal (§3.5).
type Salvaged struct {
	// Summarized: the summary is intact, so all groups are known, with their terms and votes. Otherwise Groups is only
	// what the valid frames suggest, may include superseded entries, and must not be the basis of a vote.
	Summarized bool
	// Complete: the ends of the logs are known too. Otherwise any group may have had more entries, up to its term.
	Complete bool
	// Sealed: the summary records that no batch follows, as it does after Close.
	Sealed bool

	logDir
	summary summary
	extents map[raft.GroupID][]extent // ascending and disjoint, once Salvage has returned
}

// extent locates consecutive entries of one term in a valid record.
type extent struct {
	first, last raft.Index
	term        raft.Term
	segment     uint64
	record      span
}

// Salvage reads all valid frames in dir, and o.Summary. It changes nothing, and fails only if the disk does.
func Salvage(fsys vfs.FS, dir string, o Options) (*Salvaged, error) {
	known, err := readSummaries(fsys, dir, o)
	if err != nil {
		return nil, err
	}
	names, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("wal: %w", err)
	}
	s := &Salvaged{
		Summarized: known.intact, logDir: logDir{fs: fsys, dir: dir, id: o.ID}, summary: known,
		extents: map[raft.GroupID][]extent{},
	}
	scan := scanner{Salvaged: s, seed: logSeed(o.ID), unsure: map[raft.GroupID]bool{}, badSectors: map[int64]bool{}}
	fsys = badsector.Zeroed(fsys, func(offset int64) { scan.badSectors[offset] = true })
	var b []byte
	for _, name := range names {
		if seq, ok := parseSegmentName(name); ok {
			if b, err = readFile(fsys, s.path(name), b, segmentMayContinue); err != nil {
				return nil, fmt.Errorf("wal: %w", err)
			}
			scan.segment(seq, b)
			clear(scan.badSectors)
		}
	}
	//mutant:true wal-salvage-trusts-the-tail
	s.Complete = known.intact && len(scan.unsure) == 0 && (known.sealed || scan.atEnd)
	s.Sealed = known.intact && known.sealed
	for id := range s.extents {
		s.trimExtents(id)
	}
	return s, nil
}

// segmentMayContinue reports whether frames may follow this start of a segment. It is true at the exact size too, so
// that a longer file does not pass for a complete one.
func segmentMayContinue(b []byte) bool {
	h, err := parseHeader(b)
	return err != nil || h.size >= uint64(len(b))
}

// scanner indexes frames, and replays onto the summary those that it is missing because of a power loss.
type scanner struct {
	*Salvaged
	seed   uint32
	unsure map[raft.GroupID]bool // groups whose logs a lost frame after the summary's last one may have changed
	atEnd  bool                  // no durable frame follows the last one seen so far

	badSectors map[int64]bool // their offsets in the current segment
}

func (s *scanner) segment(seq uint64, b []byte) {
	h, err := parseHeader(b)
	size := int64(len(b))
	fullSize := err == nil && h.size == uint64(size)
	for at := int64(blockBytes); at < size; {
		f, payload, valid := parseFrame(b[at:], seq, s.seed)
		if valid {
			s.frame(f, payload, at)
		}
		switch position := s.summary.position; {
		case s.badSectors[at]: // it may hold an acknowledged frame
			s.atEnd = false
		case f.seq != seq || f.lsn < position:
		case seq < s.summary.segment: // Open reuses the numbers of the last frames in a new segment
		case f.lsn == position:
			s.atEnd = fullSize || valid && at+f.bytes()+blockBytes <= size
		case f.lsn > position+1 || !fullSize: // otherwise it is a torn write, as for Open
			s.atEnd = false
		}
		if valid {
			at += f.bytes()
		} else {
			at += blockBytes
		}
	}
}

func (s *scanner) frame(f frame, payload []byte, at int64) {
	if f.lsn > s.summary.position+1 {
		s.markFrameLost()
	}
	isNew := f.lsn > s.summary.position
	if isNew {
		s.summary.position = f.lsn
	}
	for rest := payload; len(rest) > 0; {
		rec, left, err := wire.DecodeRecord(rest)
		if err != nil {
			s.markFrameLost()
			return
		}
		record := rest[:len(rest)-len(left)]
		s.index(&rec, f.seq, span{
			offset: uint32(at + frameHeaderBytes + int64(len(payload)-len(rest))),
			length: uint32(len(record)), crc: crc32.Checksum(record, castagnoli),
		})
		if isNew && s.canReplay(&rec) {
			s.summary.replay(&rec)
		}
		rest = left
	}
}

func (s *scanner) markFrameLost() {
	for id := range s.summary.groups {
		s.unsure[id] = true
	}
}

// canReplay reports whether a record can be replayed. After a lost frame, that requires an entry with the same term as
// the last known one: all entries in between then have that term too.
func (s *scanner) canReplay(rec *wire.Record) bool {
	if !s.unsure[rec.Group] || !s.Summarized {
		return true
	}
	g := s.summary.group(rec.Group)
	term, _ := g.Term(g.LastIndex)
	if rec.Kind != wire.RecordEntries || rec.Entries[0].Term != term || rec.Entries[0].Index <= g.LastIndex {
		return false
	}
	if len(g.Terms) == 0 {
		g.Terms = []raft.TermRun{{First: g.FirstIndex, Term: term}}
	}
	g.LastIndex = rec.Entries[0].Index - 1
	delete(s.unsure, rec.Group)
	return true
}

func (s *scanner) index(rec *wire.Record, segment uint64, record span) {
	all := s.extents[rec.Group]
	for i, e := range rec.Entries {
		if i == 0 || e.Term != rec.Entries[i-1].Term {
			record.first = rec.Entries[0].Index
			all = append(all, extent{first: e.Index, term: e.Term, segment: segment, record: record})
		}
		all[len(all)-1].last = e.Index
	}
	s.extents[rec.Group] = all
}

// replay applies a record. Entries from a lost frame get term 0.
func (s *summary) replay(rec *wire.Record) {
	g := s.group(rec.Group)
	switch rec.Kind {
	case wire.RecordRemoved:
		delete(s.groups, rec.Group)
	case wire.RecordState:
		g.HardState = rec.HardState
	case wire.RecordGroup:
		g.HardState = rec.HardState
		g.startAt(rec.First, rec.BaseTerm)
		g.endAt(rec.Last)
	case wire.RecordFirstIndex:
		if g.startAt(rec.First, rec.BaseTerm); rec.Reset {
			g.endAt(rec.First - 1)
			g.Members = raft.Entry{}
		}
	case wire.RecordEntries:
		g.endAt(rec.Entries[0].Index - 1)
		for _, e := range rec.Entries {
			if n := len(g.Terms); n == 0 || g.Terms[n-1].Term != e.Term {
				g.Terms = append(g.Terms, raft.TermRun{First: e.Index, Term: e.Term})
			}
			if g.LastIndex = e.Index; e.Type == raft.EntryConfiguration {
				g.Members = raft.Entry{Index: e.Index, Data: bytes.Clone(e.Data)}
			}
		}
	}
}

func (g *Summary) startAt(first raft.Index, base raft.Term) {
	term, has := g.Term(first)
	g.Terms = slices.DeleteFunc(g.Terms, func(r raft.TermRun) bool { return r.First <= first })
	if has {
		g.Terms = slices.Insert(g.Terms, 0, raft.TermRun{First: first, Term: term})
	}
	g.FirstIndex, g.BaseTerm, g.LastIndex = first, base, max(g.LastIndex, first-1)
}

func (g *Summary) endAt(last raft.Index) {
	g.Terms = slices.DeleteFunc(g.Terms, func(r raft.TermRun) bool { return r.First > last })
	if last > g.LastIndex {
		g.Terms = append(g.Terms, raft.TermRun{First: g.LastIndex + 1})
	}
	if g.LastIndex = last; g.Members.Index > last {
		g.Members = raft.Entry{}
	}
}

// trimExtents keeps one copy of each entry that was in the group's log.
func (s *Salvaged) trimExtents(id raft.GroupID) {
	g, all := s.Group(id), s.extents[id]
	slices.SortStableFunc(all, func(a, b extent) int { return cmp.Compare(a.first, b.first) })
	kept, next := all[:0], g.FirstIndex
	for _, x := range all {
		for x.first = max(x.first, next); x.last >= x.first; x.last-- {
			if t, ok := g.Term(x.last); ok && (t == x.term || t == 0) {
				kept, next = append(kept, x), x.last+1
				break
			}
		}
	}
	s.extents[id] = kept
}

// Groups returns the state that each group had in the log, ascending by ID. The caller must not modify it.
func (s *Salvaged) Groups() (all []Summary) {
	for _, id := range s.summary.ids() {
		all = append(all, s.Group(id))
	}
	return all
}

// Group returns the state that one group had in the log, or Summary{} if it is unknown.
func (s *Salvaged) Group(id raft.GroupID) Summary {
	if g := s.summary.groups[id]; g != nil {
		return *g
	}
	return Summary{}
}

// Lost returns the entries of a group that cannot be read, ascending.
func (s *Salvaged) Lost(id raft.GroupID) (lost []Range) {
	g := s.Group(id)
	next := max(g.FirstIndex, 1)
	for _, x := range s.extents[id] {
		if x.first > next {
			lost = append(lost, Range{Group: id, First: next, Last: x.first - 1})
		}
		next = x.last + 1
	}
	if next <= g.LastIndex {
		lost = append(lost, Range{Group: id, First: next, Last: g.LastIndex})
	}
	return lost
}

// Entries is Log.Entries, but stops before the first lost entry. It fails with ErrNotFound if entry from is lost.
func (s *Salvaged) Entries(id raft.GroupID, from, to raft.Index, bytesMax uint64) (es []raft.Entry, _ error) {
	all := s.extents[id]
	var size uint64
	for _, x := range all[sort.Search(len(all), func(k int) bool { return all[k].last >= from }):] {
		if x.first > from || from > to || len(es) > 0 && size+uint64(x.record.length) > bytesMax {
			break
		}
		got, err := s.read(id, x)
		if err != nil {
			return nil, err
		}
		es = append(es, got[from-x.record.first:min(x.last, to)-x.record.first+1]...)
		from, size = x.last+1, size+uint64(x.record.length)
	}
	if len(es) == 0 {
		return nil, fmt.Errorf("wal: group %d: %w: entry %d", id, ErrNotFound, from)
	}
	return es, nil
}

func (s *Salvaged) read(id raft.GroupID, x extent) ([]raft.Entry, error) {
	f, err := badsector.Zeroed(s.fs, nil).Open(s.path(segmentName(x.segment)))
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	defer f.Close()
	return recordRef{span: x.record, group: id, segment: &segment{seq: x.segment, file: f}, last: x.last}.read(s.logDir)
}

// WriteSummary stores Groups and Complete in a new summary, for a later Salvage of the same segments.
func (s *Salvaged) WriteSummary(name string) error {
	all := s.summary
	if all.segment == unknownSegment {
		all.segment = 0 // or the local summary of a later log could complete this one
	}
	if all.sealed = s.Complete; !s.Complete {
		all.position += positionLeap // or a later Salvage would find the last frame and miss a lost one before it
	}
	b := all.encode(s.id)
	f, err := writeSummaryFile(s.fs, name, b, int64(len(b)))
	if err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	return f.Close()
}

// Position returns the position of the last batch that the log is known to have had.
func (s *Salvaged) Position() uint64 { return s.summary.position }

// positionLeap exceeds the number of frames in a segment, and so the number that can follow the summary's last fsync.
const positionLeap = 1 << 20

// Successor creates an empty log in dir, which must have no segments. Its Position exceeds all of the salvaged log's,
// and seen: a position that the log had before it was reverted to an older copy, or zero.
func (s *Salvaged) Successor(dir string, o Options, seen uint64) (*Log, error) {
	return open(s.fs, dir, o, max(s.summary.position, seen)+positionLeap)
}
