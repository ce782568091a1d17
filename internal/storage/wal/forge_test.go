package wal

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// forge appends a frame of records that the Raft core never produces, and a frame that confirms its durability.
func (s *sample) forge(t *testing.T, records ...[]byte) {
	t.Helper()
	s.log.resetBuf()
	s.log.buf = append(s.log.buf, slices.Concat(records...)...)
	for _, n := range []int{len(records), 0} {
		if _, err := s.log.writeFrame(uint32(n)); err != nil {
			t.Fatal(err)
		}
		s.log.resetBuf()
	}
}

// Frames with valid checksums but inconsistent contents are rejected.
func TestForgedRecordsAreRejected(t *testing.T) {
	state := func(g raft.GroupID, term raft.Term) []byte { return wire.AppendStateRecord(nil, g, stateOf(term)) }
	entry := func(g raft.GroupID, term raft.Term, i raft.Index) []byte {
		return wire.AppendEntriesRecord(nil, g, []raft.Entry{{Term: term, Index: i}})
	}
	begin := func(first raft.Index, base raft.Term, reset bool) []byte {
		return wire.AppendFirstIndexRecord(nil, 1, first, base, reset)
	}
	for _, c := range []struct {
		name    string
		records [][]byte
		want    string
	}{
		{"gap", [][]byte{entry(1, 9, 77)}, "group 1 continues with entry 77, but its log is 1..10"},
		{"index zero of a new group", [][]byte{entry(9, 1, 2)}, "group 9 continues with entry 2, but its log is 1..0"},
		{"term falls", [][]byte{state(2, 1)}, "group 2 goes from term 3 back to 1"},
		{"first index after a gap", [][]byte{begin(12, 1, false)},
			"group 1 is compacted before entry 12, but its log is 1..10"},
		{"first index decreases", [][]byte{begin(5, 1, false), begin(4, 1, false)},
			"group 1 starts at entry 4, but its log is 5..10"},
		{"reset goes back", [][]byte{begin(5, 1, false), begin(4, 1, true)},
			"group 1 starts at entry 4, but its log is 5..10"},
		{"wrong base term", [][]byte{state(1, 2), begin(5, 2, false)},
			"group 1 starts after entry 4 of term 2, but that entry has term 1"},
		{"other base", [][]byte{state(1, 2), begin(5, 1, false), begin(5, 2, true)},
			"group 1 starts after entry 4 of term 2, but that entry has term 1"},
		{"snapshot of a later term", [][]byte{begin(50, 2, true)},
			"group 1 starts after an entry of term 2, but is in term 1"},
		{"N6 gap after a snapshot", [][]byte{begin(50, 1, true), entry(1, 1, 51)},
			"group 1 continues with entry 51, but its log is 50..49"},
		{"R10 entry before the first index", [][]byte{begin(5, 1, false), entry(1, 1, 4)},
			"group 1 continues with entry 4, but its log is 5..10"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSample(t)
			s.forge(t, c.records...)
			if ce := mustReject(t, s.disk); !strings.Contains(ce.Error(), "is inconsistent: "+c.want) {
				t.Errorf("%q is not in the error: %v", c.want, ce)
			}
		})
	}
}

// A checkpoint that contradicts the earlier segments is rejected. Without earlier segments, it is accepted only if it
// is consistent with the rest of the log.
func TestForgedRestatementsAreRejected(t *testing.T) {
	group := func(g raft.GroupID, term raft.Term, first raft.Index, base raft.Term, last raft.Index) []byte {
		return wire.AppendGroupRecord(nil, &wire.Record{
			Group: g, HardState: stateOf(term), First: first, BaseTerm: base, Last: last,
		})
	}
	for _, c := range []struct {
		name            string
		records         [][]byte
		want, wantAlone string // with and without the previous segment
	}{
		{"D7 term forgotten", [][]byte{group(1, 0, 1, 0, 7), group(2, 3, 1, 0, 14)},
			"group 1 has {CurrentTerm:0", "entries 1..7"},
		{"entries forgotten", [][]byte{group(1, 1, 1, 0, 6), group(2, 3, 1, 0, 14)}, "in a checkpoint, but had",
			"group 1 continues with entry 8"},
		{"first index forgotten", [][]byte{group(1, 1, 2, 1, 7), group(2, 3, 1, 0, 14)}, "in a checkpoint, but had",
			"group 1 entries 2..7"},
		{"group forgotten", [][]byte{group(1, 1, 1, 0, 7)}, "its checkpoint has 1 of 2 groups",
			"group 2 continues with entry 15"},
		{"group invented", [][]byte{group(1, 1, 1, 0, 7), group(2, 3, 1, 0, 14), group(3, 1, 1, 0, 0)},
			"group 3 is in a checkpoint, but does not exist", "entries 1..7"},
		{"group twice", [][]byte{group(1, 1, 1, 0, 7), group(1, 1, 1, 0, 7)}, "group 1 follows group 1 in a checkpoint",
			"group 1 follows group 1 in a checkpoint"},
		{"another kind", [][]byte{wire.AppendStateRecord(nil, 1, stateOf(1)), group(2, 3, 1, 0, 14)},
			"kind 2 in a checkpoint", "kind 2 in a checkpoint"},
		{"nothing", nil, "its checkpoint has 0 of 2 groups", "group 1 continues with entry 8"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSample(t)
			b := contentsOf(t, s.disk, segmentPath(2))
			reseal(b[blockBytes:], func(f *frame) {
				f.records = uint32(len(c.records))
				f.payload = copy(b[blockBytes+frameHeaderBytes:], slices.Concat(c.records...))
			})
			before := b[blockBytes+frameCRCOffset : blockBytes+frameHeaderBytes]
			for at := 2 * blockBytes; ; at += blockBytes { // fix up the checksum chain
				if _, payload, _ := parseFrame(b[at:], 0, 0); payload == nil {
					break
				}
				reseal(b[at:], func(f *frame) { f.prevCRC = binary.LittleEndian.Uint32(before) })
				before = b[at+frameCRCOffset : at+frameHeaderBytes]
			}
			rewrite(t, s.disk, segmentPath(2), b)
			if ce := mustReject(t, s.disk); !strings.Contains(ce.Error(), c.want) {
				t.Errorf("%q is not in the error: %v", c.want, ce)
			}
			s.disk.Remove(segmentPath(1))
			if ce := mustReject(t, s.disk); !strings.Contains(ce.Error(), c.wantAlone) {
				t.Errorf("%q is not in the error: %v", c.wantAlone, ce)
			}
		})
	}
}

// A checkpoint record is valid only in a segment's first frame.
func TestRestatementElsewhereIsRejected(t *testing.T) {
	s := newSample(t)
	s.forge(t, wire.AppendGroupRecord(nil, &wire.Record{Group: 1, HardState: stateOf(1), First: 1, Last: 10}))
	if ce := mustReject(t, s.disk); !strings.Contains(ce.Error(), "unexpected record of kind 6") {
		t.Errorf("error is %v", ce)
	}
}

func TestForgedMovesAreRejected(t *testing.T) {
	moved := func(first raft.Index, terms ...raft.Term) []byte {
		var es []raft.Entry
		for i, term := range terms {
			es = append(es, raft.Entry{Term: term, Index: first + raft.Index(i)})
		}
		return wire.AppendMovedRecord(nil, 2, es)
	}
	begin := wire.AppendFirstIndexRecord(nil, 2, 4, 3, false)
	for _, c := range []struct {
		name    string
		records [][]byte
		want    string // empty if the log is valid
	}{
		{"a record", [][]byte{moved(3, 3, 3)}, ""},
		{"what is left of a record", [][]byte{begin, moved(4, 3)}, ""},
		{"behind the end", [][]byte{moved(21, 3)}, "group 2 moves entries 21..21, but its log is 1..20"},
		{"over the end", [][]byte{moved(19, 3, 3, 3)}, "group 2 moves entries 19..21, but its log is 1..20"},
		{"before the first index", [][]byte{begin, moved(3, 3, 3)}, "group 2 moves entries 3..4, but its log is 4..20"},
		{"part of a record", [][]byte{moved(3, 3)},
			"group 2 moves entries 3..3, but the record holds 3..4"},
		{"the end of a record", [][]byte{moved(4, 3)},
			"group 2 moves entries 4..4, but the record holds 3..4"},
		{"two records", [][]byte{moved(3, 3, 3, 3, 3)},
			"group 2 moves entries 3..6, but the record holds 3..4"},
		{"other entries", [][]byte{moved(3, 3, 4)}, "group 2 moves entry 4 of term 4, but that entry has term 3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newSample(t)
			s.forge(t, c.records...)
			if c.want == "" {
				mustOpen(t, s.disk, small)
				return
			}
			if ce := mustReject(t, s.disk); !strings.Contains(ce.Error(), "is inconsistent: "+c.want) {
				t.Errorf("%q is not in the error: %v", c.want, ce)
			}
		})
	}
}

// The entries' original segment is gone, so only their indexes can be checked.
func TestForgedMovesIntoAHole(t *testing.T) {
	for _, c := range []struct {
		first, last raft.Index
		want        string
	}{
		{1, 14, ""},
		{1, 7, "earlier segments are missing and still needed; " +
			"it held group 1 entries 1..7, group 2 entries 8..14"},
		{3, 7, "it held group 1 entries 1..7, group 2 entries 1..2, group 2 entries 8..14"},
		{8, 14, "it held group 1 entries 1..7, group 2 entries 1..7"},
		{14, 15, "group 2 moves entries 14..15, but the record holds 1..14"},
	} {
		s := newSample(t)
		records := [][]byte{
			wire.AppendMovedRecord(nil, 2, put(2, 3, c.first, make([]string, c.last-c.first+1)...).Entries),
		}
		if c.want == "" {
			records = append(records, wire.AppendMovedRecord(nil, 1, s.last().group(1).entries[:7]))
		}
		s.disk.Remove(segmentPath(1))
		s.forge(t, records...)
		if c.want == "" {
			l := mustOpen(t, s.disk, small)
			if got := fmt.Sprint(l.Groups()); got != "[{1 {1 0} 1 0 10 [{1 1}] []} {2 {3 0} 1 0 20 [{3 1}] []}]" {
				t.Errorf("groups are %v", got)
			}
			continue
		}
		if ce := mustReject(t, s.disk); !strings.Contains(ce.Error(), c.want) {
			t.Errorf("%q is not in the error: %v", c.want, ce)
		}
	}
}
