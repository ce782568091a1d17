// Package load is the driver of all measurements: a Load describes calls, and one loop sends them.
package load

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/latency"
)

const (
	// Grace is how long the last calls of a load may take after its end.
	Grace = 10 * time.Second
	// UntilCanceled is the Length of a load that ends with its context.
	UntilCanceled = 100 * 365 * 24 * time.Hour
)

// Op performs one call of a load.
type Op func(context.Context, Call) error

// Call identifies a call.
type Call struct {
	Client int
	Number int       // counts the calls of all clients from 0; set only if the load has a Rate or a Count
	Due    time.Time // the latency counts from here
}

// Load describes the calls of some clients. Without a Length and a Count, it has no calls.
type Load struct {
	Op      Op
	Clients int // the most calls in flight

	// Rate is the calls per second of an open loop. A call that finds no free client waits, which counts as latency.
	// Without a rate, the loop is closed: each client sends its next call when the last one has returned.
	Rate float64
	// SendsBacklog makes an open loop send all calls that were due before its end, however late.
	SendsBacklog bool

	Length time.Duration
	// Count replaces Length: the load ends after this many calls, or after the first failure.
	Count int

	Timeout time.Duration // of each call; none if zero
	// Observe, unless it is nil, is called after each call, from the goroutine of the call's client.
	Observe func(call Call, done time.Time, err error)
}

// Run sends the load until it ends or ctx does. The result has the failed calls.
func (l Load) Run(ctx context.Context) Result {
	if l.Count > 0 {
		l.Length = UntilCanceled
	}
	// All calls share one context, so that the cost of creating contexts is not charged to the systems.
	calls, cancel := context.WithTimeout(context.Background(), l.Length+Grace)
	defer cancel()
	clients := make([]client, l.Clients)
	r := &run{Load: l, calls: calls, canceledAt: sync.OnceValue(time.Now), start: time.Now()}
	r.end = r.start.Add(l.Length)
	release := context.AfterFunc(ctx, func() {
		r.canceledAt()
		time.AfterFunc(Grace, cancel)
	})
	defer release()
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() { r.loop(ctx, i, &clients[i]) })
	}
	running.Wait()
	return summarize(clients, time.Since(r.start))
}

// For runs the load for some time. It fails if any call does, or if ctx ends.
func (l Load) For(ctx context.Context, length time.Duration) (Result, error) {
	l.Length = length
	return l.Complete(ctx)
}

// Complete is Run for a load that must succeed. It fails if any call does, or if ctx ends.
func (l Load) Complete(ctx context.Context) (Result, error) {
	result := l.Run(ctx)
	return result, cmp.Or(result.Err(), context.Cause(ctx))
}

// Start runs the load in the background, until stop is called or ctx ends. Call stop once.
func (l Load) Start(ctx context.Context) (stop func() Result) {
	l.Length = UntilCanceled
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan Result, 1)
	go func() { done <- l.Run(ctx) }()
	return func() Result {
		cancel()
		return <-done
	}
}

// During runs the load until do returns. It fails if do or any call does.
func (l Load) During(ctx context.Context, do func() error) (Result, error) {
	stop := l.Start(ctx)
	err := do()
	result := stop()
	return result, cmp.Or(err, result.Err(), context.Cause(ctx))
}

// run is the state that the clients of a load share. A closed loop with a Length only reads it.
type run struct {
	Load
	calls      context.Context // outlasts the load by Grace
	start, end time.Time
	canceledAt func() time.Time
	claimed    atomic.Int64
	hasFailed  atomic.Bool
}

// client holds the measurements of one goroutine.
type client struct {
	latencies latency.Histogram
	failed    int64
	firstErr  error
}

func (r *run) loop(ctx context.Context, index int, c *client) {
	call := Call{Client: index, Due: time.Now()}
	for r.next(ctx, &call) {
		err := r.send(call)
		done := time.Now()
		if r.Observe != nil {
			r.Observe(call, done, err)
		}
		if err == nil {
			c.latencies.Add(done.Sub(call.Due))
			call.Due = done
			continue
		}
		c.failed++
		c.firstErr = cmp.Or(c.firstErr, err)
		r.hasFailed.Store(true)
		// Without a pause, a system that rejects calls at once would be called in a busy loop.
		time.Sleep(time.Millisecond)
		call.Due = time.Now()
	}
}

// next waits until a client's next call is due. It returns false if the load has ended.
func (r *run) next(ctx context.Context, call *Call) bool {
	if r.Rate > 0 || r.Count > 0 {
		call.Number = int(r.claimed.Add(1)) - 1
	}
	if r.Count > 0 && (call.Number >= r.Count || r.hasFailed.Load()) {
		return false
	}
	if r.Rate == 0 {
		return call.Due.Before(r.end) && ctx.Err() == nil
	}
	call.Due = r.start.Add(Seconds(float64(call.Number) / r.Rate))
	if !call.Due.Before(r.end) {
		Sleep(ctx, time.Until(r.end)) // or the result's rate would be too high
		return false
	}
	isDropped := !r.SendsBacklog && time.Now().After(r.end)
	Sleep(ctx, time.Until(call.Due))
	if ctx.Err() != nil {
		return r.SendsBacklog && call.Due.Before(r.canceledAt())
	}
	return !isDropped
}

func (r *run) send(call Call) error {
	if r.Timeout == 0 {
		return r.Op(r.calls, call)
	}
	ctx, cancel := context.WithTimeout(r.calls, r.Timeout)
	defer cancel()
	return r.Op(ctx, call)
}
