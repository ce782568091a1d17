package host

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Digest is a hash of what one entry has changed in a state machine.
type Digest struct {
	// Version identifies how Sum is computed. Only digests of one version are compared. Zero means no digest.
	Version uint32
	Sum     uint64
}

// digestHistory has running sums of the digests of consecutive entries. The difference of two sums depends only on the
// entries between them, so members can compare it although they started to sum at different indexes.
type digestHistory struct {
	id      uint64 // changes whenever the sums start over
	version uint32
	sums    []runningSum // by ascending index
}

type runningSum struct {
	index raft.Index
	term  raft.Term // of the first command from index on; zero in the first sum
	sum   uint64
}

const (
	// sumDensity is how many sums are kept for each doubling of their distance from the last entry.
	sumDensity = 16
	// historySumsMax bounds the sums in a report. thin leaves fewer, and a report with more is dropped.
	historySumsMax = 64 * sumDensity
	// thinEvery is the number of entries between two calls of thin.
	thinEvery = 128
)

func (h *digestHistory) last() raft.Index {
	if len(h.sums) == 0 {
		return 0
	}
	return h.sums[len(h.sums)-1].index
}

func (h *digestHistory) reset() { *h = digestHistory{id: h.id + 1} }

// add adds the digest of entry i. The state machine has received no entry between the last one and i.
func (h *digestHistory) add(i raft.Index, t raft.Term, d Digest) {
	if d.Version != 0 && d.Version != h.version {
		h.reset()
		h.version, h.sums = d.Version, []runningSum{{index: i - 1}}
	}
	if h.version == 0 {
		return
	}
	for s := h.sums[len(h.sums)-1]; s.index < i; {
		if s.index, s.term = s.index+1, t; s.index == i && d.Version != 0 {
			s.sum += mix64(d.Sum + mix64(uint64(i))) // unmixed, opposite errors in two entries would cancel
		}
		if h.sums = append(h.sums, s); s.index%thinEvery == 0 {
			h.thin()
		}
	}
}

// mix64 is the finalizer of SplitMix64, a bijection. Changing it needs a new digestFormat.
func mix64(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// thin keeps the first sum, and those at multiples of a power of two that grows with their age. So any two members keep
// common indexes, however far apart they are.
func (h *digestHistory) thin() {
	last, kept := h.last(), h.sums[:0]
	for i, s := range h.sums {
		if i == 0 || bits.TrailingZeros64(uint64(s.index)) >= bits.Len64(uint64(last-s.index)/(2*sumDensity)) {
			kept = append(kept, s)
		}
	}
	h.sums = kept
}

// entryRange is the entries after index after, up to and including last.
type entryRange struct{ after, last raft.Index }

// compare returns the range in which two histories are comparable, and the parts of it in which they differ.
func (h *digestHistory) compare(o *digestHistory) (common entryRange, differing []entryRange) {
	if h.version != o.version {
		return common, nil
	}
	var offset uint64
	for a, b, first := h.sums, o.sums, true; len(a) > 0 && len(b) > 0; {
		switch i := a[0].index; {
		case i < b[0].index:
			a = a[1:]
		case i > b[0].index:
			b = b[1:]
		case !first && a[0].term != b[0].term:
			// The logs differ, which ErrLostWrite reports. The minority may then be right, and must not be replaced.
			return common, differing
		default:
			if first {
				common.after, first = i, false
			} else if a[0].sum-b[0].sum != offset {
				differing = append(differing, entryRange{common.last, i})
			}
			common.last, offset = i, a[0].sum-b[0].sum
			a, b = a[1:], b[1:]
		}
	}
	return common, differing
}

// agrees reports whether two histories are known to be equal in all of r.
func (h *digestHistory) agrees(o *digestHistory, r entryRange) bool {
	common, differing := h.compare(o)
	return common.after <= r.after && r.last <= common.last &&
		!slices.ContainsFunc(differing, func(d entryRange) bool { return d.after < r.last && r.after < d.last })
}

// digestReport is the content of a raft.Digests. docs/internals/formats.md has its bytes.
type digestReport struct {
	kind  byte
	acked raft.Index // in a response: the last index of the request
	digestHistory
}

// The kinds of a digestReport.
const (
	digestRequest byte = iota
	digestResponse
	digestStopping // its sender has found that it differs from the majority
)

const (
	digestFormat      = 1
	digestHeaderBytes = 22
)

func (r *digestReport) encode() []byte {
	b := append(make([]byte, 0, digestHeaderBytes+12*len(r.sums)), digestFormat, r.kind)
	b = binary.LittleEndian.AppendUint64(b, uint64(r.acked))
	b = binary.LittleEndian.AppendUint64(b, r.id)
	b = binary.LittleEndian.AppendUint32(b, r.version)
	var previous raft.Index
	for _, s := range r.sums {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(s.index-previous)), uint64(s.term))
		b = binary.LittleEndian.AppendUint64(b, s.sum)
		previous = s.index
	}
	return b
}

// decodeDigestReport returns false for a report that is malformed, or in the format of a later release.
func decodeDigestReport(b []byte) (r digestReport, ok bool) {
	if len(b) < digestHeaderBytes || b[0] != digestFormat || b[1] > digestStopping {
		return r, false
	}
	r.kind, r.acked = b[1], raft.Index(binary.LittleEndian.Uint64(b[2:]))
	r.id, r.version = binary.LittleEndian.Uint64(b[10:]), binary.LittleEndian.Uint32(b[18:])
	for b = b[digestHeaderBytes:]; len(b) > 0; {
		step, n := binary.Uvarint(b)
		term, m := binary.Uvarint(b[max(n, 0):])
		i := r.last() + raft.Index(step)
		if n <= 0 || m <= 0 || len(b) < n+m+8 || len(r.sums) == historySumsMax || len(r.sums) > 0 && i <= r.last() {
			return r, false
		}
		r.sums = append(r.sums, runningSum{i, raft.Term(term), binary.LittleEndian.Uint64(b[n+m:])})
		b = b[n+m+8:]
	}
	return r, true
}
