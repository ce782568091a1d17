package revtime

import (
	"slices"
	"testing"
	"time"
)

func (x *Index) add(revision, at int64) {
	x.Add(revision, func() time.Time { return time.Unix(0, at) })
}

// TestResolution: revision r is committed at time r, and every tenth is sampled.
func TestResolution(t *testing.T) {
	const end = 5_000_000
	var x Index
	for at := int64(10); at <= end; at += 10 {
		x.add(at, at)
	}
	s, err := Decode(x.Encode())
	if err != nil || len(s) > samplesMax {
		t.Fatal(len(s), err)
	}
	for at := int64(0); at < end; at += 7 {
		got, upTo, ok := s.At(time.Unix(0, at))
		if ok != (at >= 10) || ok && (got.Revision > at || upTo < at || at-got.Revision > max(10, (end-at)/100)) {
			t.Fatalf("at %d: %+v, up to %d, %v", at, got, upTo, ok)
		}
	}
}

func TestIdleAndClockStep(t *testing.T) {
	var x Index
	for _, s := range [][2]int64{{1, 10}, {1, 50}, {2, 1000}, {3, 40}, {3, 60}} {
		x.add(s[0], s[1])
	}
	if want := (Samples{{1, 10, 40}, {3, 40, 60}}); !slices.Equal(x.samples, want) {
		t.Errorf("got %v, want %v", x.samples, want)
	}
	if _, upTo, _ := x.samples.At(time.Unix(0, 30)); upTo != 1 {
		t.Errorf("an idle period is not exact: up to %d", upTo)
	}
	if !x.samples.TimeOf(1).IsZero() || x.samples.TimeOf(2).UnixNano() != 40 {
		t.Error("wrong TimeOf")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(make([]byte, 2*sampleBytes), int64(1))
	f.Add([]byte{}, int64(1))
	f.Fuzz(func(_ *testing.T, data []byte, n int64) {
		s, _ := Decode(data)
		s.At(time.Unix(n, 0))
		s.TimeOf(n)
	})
}
