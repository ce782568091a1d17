package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/latency"
	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/kube"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
	"github.com/balsa-raft/balsa/test/bench/internal/slowdisk"
)

// largeCounters are read at the start and the end of a phase.
type largeCounters struct {
	at                      time.Time
	writes, failed          int64
	cpu, clientCPU, diskCPU time.Duration
	disk                    slowdisk.Stats
}

func (l *largeLoad) counters() (c largeCounters, err error) {
	c = largeCounters{at: time.Now(), failed: l.failedPages.Load()}
	c.cpu, c.clientCPU = l.running.Members.CPU(), load.OwnCPU()
	for _, s := range l.resources() {
		c.writes, c.failed = c.writes+s.Versions.Load(), c.failed+s.Failed.Load()
	}
	if l.disk != nil {
		c.diskCPU = cluster.ProcessCPU(l.disk.PID())
		c.disk, err = l.disk.Stats()
	}
	return c, err
}

type largePhase struct {
	name     string
	from, to largeCounters
}

const closedLoopPhase = "closed loop"

func (p largePhase) contains(t time.Time) bool { return !t.Before(p.from.at) && t.Before(p.to.at) }
func (p largePhase) seconds() float64          { return p.to.at.Sub(p.from.at).Seconds() }
func (p largePhase) throughput() float64       { return float64(p.to.writes-p.from.writes) / p.seconds() }

// runPhases compacts once under the steady load, for latencies, and once under the closed loop, for throughput.
func (l *largeLoad) runPhases(ctx context.Context, startClosedLoop func()) error {
	load.Sleep(ctx, l.warmUp)
	if err := l.phase(ctx, "steady", l.steady); err != nil {
		return err
	}
	if err := l.phase(ctx, "steady in compaction", l.compact); err != nil || l.writers == 0 {
		return err
	}
	startClosedLoop()
	load.Sleep(ctx, l.warmUp)
	wait := func(ctx context.Context) error {
		load.Sleep(ctx, min(l.length/3, 30*time.Second))
		return ctx.Err()
	}
	if err := l.phase(ctx, closedLoopPhase, wait); err != nil {
		return err
	}
	if err := l.phase(ctx, closedLoopPhase+" in compaction", l.compact); err != nil {
		return err
	}
	return l.phase(ctx, closedLoopPhase+" after compaction", wait) // an LSM tree rewrites its files later
}

// steady lasts for -seconds, and compacts after each full interval.
func (l *largeLoad) steady(ctx context.Context) error {
	start := time.Now()
	for next := l.interval; next < l.length; next += l.interval {
		load.Sleep(ctx, next-time.Since(start))
		if err := l.compact(ctx); err != nil {
			return err
		}
	}
	load.Sleep(ctx, l.length-time.Since(start))
	return ctx.Err()
}

// phase measures the time in which run runs. It drops an aborted phase, because an exited member has no counters.
func (l *largeLoad) phase(ctx context.Context, name string, run func(context.Context) error) error {
	l.logf("measuring: %s", name)
	profiling, stop := context.WithCancel(ctx)
	profiled := make(chan struct{})
	go func() {
		defer close(profiled)
		l.profilePhase(ctx, profiling, name)
	}()
	from, fromErr := l.counters()
	err := run(ctx)
	to, toErr := l.counters()
	if cmp.Or(ctx.Err(), fromErr, toErr) == nil && to.cpu >= from.cpu {
		l.phases = append(l.phases, largePhase{name, from, to})
	}
	stop()
	<-profiled
	return cmp.Or(err, fromErr, toErr)
}

// profilePhase saves short profiles until running ends, because the length of a phase is not known in advance.
func (l *largeLoad) profilePhase(ctx, running context.Context, phase string) {
	for part := 1; l.profile != "" && running.Err() == nil; part++ {
		name := fmt.Sprintf("%s-%s-round%d-%d.prof", l.server.Name, strings.ReplaceAll(phase, " ", "-"), l.round, part)
		err := l.running.Members[0].SaveProfile(ctx, "", 3*time.Second, filepath.Join(l.profile, name))
		if err != nil {
			l.logf("failed to save a profile: %v", err)
			return
		}
	}
}

// recordPhases counts an event that has not arrived as if it had at end. It returns errBehind for a backlog under the
// steady load, even if that has drained later.
func (l *largeLoad) recordPhases(end time.Time) (err error) {
	const backlog = 5 * time.Second
	before := 0.0
	for _, p := range l.phases {
		values, isSteady := p.costs(), !strings.HasPrefix(p.name, closedLoopPhase)
		for _, s := range l.resources() {
			writes, events := p.latencies(s.Writes.All), p.eventDelays(s, end)
			if isSteady && max(writes.Quantile(0.99), events.Quantile(0.99)) > backlog {
				err = errBehind
			}
			addQuantile(values, s.Name+": write p50, ms", writes, 0.5)
			addQuantile(values, s.Name+": write p99, ms", writes, 0.99)
			addQuantile(values, s.Name+": response to event p99, ms", events, 0.99)
		}
		pages := p.latencies(l.pages.All)
		addQuantile(values, "page p50, ms", pages, 0.5)
		addQuantile(values, "page p99, ms", pages, 0.99)
		if p.name == closedLoopPhase {
			before = p.throughput()
		} else if before > 0 {
			values["throughput relative to before"] = p.throughput() / before
		}
		l.record(p.name, values)
	}
	return err
}

func addQuantile(f report.Figures, metric string, h *latency.Histogram, q float64) {
	if h.Count() > 0 {
		f[metric] = load.Micros(h.Quantile(q)) / 1e3
	}
}

// costs charges everything to the writes, including their events and the lists.
func (p largePhase) costs() report.Figures {
	from, to := p.from, p.to
	writes := float64(max(1, to.writes-from.writes))
	values := report.Figures{
		report.Ops: p.throughput(), report.Seconds: p.seconds(), report.CPU: load.Micros(to.cpu-from.cpu) / writes,
		"cores used by clients": (to.clientCPU - from.clientCPU).Seconds() / p.seconds(),
		"failed calls":          float64(to.failed - from.failed),
	}
	if to.disk == (slowdisk.Stats{}) {
		return values
	}
	reads := float64(to.disk.Reads - from.disk.Reads)
	values["cores used by the disk"] = (to.diskCPU - from.diskCPU).Seconds() / p.seconds()
	values["disk reads per operation"] = reads / writes
	values["disk KB read per operation"] = float64(to.disk.ReadBytes-from.disk.ReadBytes) / 1e3 / writes
	values["disk KB written per operation"] = float64(to.disk.WrittenBytes-from.disk.WrittenBytes) / 1e3 / writes
	if reads > 0 {
		values["disk read mean, ms"] = load.Micros(to.disk.ReadTime-from.disk.ReadTime) / 1e3 / reads
	}
	return values
}

// latencies omits the closed loop, whose clients send less during a stall.
func (p largePhase) latencies(requests []kube.Timing) *latency.Histogram {
	h := &latency.Histogram{}
	for _, t := range requests {
		if p.contains(t.Due) && !t.ClosedLoop {
			h.Add(t.Done.Sub(t.Due))
		}
	}
	return h
}

func (p largePhase) eventDelays(s *resource, end time.Time) *latency.Histogram {
	h := &latency.Histogram{}
	for _, write := range s.Writes.All {
		if write.Revision == 0 || !p.contains(write.Due) {
			continue
		}
		for _, w := range s.Watches {
			at, arrived := w.Arrival(write.Revision)
			if !arrived {
				at = end
			}
			h.Add(max(0, at.Sub(write.Done))) // an event can precede the response
		}
	}
	return h
}
