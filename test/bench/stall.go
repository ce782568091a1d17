package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const valFailedLate = "failed puts from 3 s into the stall"

// stallBench measures what the clients of each member see while the leader's disk stalls. The stall lasts -seconds.
type stallBench struct {
	serverBench
	rate   int           // puts per second at each member
	margin time.Duration // measured before the stall, and after it
}

func runStall(ctx context.Context, r *runner, args []string) error {
	b := &stallBench{serverBench: serverBench{runner: r, connections: serverMembers, clients: []int{serverMembers}}}
	fs := flag.NewFlagSet("stall", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa", "a `list` of etcd, balsa, and NAME=PATH for a balsa binary")
	etcd := fs.String("etcd", "", "the `path` of etcd (default: build "+etcdProgram+" from Go modules, once)")
	fs.IntVar(&b.rate, "rate", 100, "puts per second at each member")
	fs.DurationVar(&b.margin, "margin", 5*time.Second, "how long to measure before the stall, and after it")
	const about = "Stall the leader's disk for -seconds, with clients at every member. This needs Linux and strace."
	if err := r.parse(fs, about, map[string]string{"seconds": "15", "warm-up": "3"}, args); err != nil {
		return err
	}
	if err := cmp.Or(within("-rate", b.rate, 1, 5000), within("-margin", b.margin, time.Second, time.Minute),
		within("-seconds", b.length, report.StallSettle+time.Second, 10*time.Minute),
		within("the number of -systems", len(list(*systems)), 1, 3)); err != nil {
		return err
	}
	return r.run(func() error {
		servers, err := b.servers(ctx, list(*systems), *etcd)
		if err != nil {
			return err
		}
		return inRounds(r, servers, func(server cluster.Server, round int) error {
			spec := cluster.Spec{Server: server}
			return b.onCluster(ctx, spec, round, func(r *loadRun) error { return b.measureRound(ctx, r) })
		})
	})
}

func (b *stallBench) measureRound(ctx context.Context, r *loadRun) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stallAt := time.Now().Add(b.warmUp + b.margin)
	var clients [serverMembers]*stallClient
	var running sync.WaitGroup
	for i := range clients {
		clients[i] = &stallClient{client: r.Client.At(i), stallAt: stallAt, end: stallAt.Add(b.length + b.margin)}
		running.Go(func() { clients[i].run(ctx, b.rate, fail) })
	}
	load.Sleep(ctx, time.Until(stallAt))
	if err := stallDisk(ctx, r.Members[0], stallAt.Add(b.length)); err != nil {
		fail(err)
	}
	running.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	b.recordRound(r, clients[:])
	return nil
}

// recordRound reports what the clients saw. The first is that of the stalled member.
func (b *stallBench) recordRound(r *loadRun, clients []*stallClient) {
	var all []timeline
	lost := 0.0
	for i, c := range clients {
		puts := c.puts.between(-b.margin, b.length+b.margin)
		settled := puts.between(report.StallSettle, b.length)
		r.section = report.Section{Title: "stall: " + [...]string{"the stalled leader", "follower 1", "follower 2"}[i]}
		r.record("p99 before the stall, ms", puts.between(-b.margin, 0).p99Millis())
		r.record("p99 from 3 s into the stall, ms", settled.p99Millis())
		r.record(report.StallFailed, float64(puts.failed()))
		r.record(valFailedLate, float64(settled.failed()))
		r.record(fmt.Sprint("lost leases, of ", stallLeases), float64(c.lost.Load()))
		all = append(all, puts)
		lost += float64(c.lost.Load())
	}
	puts := slices.Concat(all...)
	r.section = report.StallTotals
	r.record(report.StallPuts, float64(len(puts)))
	r.record(report.StallFailed, float64(puts.failed()))
	r.record(valFailedLate, float64(puts.between(report.StallSettle, b.length).failed()))
	r.record(report.StallLeases, stallLeases*serverMembers)
	r.record(report.StallLost, lost)
	b.recordOverTime(r, report.StallP99, all[0])
	b.recordOverTime(r, report.StallOtherP99, slices.Concat(all[1:]...))
}

func (b *stallBench) recordOverTime(r *loadRun, metric string, puts timeline) {
	const bucket = 500 * time.Millisecond
	for from := -b.margin; from+bucket <= b.length+b.margin; from += bucket {
		some := puts.between(from, from+bucket)
		if len(some) > 0 {
			r.section = report.At(report.StallOverTime, (b.margin + from + bucket/2).Seconds(), "seconds")
			r.record(metric, some.p99Millis())
		}
	}
}

// stallDisk keeps every fsync of a process from returning, until a time. They return when strace detaches.
func stallDisk(ctx context.Context, m *cluster.Member, until time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	var output strings.Builder
	strace := exec.CommandContext(ctx, "strace", "-f", "-o", os.DevNull, "-p", fmt.Sprint(m.PID()),
		"-e", "trace=fdatasync,fsync",
		"-e", fmt.Sprint("inject=fdatasync,fsync:delay_exit=", time.Until(until).Microseconds()))
	strace.Stderr = &output
	strace.Cancel = func() error { return strace.Process.Signal(syscall.SIGTERM) }
	err := strace.Run()
	if ctx.Err() == nil {
		return fmt.Errorf("strace ended before the stall did (%v: %s): install it, and run as a user that may attach "+
			"to processes", err, strings.TrimSpace(output.String()))
	}
	return nil
}
