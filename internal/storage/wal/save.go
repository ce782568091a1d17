package wal

import (
	"hash/crc32"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Save is one group's update to persist, applied in this order: hard state, first index, entries. A Save is atomic.
type Save struct {
	Group     raft.GroupID
	HardState raft.HardState // always the current one, changed or not

	// First, if nonzero, is the log's new first index: earlier entries may be discarded. BaseTerm is the term of entry
	// First-1, and is 0 only if First is 1. First never decreases. Without Reset, it is at most the last index plus
	// one.
	First    raft.Index
	BaseTerm raft.Term
	// Reset discards the whole existing log, including entries from First on, because a snapshot replaced it.
	Reset bool

	// Entries may start at or below the log's last index: they then supersede the entry at their first index and all
	// after it.
	Entries []raft.Entry
}

// staged is a pending index update from the frame that is being built.
type staged struct {
	group  *group
	record wire.Record
	span   span // if there are entries; offset is in the frame's payload
}

// recordBytesMax is the approximate limit on one record's data, because a record is always read back whole.
const recordBytesMax = 64 << 10

// encode writes the batch's records to buf, after the space for the frame header, and lists their index updates in
// staged. Each Save is validated against the state after the preceding ones, before anything reaches the disk.
func (l *Log) encode(batch []Save) (records uint32) {
	l.resetBuf()
	l.staged = l.staged[:0]
	for i := range batch {
		s := &batch[i]
		g := l.groups[s.Group]
		if g == nil {
			if s.HardState == (raft.HardState{}) && s.First <= 1 && len(s.Entries) == 0 {
				continue
			}
			l.mu.Lock()
			g = l.group(s.Group)
			l.mu.Unlock()
		}
		// The state goes first: a log must never hold entries of a term that its server has not yet reached.
		//mutant:later 2 wal-entries-before-their-term
		l.encodeState(g, s)
		//mutant:later wal-entries-before-the-reset
		l.encodeBegin(g, s)
		l.encodeEntries(g, s)
	}
	return uint32(len(l.staged))
}

// The checks branch before they assert, because the arguments of an assertion cost an allocation each.

func (l *Log) encodeState(g *group, s *Save) {
	prev, next := g.stagedState, s.HardState
	if next.CurrentTerm < prev.CurrentTerm {
		must.Be(false, "term of group %d never decreases: %d after %d", g.id, next.CurrentTerm, prev.CurrentTerm)
	}
	if next.CurrentTerm == prev.CurrentTerm && prev.VotedFor != 0 && next.VotedFor != prev.VotedFor {
		must.Be(false, "group %d votes once in term %d: %d after %d",
			g.id, next.CurrentTerm, next.VotedFor, prev.VotedFor)
	}
	if next == prev {
		return
	}
	l.buf = wire.AppendStateRecord(l.buf, g.id, next)
	l.staged = append(l.staged, staged{group: g, record: wire.Record{Kind: wire.RecordState, HardState: next}})
	g.stagedState = next
}

func (l *Log) encodeBegin(g *group, s *Save) {
	if s.First == 0 {
		if s.Reset || s.BaseTerm != 0 {
			must.Be(false, "a Save of group %d with BaseTerm or Reset also sets First: base term %d, reset %v",
				g.id, s.BaseTerm, s.Reset)
		}
		return
	}
	l.checkBegin(g, s)
	//mutant:true 2 wal-reset-not-written
	if s.First == g.stagedFirst && (!s.Reset || g.stagedLast < s.First) {
		return
	}
	l.buf = wire.AppendFirstIndexRecord(l.buf, g.id, s.First, s.BaseTerm, s.Reset)
	l.staged = append(l.staged, staged{group: g, record: wire.Record{
		Kind: wire.RecordFirstIndex, First: s.First, BaseTerm: s.BaseTerm, Reset: s.Reset,
	}})
	if s.Reset {
		g.stagedLast = s.First - 1
	}
	g.stagedFirst, g.stagedBase = s.First, s.BaseTerm
}

func (l *Log) checkBegin(g *group, s *Save) {
	if s.First < g.stagedFirst {
		must.Be(false, "the first index of group %d never decreases: %d, then %d",
			g.id, g.stagedFirst, s.First)
	}
	if s.First > g.stagedLast+1 && !s.Reset {
		must.Be(false, "group %d compacts only entries that it has: first index %d, log %d..%d",
			g.id, s.First, g.stagedFirst, g.stagedLast)
	}
	if (s.First == 1) != (s.BaseTerm == 0) || s.BaseTerm > s.HardState.CurrentTerm {
		must.Be(false, "group %d has a valid base term, at most %d: first index %d, base term %d",
			g.id, s.HardState.CurrentTerm, s.First, s.BaseTerm)
	}
	if s.First == g.stagedFirst || !s.Reset {
		if t := l.stagedTerm(g, s.First-1); t != s.BaseTerm {
			must.Be(false, "the base term of group %d matches its entry %d of term %d: base term %d",
				g.id, s.First-1, t, s.BaseTerm)
		}
	}
}

// stagedTerm returns the term of entry i, taking the staged records into account. i must be in
// stagedFirst-1..stagedLast.
func (l *Log) stagedTerm(g *group, i raft.Index) raft.Term {
	if i == g.stagedFirst-1 {
		return g.stagedBase
	}
	for k := len(l.staged) - 1; k >= 0; k-- {
		if s := &l.staged[k]; s.group == g && len(s.record.Entries) > 0 && s.span.first <= i {
			return s.record.Entries[i-s.span.first].Term
		}
	}
	return g.term(i)
}

func (l *Log) encodeEntries(g *group, s *Save) {
	if len(s.Entries) == 0 {
		return
	}
	checkEntries(g, s)
	for rest := s.Entries; len(rest) > 0; {
		n, bytes := 1, len(rest[0].Data)
		for n < len(rest) && bytes+len(rest[n].Data) <= recordBytesMax {
			bytes += len(rest[n].Data)
			n++
		}
		start := len(l.buf)
		l.buf = wire.AppendEntriesRecord(l.buf, g.id, rest[:n])
		l.stageEntries(g, wire.RecordEntries, rest[:n], start)
		rest = rest[n:]
	}
	g.stagedLast = s.Entries[len(s.Entries)-1].Index
}

// stageEntries stages es, whose record is in buf from start on.
func (l *Log) stageEntries(g *group, kind wire.RecordKind, es []raft.Entry, start int) {
	l.staged = append(l.staged, staged{
		group:  g,
		record: wire.Record{Kind: kind, Entries: es},
		span: span{
			first:  es[0].Index,
			offset: uint32(start),
			length: uint32(len(l.buf) - start),
			crc:    crc32.Checksum(l.buf[start:], castagnoli),
		},
	})
}

func checkEntries(g *group, s *Save) {
	first, term := s.Entries[0].Index, s.Entries[0].Term
	if first < g.stagedFirst || first > g.stagedLast+1 {
		must.Be(false, "entries of group %d follow its log %d..%d: first is %d",
			g.id, g.stagedFirst, g.stagedLast, first)
	}
	if first == g.stagedFirst && term < g.stagedBase {
		must.Be(false, "entries of group %d have at least its base term %d: term %d",
			g.id, g.stagedBase, term)
	}
	for i := range s.Entries {
		e := &s.Entries[i]
		if e.Index != first+raft.Index(i) || e.Term < term || e.Term > s.HardState.CurrentTerm {
			must.Be(false, "entries of group %d are contiguous from %d and of ascending terms up to %d: %d has term %d",
				g.id, first, s.HardState.CurrentTerm, e.Index, e.Term)
		}
		term = e.Term
	}
}
