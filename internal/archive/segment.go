package archive

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/uvarint"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// segmentName is the parsed name of a log segment, log/HISTORY/LAST-FIRST-TIME-CHECKSUM. The last index comes first, so
// that a listing can skip the segments before a full backup.
type segmentName struct {
	name        string
	first, last raft.Index
	micros      int64 // time of its first mark
}

func (s segmentName) contains(i raft.Index) bool { return s.first <= i && i <= s.last }

func logDir(history string) string { return logsDir + history + "/" }

// parseName parses a name that consists of dir, count numbers, and a checksum.
func parseName(dir, name string, count int) (numbers [4]uint64, ok bool) {
	numbers, rest, ok := parseNumbers(dir, name, count)
	return numbers, ok && isHex(rest, 32)
}

// parseNumbers parses dir and count numbers of 16 hexadecimal digits at the start of a name. It avoids package regexp,
// which would be linked into the playground.
func parseNumbers(dir, name string, count int) (numbers [4]uint64, rest string, ok bool) {
	rest, ok = strings.CutPrefix(name, dir)
	for i := range count {
		var field string
		field, rest, _ = strings.Cut(rest, "-")
		ok = ok && isHex(field, 16)
		numbers[i], _ = strconv.ParseUint(field, 16, 64)
	}
	return numbers, rest, ok
}

func isHex(s string, digits int) bool {
	return len(s) == digits && strings.Trim(s, "0123456789abcdef") == ""
}

// gapName is the name of the object that records that the entries in (after, last] were never archived.
func gapName(history string, after, last raft.Index) string {
	return fmt.Sprintf("%s%016x-%016x-gap", logDir(history), uint64(last), uint64(after+1))
}

// gap is the entries that an object with a gapName stands for.
type gap struct{ first, last raft.Index }

func parseGaps(history string, names []string) (all []gap) {
	for _, name := range names {
		if n, rest, ok := parseNumbers(logDir(history), name, 2); ok && rest == "gap" {
			all = append(all, gap{raft.Index(n[1]), raft.Index(n[0])})
		}
	}
	return all
}

// listSegments lists the segments of a history that have entries after an index, by ascending first index.
func (a *Archive) listSegments(ctx context.Context, history string, after raft.Index) ([]segmentName, error) {
	names, err := a.listLog(ctx, history, after)
	return parseSegments(history, names), err
}

// listLog returns the names of a history's segments and gaps that have entries after an index.
func (a *Archive) listLog(ctx context.Context, history string, after raft.Index) ([]string, error) {
	return a.list(ctx, logDir(history), hexID(uint64(after+1)))
}

func parseSegments(history string, names []string) (all []segmentName) {
	for _, name := range names {
		if n, ok := parseName(logDir(history), name, 3); ok && n[0] <= math.MaxInt64 {
			all = append(all, segmentName{name, raft.Index(n[1]), raft.Index(n[0]), int64(n[2])})
		}
	}
	slices.SortStableFunc(all, func(a, b segmentName) int { return cmp.Compare(a.first, b.first) })
	return all
}

// chain returns segments that continue the log after an index without a gap, and the last index that they reach. all is
// sorted by first index. Segments overlap if two leaders have uploaded the same entries, and chain takes the one that
// reaches furthest. After index 100:
//
//	all      91..120  101..150  121..140  151..160  171..180
//	linked            101..150            151..160             and end is 160
func chain(all []segmentName, after raft.Index) (linked []segmentName, end raft.Index) {
	for end = after; ; {
		best := segmentName{last: end}
		for ; len(all) > 0 && all[0].first <= end+1; all = all[1:] {
			if all[0].last > best.last {
				best = all[0]
			}
		}
		if best.last == end {
			return linked, end
		}
		linked, end = append(linked, best), best.last
	}
}

// segment holds consecutive entries, and what the uploader observed when it applied them. Its payload is:
//
//	entries (wire.AppendEntries) | mark count | marks: index, time, revision | digest: after, last, version, sum
//
// All numbers are uvarints. A mark's numbers are deltas from the previous mark, modulo 2^64.
type segment struct {
	header
	entries []raft.Entry
	marks   []mark // the last one is at the last entry
	digest  rangeDigest
}

// rangeDigest is the sum of the digests of the entries in (after, last].
type rangeDigest struct {
	after, last raft.Index
	Digest
}

func (s *segment) name(data []byte) string {
	return fmt.Sprintf("%s%016x-%016x-%016x-%s", logDir(s.History),
		uint64(s.Last.Index), uint64(s.After.Index+1), uint64(s.marks[0].micros), checksum(data))
}

func (s *segment) encode() []byte {
	size := uint64(8 * len(s.marks))
	for _, e := range s.entries {
		size += e.Size()
	}
	b := wire.AppendEntries(make([]byte, 0, size), s.entries)
	put := func(numbers ...uint64) {
		for _, n := range numbers {
			b = binary.AppendUvarint(b, n)
		}
	}
	put(uint64(len(s.marks)))
	previous := mark{index: s.After.Index}
	for _, m := range s.marks {
		put(uint64(m.index-previous.index), uint64(m.micros-previous.micros), uint64(m.revision-previous.revision))
		previous = m
	}
	put(uint64(s.digest.after), uint64(s.digest.last), uint64(s.digest.Version), s.digest.Sum)
	return b
}

// decodeSegment is the inverse of segment.encode. It checks the payload against the header h.
func decodeSegment(h header, plain []byte) (*segment, error) {
	s, d := &segment{header: h}, uvarint.Reader{}
	s.entries, d.Rest, d.Err = wire.Entries(plain)
	if n := len(s.entries); n == 0 || s.entries[0].Index != h.After.Index+1 || s.entries[n-1].Index != h.Last.Index {
		d.Fail("its entries do not match its header")
	}
	m := mark{index: h.After.Index}
	for range d.Count(3) {
		step := raft.Index(d.Number(uint64(h.Last.Index - m.index)))
		if step == 0 {
			d.Fail("its marks do not ascend")
			break
		}
		m.index += step
		m.micros += int64(d.Number(math.MaxUint64))
		m.revision += int64(d.Number(math.MaxUint64))
		s.marks = append(s.marks, m)
	}
	s.digest.after, s.digest.last = raft.Index(d.Number(math.MaxUint64)), raft.Index(d.Number(uint64(h.Last.Index)))
	s.digest.Digest = Digest{uint32(d.Number(math.MaxUint32)), d.Number(math.MaxUint64)}
	if m.index != h.Last.Index || len(d.Rest) > 0 {
		d.Fail("its marks do not match its header")
	}
	return s, d.Err
}

// getSegment reads a segment's object. It rejects one that was renamed, or copied from another history.
func (a *Archive) getSegment(ctx context.Context, n segmentName) (object, error) {
	o, err := a.get(ctx, n.name)
	switch {
	case err != nil:
	case logDir(o.History)+path.Base(n.name) != n.name:
		err = corrupt(n.name, fmt.Sprintf("it belongs to another history, %q", o.History))
	case o.After.Index+1 != n.first || o.Last.Index != n.last:
		err = corrupt(n.name, "its name does not match its content")
	}
	return o, err
}

func (a *Archive) readSegment(ctx context.Context, n segmentName) (*segment, error) {
	o, err := a.getSegment(ctx, n)
	if err != nil {
		return nil, err
	}
	plain, err := a.plain(o)
	if err != nil {
		return nil, err
	}
	s, err := decodeSegment(o.header, plain)
	if err != nil {
		return nil, corrupt(n.name, err)
	}
	return s, nil
}

// positionAt returns the position of entry i, which is in the segment or just before it.
func (s *segment) positionAt(i raft.Index) position {
	if i == s.After.Index {
		return s.After
	}
	p := positionOf(s.entries[i-s.After.Index-1])
	p.Time = time.UnixMicro(s.marks[searchMarks(s.marks, i)].micros).UTC()
	return p
}
