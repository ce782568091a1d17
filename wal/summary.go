package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"syscall"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wire"
)

// The summary is a second record of what each group has promised: its term and vote, the index and term of each entry,
// and its last configuration. It is a file of its own, so it survives the loss of any part of the segments (ADR 24).
//
// A record follows each durable batch. It is fsynced only if the batch changes a term, a vote or a configuration, or
// starts a segment. So terms and votes are always exact, and the ends of the logs are a lower bound. Close seals the
// summary, which makes those exact too.
//
// A log works without a summary, but a stale one would let a member vote twice. So one that cannot be replaced is
// removed before the log continues.

// summaryBytes is the size of the file, unless segments are smaller, or the groups need more.
const summaryBytes = 1 << 20

// summaryWriter appends to the summary. Guarded by Log.writing.
type summaryWriter struct {
	file            vfs.File // nil: there is no summary
	size            int64
	offset          int64  // of the next record
	segment         uint64 // the log's last segment at the last fsync, or at the last attempt to create the file
	buf             []byte
	membersUnsynced bool // NoteMembers has written a record since the last fsync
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
	if !isNew || w.file == nil {
		return nil
	}
	w.buf = appendSummary(beginSummaryRecord(w.buf[:0], l.Position(), l.tail.seq, false), g.state(), true)
	if w.offset+int64(len(w.buf)) > w.size-sealBytes {
		return l.restoreSummary()
	}
	g.summarized.members, w.membersUnsynced = members.Index, true
	if err := l.writeSummaryRecord(false); err != nil {
		return l.fail(err)
	}
	return nil
}

// Position identifies the last durable batch. It never decreases, also across restarts and repairs.
func (l *Log) Position() uint64 { return l.position.Load() }

// summarize records the groups that the staged batch has changed.
func (l *Log) summarize(changed []staged, sync bool) error {
	w := &l.summary
	rotated := w.segment != l.tail.seq
	if w.file == nil {
		if rotated {
			return l.rewriteSummary()
		}
		return nil
	}
	position := l.Position()
	w.buf = beginSummaryRecord(w.buf[:0], position, l.tail.seq, false)
	for i := range changed {
		g := changed[i].group
		prev, next := g.summarized, g.summarizedAt(position)
		switch {
		case changed[i].record.Kind == wire.RecordRemoved:
			w.buf, sync = appendSummary(w.buf, newGroup(g.id).state(), true), true
		case prev.position != position:
			full := prev.first != next.first || prev.lastRun != next.lastRun || prev.members != next.members
			w.buf = appendSummary(w.buf, g.state(), full)
			//mutant:false 2 wal-summary-vote-not-synced
			sync = sync || prev.hardState != next.hardState || prev.members != next.members
			g.summarized = next
		}
	}
	if w.offset+int64(len(w.buf)) > w.size-sealBytes {
		return l.rewriteSummary()
	}
	return l.writeSummaryRecord(sync || rotated || w.membersUnsynced)
}

// sealBytes is the space that is kept free for the record of sealSummary.
const sealBytes = 32

// sealSummary records that no batch follows.
func (l *Log) sealSummary() error {
	w := &l.summary
	if w.file == nil {
		return nil
	}
	w.buf = beginSummaryRecord(w.buf[:0], l.Position(), l.tail.seq, true)
	return l.writeSummaryRecord(true)
}

func (l *Log) writeSummaryRecord(sync bool) error {
	w := &l.summary
	endSummaryRecord(w.buf, l.seed)
	if _, err := w.file.WriteAt(w.buf, w.offset); err != nil {
		return err
	}
	if w.offset += int64(len(w.buf)); !sync {
		return nil
	}
	// Without the synced offset in the header, a corrupt vote record would look like the end of the file.
	if _, err := w.file.WriteAt(summaryHeader(l.id, w.offset), 0); err != nil {
		return err
	}
	w.segment, w.membersUnsynced = l.tail.seq, false
	//mutant:nil wal-summary-not-synced
	return w.file.Sync()
}

// rewriteSummary replaces the summary by one record of all groups. If the disk is full, it removes the summary instead,
// until the next segment starts.
func (l *Log) rewriteSummary() error {
	name, w := l.options.Summary, &l.summary
	if name == "" {
		return nil
	}
	if w.file != nil {
		w.file.Close() // its contents are obsolete, so the error does not matter
	}
	*w = summaryWriter{segment: l.tail.seq}
	all := summary{position: l.Position(), segment: l.tail.seq, groups: map[raft.GroupID]*Summary{}}
	for _, g := range l.order {
		state := g.state()
		all.groups[g.id], g.summarized = &state, g.summarizedAt(all.position)
	}
	b := all.encode(l.id)
	size := max(min(summaryBytes, l.options.SegmentBytes), roundUp(4*int64(len(b))))
	file, err := writeSummaryFile(l.fs, name, b, size)
	if errors.Is(err, syscall.ENOSPC) {
		return RemoveSummary(l.fs, name)
	}
	if err != nil {
		return err
	}
	w.file, w.size, w.offset = file, size, int64(len(b))
	return nil
}

// writeSummaryFile atomically replaces a file by one of the given size that starts with b, and returns it open.
func writeSummaryFile(fsys vfs.FS, name string, b []byte, size int64) (vfs.File, error) {
	dir, temp := path.Dir(name), name+".new"
	f, _, err := logDir{fs: fsys, dir: dir}.createBlank(path.Base(temp), size)
	if err != nil {
		return nil, err
	}
	if _, err = f.WriteAt(b, 0); err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = fsys.Rename(temp, name)
	}
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// RemoveSummary durably removes a summary. Call it before Open if the log was written without Options.Summary since.
func RemoveSummary(fsys vfs.FS, name string) error {
	if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}

// checkSummary returns an error if the log ends before a batch that the summary records as durable. The segments alone
// cannot distinguish that from a torn write.
func (r *recovery) checkSummary() error {
	l := r.log
	s, err := readSummary(l.fs, l.options.Summary, l.id)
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
