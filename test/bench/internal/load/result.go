package load

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/latency"
)

// Result describes one run of a load. Other commits print it as JSON, so those names must not change.
type Result struct {
	Op          string  `json:"op"`
	Clients     int     `json:"concurrency"`
	OpsPerSec   float64 `json:"opsPerSecond"`
	P50us       float64 `json:"p50us"`
	P99us       float64 `json:"p99us"`
	P999us      float64 `json:"p999us"`
	CPUusPerOp  float64 `json:"cpuUsPerOp"` // Run leaves the costs to its caller, which knows the processes
	BytesPerOp  float64 `json:"bytesPerOp"` // heap allocations
	AllocsPerOp float64 `json:"allocsPerOp"`
	Failed      int64   `json:"failed"`
	FirstError  string  `json:"firstError,omitempty"`

	Done     int64 `json:"-"` // calls that succeeded
	firstErr error
}

// Err returns an error if any call has failed.
func (r Result) Err() error {
	if r.Failed == 0 {
		return nil
	}
	first := cmp.Or(r.firstErr, errors.New(r.FirstError)) // JSON has only the text
	return fmt.Errorf("%d operations failed, the first with: %w", r.Failed, first)
}

// PerOp divides a total by the calls that succeeded.
func (r Result) PerOp(total float64) float64 { return total / float64(max(r.Done, 1)) }

// Summarize returns the result of calls with the given latencies.
func Summarize(h *latency.Histogram, took time.Duration) Result {
	return Result{
		Done:      h.Count(),
		OpsPerSec: float64(h.Count()) / max(took, 1).Seconds(),
		P50us:     Micros(h.Quantile(0.5)),
		P99us:     Micros(h.Quantile(0.99)),
		P999us:    Micros(h.Quantile(0.999)),
	}
}

func summarize(clients []client, took time.Duration) Result {
	var all latency.Histogram
	for i := range clients {
		all.Merge(&clients[i].latencies)
	}
	r := Summarize(&all, took)
	r.Clients = len(clients)
	for i := range clients {
		r.Failed += clients[i].failed
		r.firstErr = cmp.Or(r.firstErr, clients[i].firstErr)
	}
	if r.firstErr != nil {
		r.FirstError = r.firstErr.Error()
	}
	return r
}

// Pauses observes a load, and finds the longest time without a successful call, and the slowest such call.
type Pauses struct {
	mu               sync.Mutex
	last             time.Time
	Longest, Slowest time.Duration
}

// Observe is for Load.Observe.
func (p *Pauses) Observe(call Call, done time.Time, err error) {
	if err != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.last.IsZero() {
		p.Longest = max(p.Longest, done.Sub(p.last))
	}
	if done.After(p.last) {
		p.last = done
	}
	p.Slowest = max(p.Slowest, done.Sub(call.Due))
}

// Last returns when the latest successful call has returned.
func (p *Pauses) Last() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}
