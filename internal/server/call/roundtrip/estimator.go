// Package roundtrip estimates the round-trip times to other members, and decides from them when requests are batched
// and when they are pipelined.
package roundtrip

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
)

const (
	// Distant is the round-trip time from which the link limits a request. Below it the CPU does.
	Distant = time.Millisecond
	// samplesMax is how many samples are kept for each peer. There is about one per second.
	samplesMax = 16
	// noise is the delay that busy CPUs may add to consecutive samples.
	noise = 10 * time.Millisecond
	// expiry is how long a peer counts after its last sample.
	expiry = time.Minute
)

// Estimator is a windowed minimum filter over the transport's pings. It is safe for concurrent use, and its zero value
// is ready.
type Estimator struct {
	longest atomic.Int64

	mu    sync.Mutex
	peers map[balsa.NodeID]peer
}

type peer struct {
	samples   []time.Duration // oldest first
	sampledAt time.Time
	estimate  time.Duration
}

// Observe records a ping.
func (e *Estimator) Observe(id balsa.NodeID, took time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.peers == nil {
		e.peers = map[balsa.NodeID]peer{}
	}
	samples := last(append(e.peers[id].samples, took), samplesMax)
	e.peers[id] = peer{samples: samples, sampledAt: time.Now(), estimate: estimate(samples)}
	var longest time.Duration
	for id, p := range e.peers {
		if time.Since(p.sampledAt) > expiry {
			delete(e.peers, id)
		} else {
			longest = max(longest, p.estimate)
		}
	}
	e.longest.Store(int64(longest))
}

// estimate takes the minimum, or a busy member would stop batching when it needs that most. It follows a large increase
// after two samples.
func estimate(samples []time.Duration) time.Duration {
	recent := slices.Min(last(samples, 2))
	if recent >= noise {
		return recent
	}
	return slices.Min(samples)
}

func last(samples []time.Duration, n int) []time.Duration { return samples[max(0, len(samples)-n):] }

// To returns the round-trip time to a peer, or 0 if it is unknown.
func (e *Estimator) To(id balsa.NodeID) time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.peers[id].estimate
}

// Longest returns the round-trip time to the most distant peer.
func (e *Estimator) Longest() time.Duration { return time.Duration(e.longest.Load()) }
