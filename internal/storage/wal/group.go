package wal

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"sort"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// group is the index of one group's log: where its entries are, and their terms.
//
// Invariant: terms and spans cover first..last without gaps, and are empty if there are no entries. terms starts at
// first; the first span may start earlier, because its record does. During recovery only, spans may be holes, with term
// 0.
type group struct {
	id raft.GroupID

	// The durable state. Guarded by Log.mu.
	hardState raft.HardState
	first     raft.Index
	baseTerm  raft.Term  // of entry first-1
	last      raft.Index // first-1 when empty
	terms     []raft.TermRun
	spans     []span
	bytes     int64 // total size of the records in spans

	configurations []raft.Index // indexes of the configuration entries in first..last, ascending
	members        raft.Entry   // see Summary.Members

	// The state after the batch that is being written. Owned by the holder of Log.writing.
	stagedState raft.HardState
	stagedFirst raft.Index
	stagedBase  raft.Term
	stagedLast  raft.Index
	summarized  summarized
}

// span locates the record that holds the entries from first up to the next span's first. A span of length zero is a
// hole: its entries were in a segment that no longer exists.
type span struct {
	first   raft.Index
	segment uint32 // its seq, relative to Log.firstSeq
	offset  uint32 // of the record
	length  uint32
	crc     uint32 // of the record, so that it can be read without its whole frame
}

func newGroup(id raft.GroupID) *group { return &group{id: id, first: 1, stagedFirst: 1} }

func (s span) isHole() bool { return s.length == 0 }

// isEmpty reports whether the group is indistinguishable from one that never existed.
func (g *group) isEmpty() bool {
	return g.hardState == (raft.HardState{}) && g.first == 1 && g.last == 0
}

// find returns the position of the span that holds entry i.
func (g *group) find(i raft.Index) int {
	return sort.Search(len(g.spans), func(k int) bool { return g.spans[k].first > i }) - 1
}

// findTerm returns the position of the term run that holds entry i.
func (g *group) findTerm(i raft.Index) int {
	return sort.Search(len(g.terms), func(k int) bool { return g.terms[k].First > i }) - 1
}

// end returns the last index of span k.
func (g *group) end(k int) raft.Index {
	if k+1 < len(g.spans) {
		return g.spans[k+1].first - 1
	}
	return g.last
}

// term returns the term of entry i, which must be in first-1..last. It returns 0 for a hole.
func (g *group) term(i raft.Index) raft.Term {
	if i == g.first-1 {
		return g.baseTerm
	}
	return g.terms[g.findTerm(i)].Term
}

// check returns an error if the record is inconsistent with the group's state.
func (g *group) check(rec *wire.Record) error {
	switch rec.Kind {
	case wire.RecordState:
		if next, current := rec.HardState.CurrentTerm, g.hardState.CurrentTerm; next < current {
			return fmt.Errorf("group %d goes from term %d back to %d", g.id, current, next)
		}
		return nil
	case wire.RecordFirstIndex:
		return g.checkBegin(rec)
	case wire.RecordEntries:
		if first := rec.Entries[0].Index; first < g.first || first > g.last+1 {
			return fmt.Errorf("group %d continues with entry %d, but its log is %d..%d", g.id, first, g.first, g.last)
		}
		return nil
	case wire.RecordMoved:
		return g.checkMoved(rec.Entries)
	case wire.RecordRemoved:
		if g.isEmpty() {
			return fmt.Errorf("group %d is removed, but does not exist", g.id)
		}
		return nil
	}
	return fmt.Errorf("unexpected record of kind %d", rec.Kind)
}

func (g *group) checkBegin(rec *wire.Record) error {
	switch {
	case rec.First < g.first:
		return fmt.Errorf("group %d starts at entry %d, but its log is %d..%d", g.id, rec.First, g.first, g.last)
	case rec.First > g.last+1 && !rec.Reset:
		return fmt.Errorf("group %d is compacted before entry %d, but its log is %d..%d",
			g.id, rec.First, g.first, g.last)
	case rec.BaseTerm > g.hardState.CurrentTerm:
		return fmt.Errorf("group %d starts after an entry of term %d, but is in term %d",
			g.id, rec.BaseTerm, g.hardState.CurrentTerm)
	case rec.First == g.first || !rec.Reset:
		if t := g.term(rec.First - 1); t != rec.BaseTerm && t != 0 {
			return fmt.Errorf("group %d starts after entry %d of term %d, but that entry has term %d",
				g.id, rec.First-1, rec.BaseTerm, t)
		}
	}
	return nil
}

// checkMoved checks that es are exactly the live entries of one record, as far as those are known.
func (g *group) checkMoved(es []raft.Entry) error {
	first, last := es[0].Index, es[len(es)-1].Index
	if first < g.first || last > g.last {
		return fmt.Errorf("group %d moves entries %d..%d, but its log is %d..%d", g.id, first, last, g.first, g.last)
	}
	k := g.find(first)
	from, to := max(g.spans[k].first, g.first), g.end(k)
	if last > to || !g.spans[k].isHole() && (first != from || last != to) {
		return fmt.Errorf("group %d moves entries %d..%d, but the record holds %d..%d",
			g.id, first, last, from, to)
	}
	for i := range es {
		if t := g.term(es[i].Index); t != es[i].Term && t != 0 {
			return fmt.Errorf("group %d moves entry %d of term %d, but that entry has term %d",
				g.id, es[i].Index, es[i].Term, t)
		}
	}
	return nil
}

// apply applies a record that passes check to the index. s locates the record, if it holds entries.
func (l *Log) apply(g *group, rec *wire.Record, s span) {
	switch rec.Kind {
	case wire.RecordState:
		g.hardState = rec.HardState
	case wire.RecordFirstIndex:
		l.compact(g, rec)
	case wire.RecordEntries:
		l.appendEntries(g, rec.Entries, s)
	case wire.RecordMoved:
		l.moveEntries(g, rec.Entries, s)
	case wire.RecordRemoved:
		l.dropGroup(g)
	}
}

// dropGroup removes a group from the index.
func (l *Log) dropGroup(g *group) {
	l.release(g, g.spans)
	delete(l.groups, g.id)
	l.order = slices.DeleteFunc(l.order, func(o *group) bool { return o == g })
}

// compact drops the entries before rec.First, or all entries on a reset.
func (l *Log) compact(g *group, rec *wire.Record) {
	//mutant:false 1 wal-reset-keeps-entries
	if rec.Reset || rec.First > g.last {
		members := g.members
		l.truncate(g, g.first)
		if g.members = members; rec.Reset {
			g.members = raft.Entry{}
		}
		g.last = rec.First - 1
	} else {
		n := g.find(rec.First)
		l.release(g, g.spans[:n])
		g.spans = slices.Delete(g.spans, 0, n)
		g.terms = slices.Delete(g.terms, 0, g.findTerm(rec.First))
		g.terms[0].First = rec.First
	}
	n, _ := slices.BinarySearch(g.configurations, rec.First)
	g.configurations = slices.Delete(g.configurations, 0, n)
	g.first, g.baseTerm = rec.First, rec.BaseTerm
}

// appendEntries adds es, which are stored at s. They may supersede a suffix.
func (l *Log) appendEntries(g *group, es []raft.Entry, s span) {
	//mutant:skip wal-overwritten-entries-kept
	l.truncate(g, es[0].Index)
	l.retain(g, s)
	g.spans = append(g.spans, s)
	for i := range es {
		if n := len(g.terms); n == 0 || g.terms[n-1].Term != es[i].Term {
			g.terms = append(g.terms, raft.TermRun{Term: es[i].Term, First: es[i].Index})
		}
	}
	g.indexConfigurations(es)
	g.last = es[len(es)-1].Index
}

// moveEntries points the index at s for the existing entries es. They are the live entries of one span, or part of a
// hole.
func (l *Log) moveEntries(g *group, es []raft.Entry, s span) {
	k := g.find(s.first)
	old, end, last := g.spans[k], g.end(k), es[len(es)-1].Index
	var spans []span
	if old.isHole() {
		g.fillTerms(es)
		g.indexConfigurations(es)
		if from := max(old.first, g.first); from < s.first {
			spans = append(spans, span{first: from})
		}
	}
	spans = append(spans, s)
	if last < end {
		spans = append(spans, span{first: last + 1})
	}
	l.release(g, []span{old})
	l.retain(g, s)
	g.spans = slices.Replace(g.spans, k, k+1, spans...)
}

// indexConfigurations records the configuration entries among the newly indexed entries es.
func (g *group) indexConfigurations(es []raft.Entry) {
	for i := range es {
		if es[i].Type == raft.EntryConfiguration {
			n, _ := slices.BinarySearch(g.configurations, es[i].Index)
			g.configurations = slices.Insert(g.configurations, n, es[i].Index)
			if es[i].Index > g.members.Index {
				g.members = raft.Entry{Index: es[i].Index, Data: bytes.Clone(es[i].Data)}
			}
		}
	}
}

// fillTerms records the terms of entries that fill a hole.
func (g *group) fillTerms(es []raft.Entry) {
	first, next := es[0].Index, es[len(es)-1].Index+1
	var terms []raft.TermRun
	add := func(term raft.Term, first raft.Index) {
		if n := len(terms); n == 0 || terms[n-1].Term != term {
			terms = append(terms, raft.TermRun{Term: term, First: first})
		}
	}
	for _, r := range g.terms {
		if r.First < first {
			add(r.Term, r.First)
		}
	}
	for i := range es {
		add(es[i].Term, es[i].Index)
	}
	if next <= g.last {
		add(g.term(next), next)
	}
	for _, r := range g.terms {
		if r.First > next {
			add(r.Term, r.First)
		}
	}
	g.terms = terms
}

// truncate drops the entries from index i on. The span that contains i keeps its earlier entries.
func (l *Log) truncate(g *group, i raft.Index) {
	if i > g.last {
		return
	}
	n := 0
	if i > g.first { // otherwise a span that starts before first would remain, with no entries
		n = sort.Search(len(g.spans), func(k int) bool { return g.spans[k].first >= i })
	}
	l.release(g, g.spans[n:])
	g.spans = g.spans[:n]
	n = sort.Search(len(g.terms), func(k int) bool { return g.terms[k].First >= i })
	g.terms = g.terms[:n]
	n, _ = slices.BinarySearch(g.configurations, i)
	g.configurations = g.configurations[:n]
	if g.last = i - 1; g.members.Index >= i {
		g.members = raft.Entry{}
	}
}

// retain counts a record as live.
func (l *Log) retain(g *group, s span) {
	g.bytes += int64(s.length)
	l.live += int64(s.length)
	l.segmentOf(s).live += int64(s.length)
}

// release counts records as dead.
func (l *Log) release(g *group, spans []span) {
	for _, s := range spans {
		g.bytes -= int64(s.length)
		l.live -= int64(s.length)
		l.segmentOf(s).live -= int64(s.length)
	}
}

// segmentOf returns the segment that holds an indexed span.
func (l *Log) segmentOf(s span) *segment {
	return l.segments[l.firstSeq+uint64(s.segment)-l.segments[0].seq]
}

// group returns a group, creating it if necessary.
func (l *Log) group(id raft.GroupID) *group {
	g := l.groups[id]
	if g == nil {
		g = newGroup(id)
		l.groups[id] = g
		at := sort.Search(len(l.order), func(k int) bool { return l.order[k].id > id })
		l.order = slices.Insert(l.order, at, g)
	}
	return g
}

// groupCount returns the number of groups in a checkpoint.
func (l *Log) groupCount() (n uint32) {
	for _, g := range l.order {
		if !g.isEmpty() {
			n++
		}
	}
	return n
}

// encodeCheckpoint encodes a checkpoint frame: space for the header, then each group's durable state except its
// entries.
func (l *Log) encodeCheckpoint() (b []byte, records uint32) {
	b = make([]byte, frameHeaderBytes, blockBytes)
	for _, g := range l.order {
		if g.isEmpty() {
			continue
		}
		records++
		b = wire.AppendGroupRecord(b, &wire.Record{
			Group: g.id, HardState: g.hardState, First: g.first, BaseTerm: g.baseTerm, Last: g.last,
		})
	}
	return b, records
}

// restore adds the record found at offset at of segment seq to the index. If the record is inconsistent with the index,
// it returns an error instead of asserting: bad bytes on disk do not imply a bug.
func (l *Log) restore(rec *wire.Record, seq uint64, at int64, record []byte) error {
	g := l.group(rec.Group)
	if err := g.check(rec); err != nil {
		return err
	}
	s := span{}
	if len(rec.Entries) > 0 {
		s = span{
			first:   rec.Entries[0].Index,
			segment: uint32(seq - l.firstSeq),
			offset:  uint32(at),
			length:  uint32(len(record)),
			crc:     crc32.Checksum(record, castagnoli),
		}
	}
	l.apply(g, rec, s)
	g.resetStaged()
	return nil
}

// describe returns the group's state as Groups reports it.
func (g *group) describe() Recovered {
	return Recovered{
		Group:      g.id,
		HardState:  g.hardState,
		FirstIndex: g.first,
		BaseTerm:   g.baseTerm,
		LastIndex:  g.last,
		Terms:      slices.Clone(g.terms),

		Configurations: slices.Clone(g.configurations),
	}
}

// resetStaged resets the staged state to the durable state.
func (g *group) resetStaged() {
	g.stagedState, g.stagedFirst, g.stagedBase, g.stagedLast = g.hardState, g.first, g.baseTerm, g.last
}

// restoreGroup initializes a group from the oldest segment's checkpoint. Its entries are holes until they are found in
// that segment or a later one.
func (l *Log) restoreGroup(rec *wire.Record) error {
	if rec.Kind != wire.RecordGroup {
		return fmt.Errorf("unexpected record of kind %d in a checkpoint", rec.Kind)
	}
	g := l.group(rec.Group)
	g.hardState, g.first, g.baseTerm, g.last = rec.HardState, rec.First, rec.BaseTerm, rec.Last
	if g.last >= g.first {
		g.spans, g.terms = []span{{first: g.first}}, []raft.TermRun{{First: g.first}}
	}
	g.resetStaged()
	return nil
}

// verifyCheckpoint returns an error if a checkpoint record differs from the state that the earlier segments produced.
func (l *Log) verifyCheckpoint(rec *wire.Record) error {
	g := l.groups[rec.Group]
	switch {
	case rec.Kind != wire.RecordGroup:
		return fmt.Errorf("unexpected record of kind %d in a checkpoint", rec.Kind)
	case g == nil:
		return fmt.Errorf("group %d is in a checkpoint, but does not exist", rec.Group)
	case rec.HardState != g.hardState || rec.First != g.first || rec.BaseTerm != g.baseTerm || rec.Last != g.last:
		return fmt.Errorf("group %d has %+v, %d..%d after term %d in a checkpoint, but had %+v, %d..%d after term %d",
			g.id, rec.HardState, rec.First, rec.Last, rec.BaseTerm, g.hardState, g.first, g.last, g.baseTerm)
	}
	return nil
}

// missing lists the entries that were not found.
func (l *Log) missing() (rs []Range) {
	for _, g := range l.order {
		for k, s := range g.spans {
			if s.isHole() {
				rs = append(rs, Range{Group: g.id, First: max(s.first, g.first), Last: g.end(k)})
			}
		}
	}
	return rs
}
