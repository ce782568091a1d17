package wal

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// The summary is a second record of what each group has promised: its term and vote, the index and term of each entry,
// and its last configuration. It is a file of its own, so it survives the loss of any part of the segments (ADR 24).
//
// A record follows each durable batch. It is fsynced only if the batch changes a term, a vote or a configuration, or
// starts a segment. So terms and votes are always exact, and the ends of the logs are a lower bound. Close seals the
// summary, which makes those exact too.
//
// A log works without a summary, but a stale one would let a member vote twice. So one that cannot be replaced is
// removed before the log continues. A log on its own disk has two summaries: see summary_external.go.

// summaryWriter appends a record to the summary after each batch. Guarded by Log.writing.
type summaryWriter struct {
	summaryFile
	segment         uint64 // the log's last segment at the last fsync, or at the last attempt to create the file
	membersUnsynced bool   // NoteMembers has written a record since the last fsync
}

// summarized is the part of a group's last summary record that is needed to detect changes.
type summarized struct {
	position  uint64
	hardState raft.HardState
	first     raft.Index
	lastRun   raft.TermRun // by Log Matching, it determines the runs before it
	members   raft.Index
}

func (g *group) summarizedAt(position uint64) summarized {
	s := summarized{position: position, hardState: g.hardState, first: g.first, members: g.members.Index}
	if n := len(g.terms); n > 0 {
		s.lastRun = g.terms[n-1]
	}
	return s
}

// state returns the group's Summary. The result shares memory with g.
func (g *group) state() Summary {
	return Summary{Members: g.members, Recovered: Recovered{
		Group: g.id, HardState: g.hardState, FirstIndex: g.first, BaseTerm: g.baseTerm, LastIndex: g.last,
		Terms: g.terms,
	}}
}

// Summary is like Group, but also returns the last configuration.
func (l *Log) Summary(id raft.GroupID) Summary {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if g := l.groups[id]; g != nil {
		return Summary{Recovered: g.describe(), Members: g.members}
	}
	return Summary{Recovered: Recovered{Group: id}}
}

// NoteMembers sets Summary.Members to a later configuration, such as that of a snapshot. It is durable with the next
// batch.
func (l *Log) NoteMembers(id raft.GroupID, members raft.Entry) error {
	if known := l.Summary(id).Members; known.Index >= members.Index || bytes.Equal(known.Data, members.Data) {
		return nil // fast path that does not wait for a batch in progress
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	g, w := l.groups[id], &l.summary
	isNew := l.err == nil && g != nil && g.members.Index < members.Index && members.Index <= g.last
	if isNew {
		g.members = raft.Entry{Index: members.Index, Data: bytes.Clone(members.Data)}
	}
	l.mu.Unlock()
	if !isNew {
		return nil
	}
	if err := l.external.sync(); err != nil || w.file == nil {
		return err
	}
	w.buf = appendSummary(beginSummaryRecord(w.buf[:0], l.Position(), l.tail.seq, false), g.state(), true)
	if w.isFull() {
		return l.restoreSummary()
	}
	g.summarized.members, w.membersUnsynced = members.Index, true
	if err := w.writeRecord(false); err != nil {
		return l.fail(err)
	}
	return nil
}

// Position identifies the last durable batch. It never decreases, also across restarts and repairs.
func (l *Log) Position() uint64 { return l.position.Load() }

// summarize records the groups that the staged batch has changed.
func (l *Log) summarize(changed []staged, sync bool) error {
	if l.summary.name == "" {
		return nil
	}
	promised := l.encodeSummaryRecord(changed)
	if err := l.writeSummaryRecord(sync || promised); err != nil {
		return err
	}
	//mutant:replace promised sync wal-vote-skips-the-external-summary
	if promised || l.external.lag() > externalLagMax {
		return l.external.sync()
	}
	return nil
}

// encodeSummaryRecord reports whether the batch has changed a term, a vote or a configuration.
func (l *Log) encodeSummaryRecord(changed []staged) (promised bool) {
	w, position := &l.summary, l.Position()
	w.buf = beginSummaryRecord(w.buf[:0], position, l.tail.seq, false)
	for i := range changed {
		g := changed[i].group
		prev, next := g.summarized, g.summarizedAt(position)
		switch {
		case changed[i].record.Kind == wire.RecordRemoved:
			w.buf, promised = appendSummary(w.buf, newGroup(g.id).state(), true), true
		case prev.position != position:
			full := prev.first != next.first || prev.lastRun != next.lastRun || prev.members != next.members
			w.buf = appendSummary(w.buf, g.state(), full)
			//mutant:false 2 wal-summary-vote-not-synced
			promised = promised || prev.hardState != next.hardState || prev.members != next.members
			g.summarized = next
		}
	}
	return promised
}

func (l *Log) writeSummaryRecord(sync bool) error {
	w := &l.summary
	rotated := w.segment != l.tail.seq
	switch {
	case w.file == nil && !rotated:
		return nil
	case w.file == nil || w.isFull():
		return l.rewriteSummary()
	}
	//mutant:later wal-noted-members-not-synced
	sync = sync || rotated || w.membersUnsynced
	w.segment, w.membersUnsynced = l.tail.seq, false
	return w.writeRecord(sync)
}

// rewriteSummary replaces the summary by one record of all groups. If the disk is full, it removes the summary instead,
// until the next segment starts.
func (l *Log) rewriteSummary() error {
	w := &l.summary
	if w.name == "" {
		return nil
	}
	w.segment, w.membersUnsynced = l.tail.seq, false
	all := summary{position: l.Position(), segment: l.tail.seq, groups: map[raft.GroupID]*Summary{}}
	for _, g := range l.order {
		state := g.state()
		all.groups[g.id], g.summarized = &state, g.summarizedAt(all.position)
	}
	return w.replace(all.encode(l.id))
}

// createSummaries replaces the summaries after recovery.
func (l *Log) createSummaries() error {
	l.summary.summaryFile = summaryFile{log: l, name: l.options.Summary}
	l.external.log = l
	if l.options.OwnDisk && l.options.Summary != "" {
		l.summary.name, l.external.name = l.path(localSummaryName), l.options.Summary
	}
	if err := l.rewriteSummary(); err != nil {
		return err
	}
	if err := l.external.sync(); err != nil {
		return errors.Join(err, l.summary.close())
	}
	return nil
}

// checkSummary returns an error if the log ends before a batch that the summary records as durable. The segments alone
// cannot distinguish that from a torn write.
func (r *recovery) checkSummary() error {
	l := r.log
	s, err := readSummaries(l.fs, l.dir, l.options)
	if err != nil {
		return err
	}
	//mutant:false wal-lost-tail-undetected
	if r.lsn <= s.position {
		e := &CorruptError{File: l.dir, Reason: fmt.Sprintf("the log ends with frame %d, but frame %d was durable",
			r.lsn-1, s.position)}
		if n := len(r.segments); n > 0 {
			e.File, e.Offset = r.path(r.segments[n-1]), r.segments[n-1].end
		}
		return e
	}
	for _, g := range l.order { // only the summary still has a configuration that was compacted
		if had := s.groups[g.id]; had != nil && s.intact && g.members.Index == 0 && had.Members.Index < g.first {
			g.members = had.Members
		}
	}
	return nil
}
