package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
