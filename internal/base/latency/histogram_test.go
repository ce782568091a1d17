package latency

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestQuantile: a quantile is at most 1/128 above the exact one, also of two histograms that were merged, and the rows
// hold all durations.
func TestQuantile(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var h, half Histogram
	var all []time.Duration
	for i := range 10_000 {
		d := time.Duration(1 << random.IntN(36))
		d += time.Duration(random.Int64N(int64(d)))
		all = append(all, d)
		if i%2 == 0 {
			h.Add(d)
		} else {
			half.Add(d)
		}
	}
	h.Merge(&half)
	slices.Sort(all)
	for _, q := range []float64{0, 0.01, 0.5, 0.9, 0.99, 0.999, 1} {
		exact, got := all[min(int(q*float64(len(all))), len(all)-1)], h.Quantile(q)
		if got < exact || float64(got) > float64(exact)*(1+1.0/128) {
			t.Errorf("quantile %v: got %v, exact is %v", q, got, exact)
		}
	}
	n, sum := int64(0), time.Duration(0)
	for _, row := range h.Rows() {
		n += row.Count
	}
	for _, d := range all {
		sum += d
	}
	if n != h.Count() || n != int64(len(all)) || h.Mean() != sum/time.Duration(len(all)) || h.Max() != all[len(all)-1] {
		t.Errorf("the rows hold %d of %d; the mean is %v, the longest %v", n, h.Count(), h.Mean(), h.Max())
	}
}

func TestRows(t *testing.T) {
	var h Histogram
	for _, d := range []time.Duration{1500, 300, 3000, 1900, 20_000} {
		h.Add(d * time.Microsecond)
	}
	want := []Row{
		{500 * time.Microsecond, 1}, {time.Millisecond, 0}, {2 * time.Millisecond, 2}, {5 * time.Millisecond, 1},
		{10 * time.Millisecond, 0}, {20 * time.Millisecond, 0}, {50 * time.Millisecond, 1},
	}
	if got := h.Rows(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestBuckets: each bucket starts where the one before it ends.
func TestBuckets(t *testing.T) {
	for i := range octavesMax*octave - 1 {
		if d := bucketEnd(i); bucketOf(d) != i || bucketOf(d+1) != i+1 {
			t.Fatalf("bucket %d ends at %v, which is in %d, and the next in %d", i, d, bucketOf(d), bucketOf(d+1))
		}
	}
}
