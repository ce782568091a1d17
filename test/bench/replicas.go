package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"slices"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// replicasBench measures what replicas cost the voters.
type replicasBench struct {
	serverBench
	counts, watchers []int
	putRate, getRate int
	rtt              time.Duration // during a switchover
}

// replicasPart is one of -parts. It gets a new cluster of three voters in each round.
type replicasPart struct {
	name         string
	hasSlowLinks bool
	measure      func(*replicasRun, context.Context) error
}

func (p replicasPart) String() string { return p.name }

var replicasParts = []replicasPart{
	{name: "cpu", measure: (*replicasRun).cpuByCount},
	{name: "switchover", measure: (*replicasRun).switchovers, hasSlowLinks: true},
}

func runReplicas(ctx context.Context, r *runner, args []string) error {
	b := &replicasBench{serverBench: serverBench{
		runner: r, connections: serverMembers, clients: []int{64}, keys: 1000, size: valueBytes,
	}}
	fs := flag.NewFlagSet("replicas", flag.ContinueOnError)
	program := fs.String("balsa", "", "the `path` of balsa (default: build the working tree)")
	names := fs.String("parts", "cpu,switchover", "a `list` of cpu and switchover")
	counts := fs.String("replicas", "3,10", "a `list` of numbers of replicas, which cpu measures after none")
	watchers := fs.String("watchers", "30,300", "a `list` of numbers of watchers, each of which gets every put")
	fs.IntVar(&b.putRate, "put-rate", 50, "puts per second")
	fs.IntVar(&b.getRate, "get-rate", 500, "linearizable gets per second")
	fs.DurationVar(&b.rtt, "rtt", 40*time.Millisecond, "the round-trip time between any two members in switchover")
	const about = "Measure what replicas cost the voters. This needs Linux."
	if err := r.parse(fs, about, map[string]string{"seconds": "5", "warm-up": "2"}, args); err != nil {
		return err
	}
	parts, err := choose("part", *names, replicasParts)
	var countsErr, watchersErr error
	b.counts, countsErr = numbers("-replicas", *counts)
	b.watchers, watchersErr = numbers("-watchers", *watchers)
	err = cmp.Or(err, countsErr, watchersErr, within("-put-rate", b.putRate, 1, 5000),
		within("-get-rate", b.getRate, 1, 1e6), within("-rtt", b.rtt, time.Millisecond, 250*time.Millisecond))
	if err != nil {
		return err
	}
	slices.Sort(b.counts)
	return r.run(func() error {
		server, err := r.balsaServer(ctx, *program)
		if err != nil {
			return err
		}
		return inRounds(r, parts, func(p replicasPart, round int) error { return b.round(ctx, server, p, round) })
	})
}

func (b *replicasBench) round(ctx context.Context, server cluster.Server, part replicasPart, round int) error {
	spec := cluster.Spec{Server: server}
	if part.hasSlowLinks {
		spec.Link.RTT = b.rtt
	}
	return b.onCluster(ctx, spec, round, func(r *loadRun) error {
		ctx, cancel := context.WithCancel(ctx) // ends the part's watches
		defer cancel()
		err := part.measure(&replicasRun{loadRun: r, settings: b}, ctx)
		return errors.Join(err, r.Added.Stop(syscall.SIGKILL))
	})
}

// replicasRun is three voters. The added members are their replicas.
type replicasRun struct {
	*loadRun
	settings *replicasBench
}

// growTo adds replicas until n of them serve.
func (r *replicasRun) growTo(ctx context.Context, n int) error {
	for len(r.Added) < n {
		m, err := r.AddReplica(ctx)
		if err != nil {
			return err
		}
		if err := m.AwaitServing(ctx); err != nil {
			return err
		}
	}
	return nil
}

// putsAtLeader is an open loop.
func (r *replicasRun) putsAtLeader(rate int) load.Load {
	return load.Load{Op: r.Client.At(0).PutAny(uint64(r.keys), r.size), Clients: r.concurrent, Rate: float64(rate)}
}
