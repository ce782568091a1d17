package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// measure measures a load and its cost to the members, after a warm-up.
func (r *storeRun) measure(ctx context.Context, c *cluster.Cluster, l load.Load, length time.Duration) (
	report.Figures, error) {
	l.Length = r.warmUp
	l.Run(ctx)
	return r.measureNow(ctx, c, l, length)
}

// measureNow reports failed calls as a figure. It fails only if all do.
func (r *storeRun) measureNow(ctx context.Context, c *cluster.Cluster, l load.Load, length time.Duration) (
	report.Figures, error) {
	l.Length = length
	cpu, own := c.Members.CPU(), load.OwnCPU()
	result := l.Run(ctx)
	own = load.OwnCPU() - own
	if result.Done == 0 {
		return nil, fmt.Errorf("no call has succeeded: %s", result.FirstError)
	}
	result.CPUusPerOp = result.PerOp(load.Micros(c.Members.CPU() - cpu))
	values := report.FiguresOf(result)
	values["client's CPU per operation, us"] = result.PerOp(load.Micros(own))
	if result.Failed > 0 {
		r.logf("%d calls FAILED: %s", result.Failed, result.FirstError)
	}
	values["failed calls"] = float64(result.Failed)
	return values, ctx.Err()
}

// measureCompacting is measureNow with periodic compaction, for a long load whose history would fill the memory or the
// disk.
func (r *storeRun) measureCompacting(ctx context.Context, c *cluster.Cluster, l load.Load, length time.Duration) (
	report.Figures, error) {
	compacting, stop := context.WithCancel(ctx)
	compacted := make(chan error, 1)
	go func() { compacted <- c.Client.CompactEvery(compacting, min(compactionPause, length/4)) }()
	values, err := r.measureNow(ctx, c, l, length)
	stop()
	return values, cmp.Or(<-compacted, err) // not joined: callers ignore context errors, and would drop both
}

// settle returns the bytes written to disk, once the members have been nearly idle for a second.
func settle(ctx context.Context, c *cluster.Cluster) float64 {
	return c.Settle(ctx, time.Second, 2*time.Minute)
}
