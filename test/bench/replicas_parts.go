package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// cpuByCount sends the same loads to more and more replicas. Without any, the voters serve the readers.
func (r *replicasRun) cpuByCount(ctx context.Context) error {
	if err := r.fill(ctx); err != nil {
		return err
	}
	for _, n := range append([]int{0}, r.settings.counts...) {
		if err := r.growTo(ctx, n); err != nil {
			return err
		}
		serving := r.Added
		if n == 0 {
			serving = r.Members
		}
		load.Sleep(ctx, r.warmUp)
		for _, watchers := range r.settings.watchers {
			if err := r.measureReaders(ctx, serving, watchers, 0); err != nil {
				return err
			}
		}
		if err := r.measureReaders(ctx, serving, 0, r.settings.getRate); err != nil {
			return err
		}
	}
	return r.checkLeader(ctx)
}

// measureReaders records the CPU of each role, with puts at the leader, and with readers at some members.
func (r *replicasRun) measureReaders(ctx context.Context, at cluster.Members, watchers, getRate int) error {
	readers, err := at.Dial(len(at), "")
	if err != nil {
		return err
	}
	defer readers.Close()
	streams, err := readers.Watch(ctx, watchers)
	if err != nil {
		return err
	}
	gets := load.Load{Op: readers.GetAny(uint64(r.keys)), Clients: r.concurrent, Rate: float64(getRate)}
	before, start := r.cpuByRole(), time.Now()
	puts, err := r.putsAtLeader(r.settings.putRate).During(ctx, func() error {
		if getRate == 0 {
			load.Sleep(ctx, r.length)
			return nil
		}
		_, err := gets.For(ctx, r.length)
		return err
	})
	if err != nil {
		return err
	}
	used := r.cpuByRole()
	for role := range used {
		used[role] = 100 * (used[role] - before[role]) / time.Since(start).Seconds()
	}
	title := fmt.Sprintf("%% of a core with %d watchers and %d gets per second", watchers, getRate)
	r.results.AddAll(report.Section{Title: title}, fmt.Sprint(len(r.Added), " replicas"), used)
	return cluster.DrainPuts(streams...)(puts.Done)
}

// cpuByRole returns the mean CPU seconds of a member in each role.
func (r *replicasRun) cpuByRole() report.Figures {
	all := report.Figures{}
	for role, members := range map[string]cluster.Members{
		"leader": r.Members[:1], "each follower": r.Members[1:], "each replica": r.Added,
	} {
		if len(members) > 0 {
			all[role] = members.CPU().Seconds() / float64(len(members))
		}
	}
	return all
}

// faults measures the latency of puts beside one replica in each state.
func (r *replicasRun) faults(ctx context.Context) error {
	const size, slowFsync = 10_000, 500 * time.Millisecond
	store := cluster.Fill{Puts: uint64(r.settings.megabytes) * 1e6 / size, Size: size, PerTxn: 64}
	if err := r.Client.Fill(ctx, store); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(cmp.Or(r.settings.replicaDir, r.work), "replicas-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer func() { r.Added.Stop(syscall.SIGKILL) }() // before their directory is removed
	join := func() error {                           // in a deployment, a replica has its own CPUs and disk
		return r.addReplica(ctx, cluster.Joiner{Dir: dir, IsNice: true, SlowDisk: true})
	}
	if err := join(); err != nil {
		return err
	}
	first, puts := r.Added[0], r.putsAtLeader(10*r.settings.putRate)
	// Otherwise the first state would include the flushes and compactions that follow the fill.
	if _, err := puts.For(ctx, 4*r.warmUp); err != nil {
		return err
	}
	wait := func() error {
		load.Sleep(ctx, r.length)
		return nil
	}
	for _, state := range []struct {
		name string
		last func() error
	}{
		{"healthy", wait},
		{"slow", func() error {
			first.Disk.SetDelay(slowFsync)
			return wait()
		}},
		{"dead", func() error { return cmp.Or(first.Stop(syscall.SIGKILL), wait()) }},
		{"copying", join},
	} {
		_, warmUpErr := puts.For(ctx, r.warmUp)
		start := time.Now()
		result, err := puts.During(ctx, state.last)
		if err := cmp.Or(warmUpErr, err); err != nil {
			return fmt.Errorf("beside a %s replica: %w", state.name, err)
		}
		r.results.AddAll(report.Section{Title: "puts beside a replica"}, state.name,
			report.Figures{report.P50: result.P50us, report.P99: result.P99us, "seconds": time.Since(start).Seconds()})
	}
	return r.checkLeader(ctx)
}

// switchovers makes three replicas the voters, and then switches back.
func (r *replicasRun) switchovers(ctx context.Context) error {
	if err := r.growTo(ctx, serverMembers); err != nil {
		return err
	}
	if err := r.switchTo(ctx, "there", r.Added); err != nil {
		return err
	}
	return r.switchTo(ctx, "back", r.Members)
}

// switchTo fails if a client of any member misses an event, or gets an error.
func (r *replicasRun) switchTo(ctx context.Context, direction string, voters cluster.Members) error {
	all := slices.Concat(r.Members, r.Added)
	c, err := all.Dial(len(all), "")
	if err != nil {
		return err
	}
	defer c.Close()
	streams, err := c.Watch(ctx, len(all))
	if err != nil {
		return err
	}
	var names []string
	for _, m := range voters {
		names = append(names, m.Name)
	}
	var pauses load.Pauses
	writers := load.Load{Op: c.PutAny(uint64(r.keys), r.size), Clients: r.concurrent, Observe: pauses.Observe}
	puts, err := writers.During(ctx, func() error {
		load.Sleep(ctx, r.warmUp)
		defer load.Sleep(ctx, r.warmUp)
		_, err := runIn(ctx, ".", r.server.Program, "members", "voters", strings.Join(names, ","),
			"--endpoints", all[0].Address())
		return err
	})
	if err != nil {
		return err
	}
	r.results.AddAll(report.Section{Title: "switchover"}, direction, report.Figures{
		report.Ops: puts.OpsPerSec, report.P50: puts.P50us,
		"longest pause, ms": load.Millis(pauses.Longest), "slowest put, ms": load.Millis(pauses.Slowest),
	})
	return cluster.DrainPuts(streams...)(puts.Done)
}
