package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/internal/latency"
)

// callTimeout is how long the last calls of a run may take after its end.
const callTimeout = 10 * time.Second

// Result describes one run: one system, one operation, and a number of callers in a closed loop.
type Result struct {
	Op          string  `json:"op"`
	Conc        int     `json:"concurrency"`
	OpsPerSec   float64 `json:"opsPerSecond"`
	P50us       float64 `json:"p50us"`
	P99us       float64 `json:"p99us"`
	P999us      float64 `json:"p999us"`
	CPUusPerOp  float64 `json:"cpuUsPerOp"`  // for the whole process: three members and the callers
	BytesPerOp  float64 `json:"bytesPerOp"`  // heap allocations of the whole process
	AllocsPerOp float64 `json:"allocsPerOp"` // of the whole process
	Failed      int64   `json:"failed"`
	FirstError  string  `json:"firstError,omitempty"`

	done uint64 // operations that succeeded
}

func (r Result) err() error {
	if r.Failed > 0 {
		return fmt.Errorf("%d operations failed, the first with: %s", r.Failed, r.FirstError)
	}
	return nil
}

func (r Result) figures() figures {
	all := figures{valOps: r.OpsPerSec, valP50: r.P50us, valP99: r.P99us, valP999: r.P999us, valCPU: r.CPUusPerOp}
	if r.AllocsPerOp > 0 { // unknown for a server
		all[valAllocs], all["bytes allocated per operation"] = r.AllocsPerOp, r.BytesPerOp
	}
	return all
}

// commandBytes is the default size of a command.
const commandBytes = 128

// commands generates distinct commands of one size. Each is a separate allocation, as in an application, so a system
// that retains commands pays for that.
type commands struct {
	payload int
	n       atomic.Uint64
}

func (c *commands) next() []byte {
	b := make([]byte, c.payload)
	var number [8]byte
	binary.LittleEndian.PutUint64(number[:], c.n.Add(1))
	copy(b, number[:])
	return b
}

// drive calls do from conc goroutines for the given time, and measures the calls.
func drive(do func(context.Context) error, conc int, length time.Duration) Result {
	// All calls share one context, so that the cost of creating contexts is not charged to the systems.
	ctx, cancel := context.WithTimeout(context.Background(), length+callTimeout)
	defer cancel()
	callers := make([]caller, conc)
	runtime.GC() // earlier garbage must not count
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	cpuBefore, start := cpuTime(), time.Now()
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() { callers[i].run(ctx, do, start.Add(length)) })
	}
	all.Wait()
	took, cpu := time.Since(start), cpuTime()-cpuBefore
	runtime.ReadMemStats(&after)

	r := aggregate(callers, took)
	ops := float64(max(r.done, 1))
	r.CPUusPerOp = us(cpu) / ops
	r.BytesPerOp = float64(after.TotalAlloc-before.TotalAlloc) / ops
	r.AllocsPerOp = float64(after.Mallocs-before.Mallocs) / ops
	return r
}

// aggregate combines the measurements of all callers.
func aggregate(callers []caller, took time.Duration) Result {
	var h latency.Histogram
	r := Result{Conc: len(callers)}
	for i := range callers {
		h.Merge(&callers[i].latencies)
		r.Failed += callers[i].failed
		if err := callers[i].err; err != nil && r.FirstError == "" {
			r.FirstError = err.Error()
		}
	}
	r.done = uint64(h.Count())
	r.OpsPerSec = float64(h.Count()) / took.Seconds()
	r.P50us, r.P99us, r.P999us = us(h.Quantile(0.5)), us(h.Quantile(0.99)), us(h.Quantile(0.999))
	return r
}

// caller is one goroutine of a run, with its measurements.
type caller struct {
	latencies latency.Histogram
	failed    int64
	err       error // the first error
}

func (c *caller) run(ctx context.Context, do func(context.Context) error, end time.Time) {
	for now := time.Now(); now.Before(end); {
		now = c.call(ctx, do, now)
	}
}

// call calls do once, records the latency since it was due, and returns the completion time.
func (c *caller) call(ctx context.Context, do func(context.Context) error, due time.Time) time.Time {
	err := do(ctx)
	done := time.Now()
	if err == nil {
		c.latencies.Add(done.Sub(due))
		return done
	}
	c.failed++
	if c.err == nil {
		c.err = err
	}
	// Without a pause, a system that rejects calls at once would be called in a busy loop.
	time.Sleep(time.Millisecond)
	return time.Now()
}

// cpuTime returns this process's total CPU time.
func cpuTime() time.Duration {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

func us(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 }

// workload is the set of runs that every system performs.
type workload struct {
	ops     []string
	conc    []int
	payload int
	warmUp  time.Duration
	length  time.Duration // of a run
}

// measure starts a system in dir, performs the whole workload, and reports each run. At the end every member must have
// applied all acknowledged writes.
func measure(s system, dir string, w workload, report func(Result) error) (err error) {
	c, err := s.start(dir)
	if err != nil {
		return fmt.Errorf("%s does not start: %w", s.name, err)
	}
	defer func() { err = errors.Join(err, c.close()) }()
	made := &commands{payload: w.payload}
	acknowledged := uint64(0)
	for _, op := range w.ops {
		do := c.operation(op, made.next)
		if do == nil {
			continue
		}
		for _, conc := range w.conc {
			warm := drive(do, conc, w.warmUp)
			r := drive(do, conc, w.length)
			if op != opRead {
				acknowledged += warm.done + r.done
			}
			r.Op = op
			if err := report(r); err != nil {
				return err
			}
		}
	}
	return awaitApplied(c, acknowledged, callTimeout)
}

// awaitApplied waits until every member has applied all acknowledged writes. Only then are the figures valid.
func awaitApplied(c *cluster, acknowledged uint64, timeout time.Duration) error {
	if c.applied == nil {
		return nil
	}
	deadline := time.Now().Add(timeout)
	for i := 0; i < len(c.applied()); {
		if c.applied()[i] >= acknowledged {
			i++
			continue
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d writes were acknowledged, but member %d has applied %d",
				acknowledged, i+1, c.applied()[i])
		}
		time.Sleep(time.Millisecond)
	}
	return nil
}
