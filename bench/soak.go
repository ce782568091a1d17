package main

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/latency"
)

// soakWindows is the number of windows in a soak, provided that each lasts at least a second.
const soakWindows = 60

var wholeSoak = section{Title: "soak"}

// soakCaller is one goroutine that writes without a pause.
type soakCaller struct {
	mu   sync.Mutex
	seen *latency.Histogram // guarded by mu; the calls since the last take
	err  error              // guarded by mu
}

func (c *soakCaller) run(ctx context.Context, write func(context.Context) error, end time.Time) {
	for now := time.Now(); now.Before(end); {
		err := write(ctx)
		done := time.Now()
		c.mu.Lock()
		if err == nil {
			c.seen.Add(done.Sub(now))
		}
		c.err = errors.Join(c.err, err)
		c.mu.Unlock()
		if err != nil {
			return
		}
		now = done
	}
}

// take adds the calls since the last take to h.
func (c *soakCaller) take(h *latency.Histogram) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	h.Merge(c.seen)
	*c.seen = latency.Histogram{}
	return c.err
}

// soak writes for a long time, and emits a point for each window.
func soak(spec childSpec, emit func(point)) (err error) {
	var ledgers []*ledger
	b, err := openBalsa(spec.Dir, 3, func() balsaMachine {
		l := newLedger(spec.State)
		ledgers = append(ledgers, l)
		return l
	}, nil)
	if err != nil {
		return err
	}
	c := b.cluster()
	defer func() { err = errors.Join(err, c.close()) }()
	made := &commands{payload: commandBytes}
	write := c.operation(opWrite, made.next)
	warm := drive(write, fillConc, spec.WarmUp)

	window := max(time.Second, (spec.Length / soakWindows).Round(time.Second))
	start := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), spec.Length+callTimeout)
	defer cancel()
	callers := make([]soakCaller, fillConc)
	var running sync.WaitGroup
	for i := range callers {
		callers[i].seen = &latency.Histogram{}
		running.Go(func() { callers[i].run(ctx, write, start.Add(spec.Length)) })
	}
	var whole latency.Histogram
	for since, end := start, start.Add(spec.Length); since.Before(end) && err == nil; {
		next := since.Add(window)
		if next.Add(window / 2).After(end) {
			next = end
		}
		time.Sleep(time.Until(next))
		if next == end {
			running.Wait()
		}
		now := time.Now()
		var h latency.Histogram
		for i := range callers {
			err = errors.Join(err, callers[i].take(&h))
		}
		whole.Merge(&h)
		snapshots := uint64(0)
		for _, l := range ledgers {
			snapshots += l.snapshots.Load()
		}
		all := histogramFigures(&h, now.Sub(since))
		all["snapshots so far, of all members"] = float64(snapshots)
		emit(point{section{"soak over time", math.Round(now.Sub(start).Seconds()), "seconds"}, balsaSystem.title, all})
		since = next
	}
	running.Wait()
	if err != nil {
		return err
	}
	emit(point{wholeSoak, balsaSystem.title, histogramFigures(&whole, spec.Length)})
	return awaitApplied(c, warm.done+uint64(whole.Count()), callTimeout)
}

func histogramFigures(h *latency.Histogram, took time.Duration) figures {
	return figures{
		valOps: float64(h.Count()) / took.Seconds(), valP50: us(h.Quantile(0.5)), valP99: us(h.Quantile(0.99)),
	}
}
