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
	measuring chan struct{} // a semaphore for measuring a range
	last      atomic.Pointer[measured]
}

// measured is a cached size estimate of a range.
type measured struct {
	from, end string
	keysOnly  bool
	limit     int
	size      rangeSize
	until     time.Time // when the estimate expires
}

// rangeSize is the estimated key count and encoded size of a range.
type rangeSize struct{ keys, Bytes float64 }

// An estimate is cached for estimateTTLMin, or for estimateTTLFactor times the time it took to compute if that is
// longer.
const (
	estimateTTLMin    = time.Second
	estimateTTLFactor = 20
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

func withSemaphore(ctx context.Context, semaphore chan struct{}, f func() error) error {
	select {
	case semaphore <- struct{}{}:
		defer func() { <-semaphore }()
		return f()
	case <-ctx.Done():
		return etcdapi.ContextError(ctx)
	}
}

// fewKeys is the number of keys up to which measuring is faster than waiting for the semaphore.
const fewKeys = 10_000

// Measure estimates the size of the rest of a range, up to limit keys and starting with those in first.
func (t *Scheduler) Measure(
	ctx context.Context, s raftnode.Store, r *kv.RangeRequest, first []kv.KeyValue, limit int,
) (size rangeSize, err error) {
	from, end := string(first[0].Key), string(r.RangeEnd)
	if limit <= fewKeys {
		return estimateSize(s, from, end, r.KeysOnly, first, limit), nil
	}
	err = withSemaphore(ctx, t.measuring, func() error {
		m, now := t.last.Load(), time.Now()
		if m == nil || now.After(m.until) || m.from != from || m.end != end || m.keysOnly != r.KeysOnly ||
			m.limit != limit {
			m = &measured{from: from, end: end, keysOnly: r.KeysOnly, limit: limit}
			m.size = estimateSize(s, from, end, r.KeysOnly, first, limit)
			m.until = time.Now().Add(max(estimateTTLMin, estimateTTLFactor*time.Since(now)))
			t.last.Store(m)
		}
		size = m.size
		return nil
	})
	return size, err
}

// estimateSize estimates the encoded size of a range from the store's weights. The overhead per key is constant, and is
// calibrated on the first keys. Their sizes alone would be a poor sample.
func estimateSize(s raftnode.Store, from, end string, keysOnly bool, first []kv.KeyValue, limit int) rangeSize {
	if end == "\x00" {
		end = ""
	}
	var keys, bytes, known, bytesOfKnown float64
	s.Weigh(from, end, limit, func(w kv.Weight) {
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
	overhead := bytesOfKnown/known - each
	return rangeSize{keys, max(encoded, bytes-overhead*keys)}
}
