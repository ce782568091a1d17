package ranges

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

// Scheduler limits the concurrent encoding of large ranges to half of the CPUs, so that small requests do not wait for
// one. It also measures one range at a time. The last size is cached, because rejected clients retry, and many request
// the same range.
type Scheduler struct {
	encoding  chan struct{} // a semaphore for encoding a part
	measuring chan struct{} // the same for ranges that are measured
	last      atomic.Pointer[measured]
}

// measured is a range whose size is known.
type measured struct {
	from, end string
	keysOnly  bool
	most      int
	size      rangeSize
	until     time.Time // until then it is good enough as an estimate
}

// rangeSize is about how many keys a range has, and how many bytes they take when they are encoded.
type rangeSize struct{ keys, Bytes float64 }

// A range is measured again after measureAgain, or if it is large after measureShare times what that took.
const (
	measureAgain = time.Second
	measureShare = 20
)

func NewScheduler() *Scheduler {
	return &Scheduler{
		encoding: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)), measuring: make(chan struct{}, 1),
	}
}

// Encode runs f once a slot is free, and returns its error.
func (t *Scheduler) Encode(ctx context.Context, f func() error) error {
	return withSemaphore(ctx, t.encoding, f)
}

func withSemaphore(ctx context.Context, turn chan struct{}, f func() error) error {
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
		return f()
	case <-ctx.Done():
		return etcdapi.ContextError(ctx)
	}
}

// fewKeys is the number of keys up to which measuring is faster than waiting for the semaphore.
const fewKeys = 10_000

// Measure estimates the size of the rest of a range, limited to most keys and starting with those of first.
func (t *Scheduler) Measure(
	ctx context.Context, s raftnode.Store, r *kv.RangeRequest, first []kv.KeyValue, most int,
) (size rangeSize, err error) {
	from, end := string(first[0].Key), string(r.RangeEnd)
	if most <= fewKeys {
		return estimateSize(s, from, end, r.KeysOnly, first, most), nil
	}
	err = withSemaphore(ctx, t.measuring, func() error {
		m, now := t.last.Load(), time.Now()
		if m == nil || now.After(m.until) || m.from != from || m.end != end || m.keysOnly != r.KeysOnly ||
			m.most != most {
			m = &measured{from: from, end: end, keysOnly: r.KeysOnly, most: most}
			m.size = estimateSize(s, from, end, r.KeysOnly, first, most)
			m.until = time.Now().Add(max(measureAgain, measureShare*time.Since(now)))
			t.last.Store(m)
		}
		size = m.size
		return nil
	})
	return size, err
}

// estimateSize estimates the encoded size of a range from the store's weights. The overhead per key is constant, and is
// calibrated on the first keys. Their sizes alone would be a poor sample.
func estimateSize(s raftnode.Store, from, end string, keysOnly bool, first []kv.KeyValue, most int) rangeSize {
	if end == "\x00" {
		end = ""
	}
	var keys, bytes, known, bytesOfKnown float64
	s.Weigh(from, end, most, func(w kv.Weight) {
		if w.Deleted {
			return
		}
		keys++
		if bytes += float64(w.Bytes - w.Old); keys <= float64(len(first)) {
			known, bytesOfKnown = keys, bytes
		}
	})
	encoded := float64(EncodedBytes(first))
	each := encoded / float64(len(first))
	switch {
	case known == 0: // they have just been deleted
		return rangeSize{float64(len(first)), encoded}
	case keysOnly:
		return rangeSize{keys, each * keys}
	}
	besides := bytesOfKnown/known - each
	return rangeSize{keys, max(encoded, bytes-besides*keys)}
}
