package main

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// storeLoad is a load from a number of clients. With a rate it is an open loop: that many calls start per second, and
// their latency counts from when they were due. Without one it is a closed loop.
type storeLoad struct {
	do      func(context.Context) error
	clients int
	rate    float64
}

// until runs the load until ctx ends.
func (l storeLoad) until(ctx context.Context) Result {
	calls, cancel := context.WithCancel(context.Background()) // the last calls may outlast ctx
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(callTimeout, cancel) })()
	callers := make([]caller, l.clients)
	var started atomic.Int64
	var all sync.WaitGroup
	start := time.Now()
	for i := range callers {
		all.Go(func() {
			for due := start; ; {
				if l.rate > 0 {
					due = start.Add(secondsOf(float64(started.Add(1)) / l.rate))
					sleep(ctx, time.Until(due))
				}
				if ctx.Err() != nil {
					return
				}
				due = callers[i].call(calls, l.do, due)
			}
		})
	}
	all.Wait()
	return aggregate(callers, time.Since(start))
}

func sleep(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// measure measures a load and its cost to the members, after a warm-up.
func (r *storeRun) measure(ctx context.Context, c *serverCluster, l storeLoad, length time.Duration) (
	figures, error) {
	warm, cancel := context.WithTimeout(ctx, r.warmUp)
	l.until(warm)
	cancel()
	return r.measureNow(ctx, c, l, length)
}

func (r *storeRun) measureNow(ctx context.Context, c *serverCluster, l storeLoad, length time.Duration) (
	figures, error) {
	measured, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	cpu, own := c.cpu(), cpuTime()
	result := l.until(measured)
	own = cpuTime() - own
	if result.done == 0 {
		return nil, fmt.Errorf("no call has succeeded: %s", result.FirstError)
	}
	result.CPUusPerOp = us(c.cpu()-cpu) / float64(result.done)
	values := result.figures()
	values["client's CPU per operation, us"] = us(own) / float64(result.done)
	if result.Failed > 0 {
		r.logf("%d calls FAILED: %s", result.Failed, result.FirstError)
	}
	values["failed calls"] = float64(result.Failed)
	return values, ctx.Err()
}

// measureCompacting is measure with periodic compaction, for a long load whose history would fill the memory or the
// disk.
func (r *storeRun) measureCompacting(ctx context.Context, c *serverCluster, l storeLoad, length time.Duration) (
	figures, error) {
	compacting, stop := context.WithCancel(ctx)
	compacted := make(chan error, 1)
	go func() { compacted <- c.client.compactEvery(compacting, min(compactionPause, length/4)) }()
	values, err := r.measureNow(ctx, c, l, length)
	stop()
	return values, cmp.Or(<-compacted, err) // not joined: callers ignore context errors, and would drop both
}
