package library

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/latency"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// soakWindows is the number of windows in a soak, provided that each lasts at least a second.
const soakWindows = 60

// WholeSoak is the section of the figures over all windows.
var WholeSoak = report.Section{Title: "soak"}

// windows has each caller's latencies in the current window. One lock for all would slow the callers down.
type windows []struct {
	sync.Mutex
	latencies latency.Histogram
}

func (w windows) observe(call load.Call, done time.Time, err error) {
	if err != nil {
		return
	}
	caller := &w[call.Client]
	caller.Lock()
	defer caller.Unlock()
	caller.latencies.Add(done.Sub(call.Due))
}

// next ends a window, and returns its latencies.
func (w windows) next() *latency.Histogram {
	all := &latency.Histogram{}
	for i := range w {
		w[i].Lock()
		all.Merge(&w[i].latencies)
		w[i].latencies = latency.Histogram{}
		w[i].Unlock()
	}
	return all
}

// soak writes for a long time, and emits a point for each window.
func soak(spec ChildSpec, emit emitFunc) (err error) {
	var ledgers []*ledger
	b, err := openBalsa(spec.Dir, 3, func() balsaMachine {
		l := newLedger(spec.State)
		ledgers = append(ledgers, l)
		return l
	}, nil)
	if err != nil {
		return err
	}
	c := b.group()
	defer func() { err = errors.Join(err, c.close()) }()
	current := make(windows, ManyCallers)
	writes := load.Load{Op: c.writes(), Clients: ManyCallers, Observe: current.observe}
	warm := drive(writes.Op, ManyCallers, spec.WarmUp)

	count := min(soakWindows, max(1, spec.Length/time.Second))
	window := spec.Length / count
	start := time.Now()
	whole, err := writes.During(context.Background(), func() error {
		for i := range count {
			end := (i + 1) * window
			time.Sleep(end - time.Since(start))
			all := soakFigures(load.Summarize(current.next(), window))
			all["snapshots so far, of all members"] = countSnapshots(ledgers)
			emit(report.At("soak over time", math.Round(end.Seconds()), "seconds"), BalsaSystem.Title, all)
		}
		return nil
	})
	if err != nil {
		return err
	}
	emit(WholeSoak, BalsaSystem.Title, soakFigures(whole))
	return awaitApplied(c, uint64(warm.Done+whole.Done), load.Grace)
}

func soakFigures(r load.Result) report.Figures {
	return report.Figures{report.Ops: r.OpsPerSec, report.P50: r.P50us, report.P99: r.P99us}
}

func countSnapshots(ledgers []*ledger) (sum float64) {
	for _, l := range ledgers {
		sum += float64(l.snapshots.Load())
	}
	return sum
}
