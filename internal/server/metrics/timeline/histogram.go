package timeline

import (
	"math"
	"time"
)

// Latency summarizes a histogram. The quantiles and Max are estimates, within a factor of 2.
type Latency struct {
	Count               uint64
	Mean, P50, P99, Max time.Duration
}

// bucketsMax bounds the buckets of a Histogram, including the overflow bucket. No histogram of a member has more.
const bucketsMax = 21

// Histogram is a latency histogram whose bucket bounds double.
type Histogram struct {
	First   time.Duration      // the upper bound of the first bucket
	Sum     time.Duration      // may wrap around, like Counts: only differences are used
	Counts  [bucketsMax]uint32 // not cumulative
	Bounded uint8              // how many buckets have an upper bound; the next one is the overflow bucket
}

// Add adds a histogram with the same buckets.
func (h *Histogram) Add(other Histogram) {
	h.First, h.Bounded = max(h.First, other.First), max(h.Bounded, other.Bounded)
	h.Sum += other.Sum
	for i, n := range other.Counts {
		h.Counts[i] += n
	}
}

// since returns the observations that were added after earlier.
func (h Histogram) since(earlier Histogram) Histogram {
	delta := h
	delta.Sum -= earlier.Sum
	for i, n := range earlier.Counts {
		if delta.Counts[i] -= n; delta.Counts[i] > math.MaxInt32 {
			return h // it was reset, as when a peer is removed and added again
		}
	}
	return delta
}

func (h *Histogram) latency() (l Latency) {
	for _, n := range h.Counts {
		l.Count += uint64(n)
	}
	if l.Count == 0 {
		return l
	}
	l.Mean = max(h.Sum, 0) / time.Duration(l.Count)
	l.Max = max(h.slowest(), l.Mean)
	l.P50, l.P99 = h.quantile(0.5, l), h.quantile(0.99, l)
	return l
}

func (h *Histogram) bounds(bucket int) (lower, upper time.Duration) {
	switch {
	case bucket == 0:
		return 0, h.First
	case bucket >= int(h.Bounded):
		return h.First << (bucket - 1), math.MaxInt64
	}
	return h.First << (bucket - 1), h.First << bucket
}

// slowest estimates the maximum as the mean of the highest non-empty bucket, whose total is the sum minus the lower
// buckets'. A bucket's bound alone would report a stall of 5 s as 8 s, and one of a minute as 8 s too.
func (h *Histogram) slowest() time.Duration {
	top := bucketsMax - 1
	for h.Counts[top] == 0 {
		top--
	}
	rest := h.Sum
	for i, n := range h.Counts[:top] {
		lower, upper := h.bounds(i)
		rest -= time.Duration(n) * (lower + (upper-lower)/2)
	}
	lower, upper := h.bounds(top)
	return min(max(rest/time.Duration(h.Counts[top]), lower), upper)
}

// quantile interpolates linearly within a bucket, as Prometheus does.
func (h *Histogram) quantile(q float64, l Latency) time.Duration {
	rank := math.Ceil(q * float64(l.Count))
	for i, n := range h.Counts {
		if rank <= float64(n) {
			lower, upper := h.bounds(i)
			return lower + time.Duration(float64(min(upper, l.Max)-lower)*rank/float64(n))
		}
		rank -= float64(n)
	}
	return l.Max
}
