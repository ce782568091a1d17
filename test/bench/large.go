package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
)

// largeBench sends the requests of a large Kubernetes cluster to a store that exceeds its member's memory.
type largeBench struct {
	serverBench
	megabytes, memoryMB int
	randomPercent       int
	members, port       int
	nodes               int
	podRate, listRate   int // pods per second
	writers             int // of the closed loop
	readDelay           time.Duration
	interval, timeout   time.Duration
	filled, cgroup      string
}

// overload is the error of a system that cannot carry the load. It is a row of the report, and does not fail the run.
type overload string

func (o overload) Error() string { return string(o) }

const (
	errOutOfMemory    overload = "out of memory"
	errBehind         overload = "writes or events fell behind"
	errSlowCompaction overload = "compaction timed out"
	errSlowStart      overload = "start timed out"
)

func runLargeCluster(ctx context.Context, r *runner, args []string) error {
	b := &largeBench{serverBench: serverBench{runner: r}}
	fs := flag.NewFlagSet("large", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa",
		"a `list` of etcd, balsa, etcd=PATH, and NAME=PATH for a balsa binary; ratios are to the first")
	if err := b.parse(fs, args); err != nil {
		return err
	}
	if len(list(*systems)) == 0 {
		return errors.New("-systems must not be empty")
	}
	return r.run(func() (failed error) {
		servers, err := b.servers(ctx, list(*systems), "")
		if err != nil {
			return err
		}
		b.filled, err = filepath.Abs(cmp.Or(b.filled, b.work))
		if err != nil {
			return err
		}
		err = inRounds(r, servers, func(server cluster.Server, round int) error {
			run := &largeRun{largeBench: b, server: server, round: round}
			err := run.measure(ctx)
			if err != nil && ctx.Err() == nil { // the other systems still run
				run.logf("FAILED: %v", err)
				failed = errors.Join(failed, fmt.Errorf("%v, round %d: %w", server, round, err))
			}
			return ctx.Err()
		})
		return errors.Join(failed, err)
	})
}

func (b *largeBench) parse(fs *flag.FlagSet, args []string) error {
	fs.IntVar(&b.megabytes, "megabytes", 2000, "the size of all pods, without their history")
	fs.IntVar(&b.memoryMB, "memory", -1,
		"the `megabytes` that a member may use, including the page cache; -1: a quarter of -megabytes; 0: no limit")
	fs.IntVar(&b.randomPercent, "random", 0, "the `percentage` of each value that is replaced by incompressible bytes")
	fs.IntVar(&b.members, "members", 1, "how many members there are")
	fs.IntVar(&b.port, "port", 0, "the first member's client port; the others follow in steps of 100 (default: any)")
	fs.IntVar(&b.nodes, "nodes", 10_000, "how many nodes update their Lease object every 10 s")
	fs.IntVar(&b.podRate, "pod-rate", 100, "how many pods are updated per second")
	fs.IntVar(&b.listRate, "list-rate", 250, "how many pods are listed per second at most, in pages of 500")
	fs.IntVar(&b.writers, "clients", 64, "how many clients write in the closed loop; 0 skips it")
	fs.DurationVar(&b.readDelay, "read-delay", time.Millisecond,
		"the time of a disk read; with 0 and -memory 0, the store is a plain directory, and root is not needed")
	fs.DurationVar(&b.interval, "interval", 5*time.Minute, "the time between compactions, whose history each removes")
	fs.DurationVar(&b.timeout, "timeout", 2*time.Minute,
		"how long to wait for a compaction, for late writes and events, and for the start after kill -9")
	fs.StringVar(&b.filled, "filled", "", "the `directory` that keeps filled stores for later runs")
	fs.StringVar(&b.cgroup, "cgroup", "", "the parent `directory` of the members' cgroups (default: bench's own)")
	fs.StringVar(&b.profile, "profile", "", "a `directory` for CPU profiles of the first member")
	const about = "Send the requests of a large Kubernetes cluster to members with little memory and a slow disk."
	if err := b.runner.parse(fs, about, map[string]string{"seconds": "30", "warm-up": "5"}, args); err != nil {
		return err
	}
	if b.memoryMB == -1 {
		b.memoryMB = max(1, b.megabytes/4)
	}
	return cmp.Or(within("-megabytes", b.megabytes, 1, 1e6), within("-memory", b.memoryMB, -1, 1e6),
		within("-random", b.randomPercent, 0, 100), within("-members", b.members, 1, serverMembers),
		within("-port", b.port, 0, 65_000), within("-nodes", b.nodes, 10, 1e6), within("-pod-rate", b.podRate, 1, 1e5),
		within("-list-rate", b.listRate, 0, 1e6), within("-clients", b.writers, 0, 10_000),
		within("-read-delay", b.readDelay, 0, time.Second), within("-interval", b.interval, time.Second, time.Hour),
		within("-timeout", b.timeout, time.Millisecond, 24*time.Hour))
}
