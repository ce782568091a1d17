package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/raft"
)

// Entries returns a group's entries in the inclusive range from..to, limited to about bytesMax bytes as measured by
// raft.Entry.Size, but at least one. The caller owns the entries, whose Data share memory.
//
// It fails with ErrNotFound if the log does not hold entry from. That can happen even if the caller has just seen it,
// because a new leader's entries may have superseded it. Any other failure stops the log, because an acknowledged entry
// that cannot be read is lost. With Options.Corrupt, a *CorruptError does not stop it.
func (l *Log) Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error) {
	if from > to {
		must.Be(false, "a range of entries is not empty: %d..%d", from, to)
	}
	refs, err := l.pinRecords(g, from, to, bytesMax)
	if err != nil {
		return nil, err
	}
	defer unpin(refs)
	var count raft.Index
	for _, p := range refs {
		count += p.last + 1 - max(p.first, from)
	}
	es := make([]raft.Entry, 0, count)
	var bytes uint64
	for _, p := range refs {
		got, err := p.read(l.logDir)
		if l.tolerates(p.segment, err) {
			return nil, err
		}
		if err != nil {
			return nil, l.fail(err)
		}
		for i := range got {
			if got[i].Index < from {
				continue
			}
			//mutant:false wal-overwritten-entries-read
			if got[i].Index > p.last {
				break
			}
			bytes += got[i].Size()
			if len(es) > 0 && bytes > bytesMax {
				return es, nil
			}
			es = append(es, got[i])
		}
	}
	return es, nil
}

// recordRef identifies a record to read. Only its entries up to last are wanted.
type recordRef struct {
	span
	group   raft.GroupID
	segment *segment
	last    raft.Index
}

// pinRecords lists the records to read, and pins their segments. It reads the index atomically: entries that are
// superseded during the read may be returned, but never mixed with their replacements.
func (l *Log) pinRecords(id raft.GroupID, from, to raft.Index, bytesMax uint64) ([]recordRef, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.err != nil {
		return nil, l.err
	}
	g := l.groups[id]
	if g == nil {
		return nil, fmt.Errorf("wal: group %d: %w: %d..%d of an empty log", id, ErrNotFound, from, to)
	}
	if from < g.first || from > g.last {
		return nil, fmt.Errorf("wal: group %d: %w: %d..%d of a log %d..%d", id, ErrNotFound, from, to, g.first, g.last)
	}
	to = min(to, g.last)
	var refs []recordRef
	var bytes uint64
	for k := g.find(from); k < len(g.spans) && g.spans[k].first <= to; k++ {
		if len(refs) > 0 && bytes >= bytesMax {
			break
		}
		p := recordRef{span: g.spans[k], group: id, last: min(to, g.end(k))}
		p.segment = l.segmentOf(p.span)
		if p.first >= from { // otherwise most of the record may lie before from
			bytes += uint64(p.length)
		}
		p.segment.readers.Add(1) // keeps the file from being recycled during the read
		refs = append(refs, p)
	}
	return refs, nil
}

// unpin releases the segments that pinRecords has pinned.
func unpin(refs []recordRef) {
	for _, p := range refs {
		p.segment.readers.Add(-1)
	}
}

// read reads the record back and verifies that it is still what was written.
func (p recordRef) read(d logDir) ([]raft.Entry, error) {
	b := make([]byte, p.length)
	if _, err := p.segment.file.ReadAt(b, int64(p.offset)); err != nil && !errors.Is(err, io.EOF) {
		if badsector.Confirm(d.fs, d.path(segmentName(p.segment.seq)), b, int64(p.offset), err) {
			return nil, p.corrupt(d, err.Error())
		}
		return nil, fmt.Errorf("read group %d from entry %d: %w", p.group, p.first, err)
	}
	reason := "checksum mismatch"
	//mutant:true wal-read-checksum-ignored
	if crc32.Checksum(b, castagnoli) == p.crc {
		r, rest, err := wire.DecodeRecord(b)
		if err == nil && len(rest) == 0 && len(r.Entries) > 0 && r.Group == p.group && r.Entries[0].Index == p.first {
			return r.Entries, nil
		}
		reason = "the record differs from the one written at this offset"
	}
	return nil, p.corrupt(d, reason)
}

func (p recordRef) corrupt(d logDir, reason string) error {
	return &CorruptError{
		File:   d.path(segmentName(p.segment.seq)),
		Offset: int64(p.offset),
		Reason: "failed to read back a record: " + reason,
		Lost:   []Range{{Group: p.group, First: p.first, Last: p.last}},
	}
}
