// Package latency is a latency histogram, for "balsa bench" and for module bench.
package latency

import (
	"math/bits"
	"time"
)

// A bucket's width is at most 1/128 of its durations. So memory is constant, and a quantile is at most 1/128 above the
// exact one.
const (
	octaveBits = 7
	octave     = 1 << octaveBits
	octavesMax = 44 - octaveBits // 2^44 ns is almost five hours
)

// Histogram counts durations in buckets. The zero value is empty and ready to use. It is not safe for concurrent
// use.
type Histogram struct {
	buckets [octavesMax * octave]int64
	n       int64
	sum     time.Duration
	max     time.Duration
}

// Add records a duration.
func (h *Histogram) Add(d time.Duration) {
	d = max(d, 0)
	h.buckets[bucketOf(d)]++
	h.n++
	h.sum += d
	h.max = max(h.max, d)
}

// Merge adds the durations that o has recorded.
func (h *Histogram) Merge(o *Histogram) {
	for i, n := range o.buckets {
		h.buckets[i] += n
	}
	h.n += o.n
	h.sum += o.sum
	h.max = max(h.max, o.max)
}

// Count returns how many durations were added.
func (h *Histogram) Count() int64 { return h.n }

// Max returns the longest duration; zero if there are none.
func (h *Histogram) Max() time.Duration { return h.max }

// Mean returns the average duration; zero if there are none.
func (h *Histogram) Mean() time.Duration { return h.sum / time.Duration(max(h.n, 1)) }

// Quantile returns the q-quantile of the durations; zero if there are none.
func (h *Histogram) Quantile(q float64) time.Duration {
	left := int64(q * float64(h.n))
	for i, n := range h.buckets {
		if n > left {
			return min(bucketEnd(i), h.max)
		}
		left -= n
	}
	return h.max
}

// bucketOf returns a duration's bucket. Each of the first 256 ns has its own bucket. After that, each power of two has
// 128 buckets.
func bucketOf(d time.Duration) int {
	above := max(0, bits.Len64(uint64(d))-octaveBits-1)
	return min(above*octave+int(d>>above), octavesMax*octave-1)
}

// bucketEnd returns the longest duration of bucket i.
func bucketEnd(i int) time.Duration {
	above := max(0, i/octave-1)
	return time.Duration(i-above*octave+1)<<above - 1
}

// Row is a row of a latency table: Count durations were at most UpTo, and above the previous row's UpTo.
type Row struct {
	UpTo  time.Duration
	Count int64
}

// rowEnds are the upper bounds of the rows: 1, 2 and 5 times the powers of ten.
var rowEnds = func() (ends []time.Duration) {
	for power := 10 * time.Microsecond; power <= 10_000*time.Second; power *= 10 {
		ends = append(ends, power, 2*power, 5*power)
	}
	return ends
}()

// Rows returns the rows from the first non-empty one to the last.
func (h *Histogram) Rows() (rows []Row) {
	bucket := 0
	for _, end := range rowEnds {
		row := Row{UpTo: end}
		for ; bucket < len(h.buckets) && bucketEnd(bucket) <= end; bucket++ {
			row.Count += h.buckets[bucket]
		}
		if row.Count > 0 || len(rows) > 0 {
			rows = append(rows, row)
		}
	}
	for len(rows) > 0 && rows[len(rows)-1].Count == 0 {
		rows = rows[:len(rows)-1]
	}
	return rows
}
