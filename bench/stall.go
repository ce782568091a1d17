package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// stallSettle is the time from the start of a stall until service must be normal again.
const stallSettle = 3 * time.Second

// stallBench measures what the clients of each member see while the leader's disk stalls. The stall lasts -seconds.
type stallBench struct {
	serverBench
	rate   int           // puts per second at each member
	margin time.Duration // measured before the stall, and after it
}

// stallResult is what the clients of one system saw. Member 0 is the one that stalls.
type stallResult struct {
	system       string
	puts         [serverMembers]timeline
	leases, lost int
}

func runStall(ctx context.Context, r *runner, args []string) error {
	b := &stallBench{serverBench: serverBench{runner: r, connections: serverMembers, clients: []int{serverMembers}}}
	fs := flag.NewFlagSet("stall", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa", "a `list` of etcd, balsa, and NAME=PATH for a balsa binary")
	etcd := fs.String("etcd", "", "the `path` of etcd (default: build "+etcdProgram+" from Go modules, once)")
	chart := fs.String("chart", "", "an SVG `file` for the latency over time, of all rounds together")
	fs.IntVar(&b.rate, "rate", 100, "puts per second at each member")
	fs.DurationVar(&b.margin, "margin", 5*time.Second, "how long to measure before the stall, and after it")
	const about = "Stall the leader's disk for -seconds, with clients at every member. This needs Linux and strace."
	if err := r.parse(fs, about, map[string]string{"seconds": "15", "warm-up": "3"}, args); err != nil {
		return err
	}
	if err := cmp.Or(within("-rate", b.rate, 1, 5000), within("-margin", b.margin, time.Second, time.Minute),
		within("-seconds", b.length, stallSettle+time.Second, 10*time.Minute),
		within("the number of -systems", len(list(*systems)), 1, 3)); err != nil {
		return err
	}
	return r.run(func() error {
		engines, err := b.engines(ctx, list(*systems), *etcd)
		if err != nil {
			return err
		}
		results, err := b.measureAll(ctx, engines)
		if err != nil || *chart == "" {
			return err
		}
		return os.WriteFile(*chart, b.chart(results), 0o644)
	})
}

// measureAll returns a result for each engine, with all its rounds.
func (b *stallBench) measureAll(ctx context.Context, engines []engine) (all []*stallResult, err error) {
	byName := map[string]*stallResult{}
	for _, e := range engines {
		byName[e.name] = &stallResult{system: e.name}
		all = append(all, byName[e.name])
	}
	return all, inRounds(b.runner, engines, func(e engine, round int) error {
		load := serverLoad{name: "stall", run: func(r *loadRun, ctx context.Context) error {
			return b.measureRound(ctx, r, byName[e.name])
		}}
		return b.inDirectory(func(dir string) error { return b.measureCluster(ctx, e, dir, round, []serverLoad{load}) })
	})
}

func (b *stallBench) measureRound(ctx context.Context, r *loadRun, total *stallResult) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stallAt := time.Now().Add(b.warmUp + b.margin)
	var clients [serverMembers]*stallClient
	var running sync.WaitGroup
	for i := range clients {
		clients[i] = &stallClient{conn: r.client.conns[i], stallAt: stallAt, end: stallAt.Add(b.length + b.margin)}
		running.Go(func() { clients[i].run(ctx, b.rate, fail) })
	}
	sleep(ctx, time.Until(stallAt))
	if err := stallDisk(ctx, r.members[0], stallAt.Add(b.length)); err != nil {
		fail(err)
	}
	running.Wait()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	for i, c := range clients {
		puts, lost := c.puts.between(-b.margin, b.length+b.margin), int(c.lost.Load())
		settled := puts.between(stallSettle, b.length)
		r.section = section{Title: "stall: " + [...]string{"the stalled leader", "follower 1", "follower 2"}[i]}
		r.record("p99 before the stall, ms", puts.between(-b.margin, 0).p99Millis())
		r.record("p99 from 3 s into the stall, ms", settled.p99Millis())
		r.record("failed puts", float64(puts.failed()))
		r.record("failed puts from 3 s into the stall", float64(settled.failed()))
		r.record(fmt.Sprint("lost leases, of ", stallLeases), float64(lost))
		total.puts[i] = append(total.puts[i], puts...)
		total.leases, total.lost = total.leases+stallLeases, total.lost+lost
	}
	return nil
}

// stallDisk keeps every fsync of a process from returning, until a time. They return when strace detaches.
func stallDisk(ctx context.Context, p *serverProcess, until time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	var output strings.Builder
	strace := exec.CommandContext(ctx, "strace", "-f", "-o", os.DevNull, "-p", fmt.Sprint(p.cmd.Process.Pid),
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
