package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// cpuByCount sends the same loads to more and more replicas. Without any, the voters serve the readers.
func (r *replicasRun) cpuByCount(ctx context.Context) error {
	if err := r.client.putAll(ctx, uint64(r.keys), r.size, txnOps, fillClients, inOrder); err != nil {
		return fmt.Errorf("write the keys: %w", err)
	}
	for _, n := range append([]int{0}, r.settings.counts...) {
		if err := r.growTo(ctx, n); err != nil {
			return err
		}
		serving := r.replicas.members
		if n == 0 {
			serving = r.members
		}
		sleep(ctx, r.warmUp)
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
func (r *replicasRun) measureReaders(ctx context.Context, at []*serverProcess, watchers, getRate int) error {
	readers, err := dialServers(at, len(at), "")
	if err != nil {
		return err
	}
	defer readers.close()
	streams, err := watchAll(ctx, readers, watchers)
	if err != nil {
		return err
	}
	gets := storeLoad{do: readers.getAny(uint64(r.keys)), clients: min(getRate, r.concurrent), rate: float64(getRate)}
	before, start := r.cpuByRole(), time.Now()
	puts, err := r.putsAtLeader(r.settings.putRate).during(ctx, func() error {
		_, err := gets.lasting(ctx, r.length)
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
	r.results.addAll(section{Title: title}, fmt.Sprint(len(r.replicas.members), " replicas"), used)
	return drainPuts(streams...)(int64(puts.done))
}

// watchAll spreads n streams that watch all keys over a client's members.
func watchAll(ctx context.Context, c *storeClient, n int) (streams []*watchStream, err error) {
	for i := range c.conns {
		if err := c.ready(ctx, i); err != nil { // or a watcher could get earlier puts
			return nil, err
		}
	}
	for range n {
		w, err := openWatch(ctx, c.conns[c.next()], allKeys())
		if err != nil {
			return nil, err
		}
		go w.read()
		streams = append(streams, w)
	}
	return streams, nil
}

// cpuByRole returns the mean CPU seconds of a member in each role.
func (r *replicasRun) cpuByRole() figures {
	all := figures{}
	for role, members := range map[string][]*serverProcess{
		"leader": r.members[:1], "each follower": r.members[1:], "each replica": r.replicas.members,
	} {
		if c := (serverCluster{members: members}); len(members) > 0 {
			all[role] = c.cpu().Seconds() / float64(len(members))
		}
	}
	return all
}

// faults measures the latency of puts beside one replica in each state.
func (r *replicasRun) faults(ctx context.Context) error {
	const size, slowFsync = 10_000, 500 * time.Millisecond
	err := r.client.putAll(ctx, uint64(r.settings.megabytes)*1e6/size, size, 64, fillClients, inOrder)
	if err != nil {
		return fmt.Errorf("write the keys: %w", err)
	}
	dir, err := os.MkdirTemp(cmp.Or(r.settings.replicaDir, r.work), "replicas-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer r.replicas.stop(syscall.SIGKILL)
	join := func() error { // in a deployment, a replica has its own CPUs and disk
		return r.addReplica(ctx, func(p *serverProcess) {
			p.dir, p.isNice, p.engine.slowDisks = filepath.Join(dir, p.name), true, true
		})
	}
	if err := join(); err != nil {
		return err
	}
	first, puts := r.replicas.members[0], r.putsAtLeader(10*r.settings.putRate)
	// Otherwise the first state would include the flushes and compactions that follow the fill.
	if _, err := puts.lasting(ctx, 4*r.warmUp); err != nil {
		return err
	}
	wait := func() error {
		sleep(ctx, r.length)
		return nil
	}
	for _, state := range []struct {
		name string
		last func() error
	}{
		{"healthy", wait},
		{"slow", func() error {
			first.disk.delay.Store(int64(slowFsync))
			return wait()
		}},
		{"dead", func() error { return cmp.Or(first.stop(syscall.SIGKILL), wait()) }},
		{"copying", join},
	} {
		_, warmUpErr := puts.lasting(ctx, r.warmUp)
		start := time.Now()
		result, err := puts.during(ctx, state.last)
		if err := cmp.Or(warmUpErr, err); err != nil {
			return fmt.Errorf("beside a %s replica: %w", state.name, err)
		}
		r.results.addAll(section{Title: "puts beside a replica"}, state.name,
			figures{valP50: result.P50us, valP99: result.P99us, "seconds": time.Since(start).Seconds()})
	}
	return r.checkLeader(ctx)
}

// switchovers makes three replicas the voters, and then switches back.
func (r *replicasRun) switchovers(ctx context.Context) error {
	if err := r.growTo(ctx, serverMembers); err != nil {
		return err
	}
	if err := r.switchTo(ctx, "there", r.replicas.members); err != nil {
		return err
	}
	return r.switchTo(ctx, "back", r.members)
}

// switchTo fails if a client of any member misses an event, or gets an error.
func (r *replicasRun) switchTo(ctx context.Context, direction string, voters []*serverProcess) error {
	all := slices.Concat(r.members, r.replicas.members)
	c, err := dialServers(all, len(all), "")
	if err != nil {
		return err
	}
	defer c.close()
	streams, err := watchAll(ctx, c, len(all))
	if err != nil {
		return err
	}
	var names []string
	for _, p := range voters {
		names = append(names, p.name)
	}
	var pause pauseMeter
	puts, err := storeLoad{do: pause.around(c.putAny(uint64(r.keys), r.size)), clients: r.concurrent}.during(ctx,
		func() error {
			sleep(ctx, r.warmUp)
			defer sleep(ctx, r.warmUp)
			_, err := runIn(ctx, ".", all[0].engine.program, "members", "voters", strings.Join(names, ","),
				"--endpoints", all[0].address())
			return err
		})
	if err != nil {
		return err
	}
	r.results.addAll(section{Title: "switchover"}, direction, figures{
		valOps: puts.OpsPerSec, valP50: puts.P50us,
		"longest pause, ms": us(pause.longest) / 1000, "slowest put, ms": us(pause.slowest) / 1000,
	})
	return drainPuts(streams...)(int64(puts.done))
}

// pauseMeter finds the longest time without any response, and the slowest call.
type pauseMeter struct {
	mu               sync.Mutex
	last             time.Time
	longest, slowest time.Duration
}

func (m *pauseMeter) around(do func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		start := time.Now()
		err := do(ctx)
		m.mu.Lock()
		defer m.mu.Unlock()
		if !m.last.IsZero() {
			m.longest = max(m.longest, time.Since(m.last))
		}
		m.last, m.slowest = time.Now(), max(m.slowest, time.Since(start))
		return err
	}
}
