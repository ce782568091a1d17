package wal

import (
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// corrupt returns a CorruptError for corruption that cannot be attributed to specific entries.
func (r *recovery) corrupt(f *segmentFile, at int64, reason string) error {
	return &CorruptError{File: r.path(f), Offset: at, Reason: reason}
}

// corruptionError reports the missing frame r.lsn, which should be at offset at of the segment in r.b. It
// says what the frame held, as far as that can be determined.
func (r *recovery) corruptionError(f *segmentFile, at int64, reason string) error {
	e := &CorruptError{File: r.path(f), Offset: at, Reason: reason}
	if at < f.size {
		// The unverified payload is good enough for a report: usually only one bit is wrong.
		if fr, payload, _ := parseFrame(r.b[at:], f.seq, r.log.seed); payload != nil && fr.lsn == r.lsn {
			e.Lost = describeRecords(payload)
		}
	}
	if len(e.Lost) == 0 {
		e.Lost = r.gaps(f, at)
	}
	return e
}

// describeRecords lists the ranges in a payload's records, up to the first record that cannot be decoded.
func describeRecords(payload []byte) (rs []Range) {
	for len(payload) > 0 {
		rec, rest, err := wire.DecodeRecord(payload)
		if err != nil {
			break
		}
		payload = rest
		r := describeRecord(&rec)
		n := len(rs)
		if n > 0 && r.First > 0 && rs[n-1].First > 0 && rs[n-1].Group == r.Group && rs[n-1].Last+1 == r.First {
			rs[n-1].Last = r.Last
			continue
		}
		rs = append(rs, r)
	}
	return rs
}

func describeRecord(rec *wire.Record) Range {
	r := Range{Group: rec.Group}
	if n := len(rec.Entries); n > 0 {
		r.First, r.Last = rec.Entries[0].Index, rec.Entries[n-1].Index
	}
	return r
}

// gaps lists the entries that are missing between the frames read so far and the valid frames after offset at.
func (r *recovery) gaps(f *segmentFile, at int64) (rs []Range) {
	seen := make(map[raft.GroupID]bool)
	for ; at < f.size; at += blockBytes {
		fr, payload, ok := parseFrame(r.b[at:], f.seq, r.log.seed)
		if !ok || fr.lsn <= r.lsn {
			continue
		}
		for len(payload) > 0 {
			rec, rest, err := wire.DecodeRecord(payload)
			if err != nil {
				break
			}
			payload = rest
			next := describeRecord(&rec)
			if rec.Kind == wire.RecordRemoved {
				seen[rec.Group] = true // the missing entries were no longer needed
			}
			if len(rec.Entries) == 0 && !rec.Reset || seen[rec.Group] {
				continue
			}
			seen[rec.Group] = true // also after a reset, which makes earlier entries obsolete
			if last := r.lastIndex(rec.Group); next.First > last+1 {
				rs = append(rs, Range{Group: rec.Group, First: last + 1, Last: next.First - 1})
			}
		}
	}
	return rs
}

// lastIndex returns a group's last index in the frames read so far, including the pending frame.
func (r *recovery) lastIndex(id raft.GroupID) (last raft.Index) {
	if g := r.log.groups[id]; g != nil {
		last = g.last
	}
	if r.pending != nil {
		for _, h := range describeRecords(r.pending.payload) {
			if h.Group == id && h.First > 0 {
				last = h.Last
			}
		}
	}
	return last
}
