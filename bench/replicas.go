package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// replicasBench measures what replicas cost the voters.
type replicasBench struct {
	serverBench
	counts, watchers []int
	putRate, getRate int
	megabytes        int           // of the store that a replica copies
	replicaDir       string        // for the replicas of faults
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
	{name: "faults", measure: (*replicasRun).faults},
	{name: "switchover", measure: (*replicasRun).switchovers, hasSlowLinks: true},
}

func runReplicas(ctx context.Context, r *runner, args []string) error {
	b := &replicasBench{serverBench: serverBench{
		runner: r, connections: serverMembers, clients: []int{64}, keys: 1000, size: valueBytes,
	}}
	fs := flag.NewFlagSet("replicas", flag.ContinueOnError)
	program := fs.String("balsa", "", "the `path` of balsa (default: build the working tree)")
	names := fs.String("parts", "cpu,faults,switchover", "a `list` of cpu, faults and switchover")
	counts := fs.String("replicas", "3,10", "a `list` of numbers of replicas, which cpu measures after none")
	watchers := fs.String("watchers", "30,300", "a `list` of numbers of watchers, each of which gets every put")
	fs.IntVar(&b.putRate, "put-rate", 50, "puts per second; faults sends ten times as many")
	fs.IntVar(&b.getRate, "get-rate", 500, "linearizable gets per second")
	fs.IntVar(&b.megabytes, "megabytes", 200, "the size of the store that a replica copies in faults")
	fs.StringVar(&b.replicaDir, "replica-dir", "", "a `directory` on another disk, for the replicas in faults")
	fs.DurationVar(&b.rtt, "rtt", 40*time.Millisecond, "the round-trip time between any two members in switchover")
	const about = "Measure what replicas cost the voters. This needs Linux 5.19 or later."
	if err := r.parse(fs, about, map[string]string{"seconds": "5", "warm-up": "2"}, args); err != nil {
		return err
	}
	parts, err := choose("part", *names, replicasParts)
	var countsErr, watchersErr error
	b.counts, countsErr = numbers("-replicas", *counts)
	b.watchers, watchersErr = numbers("-watchers", *watchers)
	err = cmp.Or(err, countsErr, watchersErr, within("-put-rate", b.putRate, 1, 5000),
		within("-get-rate", b.getRate, 1, 1e6), within("-megabytes", b.megabytes, 1, 1e6),
		within("-rtt", b.rtt, time.Millisecond, 250*time.Millisecond))
	if err != nil {
		return err
	}
	slices.Sort(b.counts)
	return r.run(func() error {
		engines, err := b.engines(ctx, []string{"balsa=" + *program}, "")
		if err != nil {
			return err
		}
		return inRounds(r, parts, func(p replicasPart, round int) error { return b.round(ctx, engines[0], p, round) })
	})
}

func (b *replicasBench) round(ctx context.Context, e engine, part replicasPart, round int) error {
	if part.hasSlowLinks {
		defer e.closeLinks()
		if err := e.listenLinks(2*serverMembers, b.rtt); err != nil {
			return err
		}
	}
	load := serverLoad{name: part.name, run: func(r *loadRun, ctx context.Context) error {
		run := &replicasRun{loadRun: r, settings: b}
		return errors.Join(part.measure(run, ctx), run.replicas.stop(syscall.SIGKILL))
	}}
	return b.inDirectory(func(dir string) error { return b.measureCluster(ctx, e, dir, round, []serverLoad{load}) })
}

// replicasRun is three voters and their replicas.
type replicasRun struct {
	*loadRun
	settings *replicasBench
	replicas serverCluster
}

// addReplica returns once the new replica serves. configure may be nil.
func (r *replicasRun) addReplica(ctx context.Context, configure func(*serverProcess)) error {
	ports, err := freePorts(2)
	if err != nil {
		return err
	}
	leader, n := r.members[0], len(r.replicas.members)
	p := &serverProcess{engine: leader.engine, name: fmt.Sprint("r", n+1), port: ports[0], peerPort: ports[1]}
	p.dir = filepath.Join(filepath.Dir(leader.dir), p.name)
	p.cluster = []string{"--replica", "--join", leader.url(leader.port)}
	if links := p.engine.links; links != nil {
		p.link = links[serverMembers+n]
		go p.link.serve(p.peerPort)
	}
	if configure != nil {
		configure(p)
	}
	if err := p.start(ctx); err != nil {
		return err
	}
	r.replicas.members = append(r.replicas.members, p)
	added := serverCluster{members: []*serverProcess{p}}
	if added.client, err = dialServers(added.members, 1, ""); err != nil {
		return err
	}
	defer added.client.close()
	return added.await(ctx)
}

// growTo adds replicas until there are n.
func (r *replicasRun) growTo(ctx context.Context, n int) (err error) {
	for err == nil && len(r.replicas.members) < n {
		err = r.addReplica(ctx, nil)
	}
	return err
}

// putsAtLeader is an open loop.
func (r *replicasRun) putsAtLeader(rate int) storeLoad {
	leader := &storeClient{conns: r.client.conns[:1], spread: 1}
	return storeLoad{do: leader.putAny(uint64(r.keys), r.size), clients: r.concurrent, rate: float64(rate)}
}

// during runs a load until do returns. It fails if any call does.
func (l storeLoad) during(ctx context.Context, do func() error) (Result, error) {
	running, stop := context.WithCancel(ctx)
	done := make(chan Result)
	go func() { done <- l.until(running) }()
	err := do()
	stop()
	result := <-done
	return result, cmp.Or(err, result.err(), context.Cause(ctx))
}
