// Package digest sums and encodes the digests of applied entries, which members compare to detect divergence.
package digest

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Digest is host.Digest.
type Digest struct {
	Version uint32
	Sum     uint64
}

// Series has running sums of the digests of consecutive entries. The difference of two sums depends only on the entries
// between them, so members can compare it although they started to sum at different indexes:
//
//	index      64   96   128   160
//	member 1   10   25   31    50
//	member 2        0    6     29
//	offset          25   25    21
//
// The offset changes between 128 and 160, so the two have applied an entry in that range differently.
type Series struct {
	ID      uint64       // changes whenever the sums start over
	Version uint32       // of the digests, which are comparable only within one; zero before the first
	Sums    []RunningSum // by ascending index
}

// RunningSum is the sum of the digests from the start of a Series up to an index.
type RunningSum struct {
	Index raft.Index
	term  raft.Term // the term of the first command from Index on; zero in the first sum
	sum   uint64
}

const (
	// SumDensity is how many sums are kept for each doubling of their distance from the last entry.
	SumDensity = 16
	// ReportSumsMax bounds the sums in a report. Thin leaves fewer, and a report with more is dropped.
	ReportSumsMax = 64 * SumDensity
	// thinEvery is the number of entries between two calls of Thin.
	thinEvery = 128
)

func (h *Series) Last() raft.Index {
	if len(h.Sums) == 0 {
		return 0
	}
	return h.Sums[len(h.Sums)-1].Index
}

func (h *Series) Reset() { *h = Series{ID: h.ID + 1} }

// Add adds the digest of entry i. The state machine has received no entry between the last one and i.
func (h *Series) Add(i raft.Index, t raft.Term, d Digest) {
	if d.Version != 0 && d.Version != h.Version {
		h.Reset()
		h.Version, h.Sums = d.Version, []RunningSum{{Index: i - 1}}
	}
	if h.Version == 0 {
		return
	}
	for s := h.Sums[len(h.Sums)-1]; s.Index < i; {
		s.Index, s.term = s.Index+1, t
		if s.Index == i && d.Version != 0 {
			s.sum += Mix64(d.Sum + Mix64(uint64(i))) // unmixed, opposite errors in two entries would cancel
		}
		h.Sums = append(h.Sums, s)
		if s.Index%thinEvery == 0 {
			h.Thin()
		}
	}
}

// Mix64 is the finalizer of SplitMix64, a bijection. Changing it needs a new digestFormat.
func Mix64(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Thin keeps the first sum, and those at multiples of a power of two that grows with their age. So any two members keep
// common indexes, however far apart they are.
func (h *Series) Thin() {
	last, kept := h.Last(), h.Sums[:0]
	for i, s := range h.Sums {
		if i == 0 || bits.TrailingZeros64(uint64(s.Index)) >= bits.Len64(uint64(last-s.Index)/(2*SumDensity)) {
			kept = append(kept, s)
		}
	}
	h.Sums = kept
}

// Range is the entries in (After, Last].
type Range struct{ After, Last raft.Index }

func (r Range) String() string {
	return datadir.Divergence{After: r.After, Last: r.Last}.Entries()
}

// Compare returns the range in which two series are comparable, and the parts of it in which they differ.
func (h *Series) Compare(o *Series) (common Range, differing []Range) {
	if h.Version != o.Version {
		return common, nil
	}
	var offset uint64
	for a, b, first := h.Sums, o.Sums, true; len(a) > 0 && len(b) > 0; {
		switch i := a[0].Index; {
		case i < b[0].Index:
			a = a[1:]
		case i > b[0].Index:
			b = b[1:]
		case !first && a[0].term != b[0].term:
			// The logs differ, which ErrLostWrite reports. The minority may then be right, and must not be replaced.
			return common, differing
		default:
			if first {
				common.After, first = i, false
			} else if a[0].sum-b[0].sum != offset {
				differing = append(differing, Range{common.Last, i})
			}
			common.Last, offset = i, a[0].sum-b[0].sum
			a, b = a[1:], b[1:]
		}
	}
	return common, differing
}

// Agrees reports whether two series are known to be equal in all of r.
func (h *Series) Agrees(o *Series, r Range) bool {
	common, differing := h.Compare(o)
	return common.After <= r.After && r.Last <= common.Last &&
		!slices.ContainsFunc(differing, func(d Range) bool { return d.After < r.Last && r.After < d.Last })
}

// Report is the content of a raft.Digests. docs/internals/formats.md describes the format.
type Report struct {
	Kind  byte
	Acked raft.Index // in a response: the last index of the request
	Series
}

// The kinds of a Report.
const (
	Request byte = iota
	Response
	Stopping // its sender has found that it differs from the majority
)

const (
	digestFormat      = 1
	digestHeaderBytes = 22
)

func (r *Report) Encode() []byte {
	b := append(make([]byte, 0, digestHeaderBytes+12*len(r.Sums)), digestFormat, r.Kind)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Acked))
	b = binary.LittleEndian.AppendUint64(b, r.ID)
	b = binary.LittleEndian.AppendUint32(b, r.Version)
	var previous raft.Index
	for _, s := range r.Sums {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(s.Index-previous)), uint64(s.term))
		b = binary.LittleEndian.AppendUint64(b, s.sum)
		previous = s.Index
	}
	return b
}

// DecodeReport returns false for a report that is malformed, or in the format of a later release.
func DecodeReport(b []byte) (r Report, ok bool) {
	if len(b) < digestHeaderBytes || b[0] != digestFormat || b[1] > Stopping {
		return r, false
	}
	r.Kind, r.Acked = b[1], raft.Index(binary.LittleEndian.Uint64(b[2:]))
	r.ID, r.Version = binary.LittleEndian.Uint64(b[10:]), binary.LittleEndian.Uint32(b[18:])
	for b = b[digestHeaderBytes:]; len(b) > 0; {
		step, n := binary.Uvarint(b)
		term, m := binary.Uvarint(b[max(n, 0):])
		i := r.Last() + raft.Index(step)
		truncated := n <= 0 || m <= 0 || len(b) < n+m+8
		outOfOrder := len(r.Sums) > 0 && i <= r.Last()
		if truncated || outOfOrder || len(r.Sums) == ReportSumsMax {
			return r, false
		}
		r.Sums = append(r.Sums, RunningSum{i, raft.Term(term), binary.LittleEndian.Uint64(b[n+m:])})
		b = b[n+m+8:]
	}
	return r, true
}
