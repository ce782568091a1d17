// Package revtime maps wall-clock times to revisions, which have no timestamps. A server samples its revision into an
// Index, and "balsa undo" fetches the samples and searches them.
package revtime

import (
	"encoding/binary"
	"fmt"
	"sort"
	"sync"
	"time"
)

// The gRPC method that returns a member's samples. It takes a google.protobuf.Empty, and returns a
// google.protobuf.BytesValue with the result of Index.Encode.
const (
	Service = "balsa.Revisions"
	Method  = "Times"
)

const (
	// samplesMax bounds an Index. When it is reached, older samples are downsampled.
	samplesMax = 4096
	// agePerGap is the resolution after downsampling: a gap between samples is at most 1% of its age.
	agePerGap   = 100
	sampleBytes = 24
)

// Sample says that a member was at Revision from First to Last, in Unix nanoseconds.
type Sample struct{ Revision, First, Last int64 }

// Samples are in the order of both revision and time.
type Samples []Sample

// Index is a bounded series of samples. The zero value is empty. It is safe for concurrent use.
type Index struct {
	mu      sync.Mutex
	samples Samples
}

// Add records the current revision. It reads the clock itself: a time that was read before the revision could be one
// at which the revision did not exist yet.
func (x *Index) Add(current int64, clock func() time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := clock().UnixNano()
	// If the clock was set back, the samples that are now in the future would break the order.
	s := x.samples[:x.samples.after(now)]
	if n := len(s); n > 0 && current == s[n-1].Revision {
		s[n-1].Last = now
	} else if n == 0 || current > s[n-1].Revision {
		if n > 0 {
			s[n-1].Last = min(s[n-1].Last, now)
		}
		s = append(s, Sample{current, now, now})
	}
	if x.samples = s; len(s) == samplesMax {
		x.samples = s.downsample(now)
	}
}

func (s Samples) downsample(now int64) Samples {
	kept := s[:1]
	for i := 1; i < len(s); i++ {
		if i == len(s)-1 || s[i+1].First-kept[len(kept)-1].Last > (now-s[i+1].First)/agePerGap {
			kept = append(kept, s[i])
		}
	}
	// After years that may free too little.
	return append(s[:0], kept[max(0, len(kept)-samplesMax*7/8):]...)
}

// Encode returns all samples, each as three big-endian integers:
//
//	| Revision (8) | First (8) | Last (8) |
func (x *Index) Encode() []byte {
	x.mu.Lock()
	defer x.mu.Unlock()
	data, _ := binary.Append(nil, binary.BigEndian, x.samples) // fails only for a type without a fixed size
	return data
}

// Decode is the inverse of Index.Encode.
func Decode(data []byte) (Samples, error) {
	if len(data)%sampleBytes != 0 {
		return nil, fmt.Errorf("revtime: %d bytes are not a whole number of samples", len(data))
	}
	s := make(Samples, len(data)/sampleBytes)
	_, err := binary.Decode(data, binary.BigEndian, s)
	return s, err
}

// At returns the newest sample that is not later than t, or false if there is none. The true revision at t was at least
// the sample's, and at most upTo.
func (s Samples) At(t time.Time) (_ Sample, upTo int64, ok bool) {
	if len(s) == 0 || t.Before(time.Unix(0, s[0].First)) { // UnixNano overflows before the year 1678
		return Sample{}, 0, false
	}
	i := max(1, s.after(t.UnixNano()))
	if i == len(s) || t.UnixNano() <= s[i-1].Last {
		return s[i-1], s[i-1].Revision, true
	}
	return s[i-1], s[i].Revision, true
}

// TimeOf returns the time of the first sample that includes a revision, or zero if the samples do not span its commit.
func (s Samples) TimeOf(revision int64) time.Time {
	i := sort.Search(len(s), func(i int) bool { return s[i].Revision >= revision })
	if i == 0 || i == len(s) {
		return time.Time{}
	}
	return time.Unix(0, s[i].First)
}

func (s Samples) after(t int64) int {
	return sort.Search(len(s), func(i int) bool { return s[i].First > t })
}
