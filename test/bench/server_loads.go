package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const (
	serverMembers = 3
	valueBytes    = 256
	mib           = 1 << 20

	valDiskPerOp    = "written to disk per operation, KB"
	valDiskPerWrite = "per write, including a clean stop, KB"
)

// The sections of the totals of the shared loads.
var (
	sharedMemory  = report.Section{Title: "resident memory of all members"}
	sharedWritten = report.Section{Title: "written to disk by all members"}
)

// serverLoad is one of -loads. It has either an operation or a scenario.
type serverLoad struct {
	name, about string

	// Loads with an operation share a cluster that has all keys, and run with each number of -clients.
	op       func(c *cluster.Client, keys uint64, size int) load.Op
	watchers int // of all keys
	isRead   bool

	// A scenario gets an empty cluster, because it measures memory or leaves work behind.
	scenario func(*loadRun, context.Context) error
}

var serverLoads = []serverLoad{
	{name: "put", about: "put to random keys", op: (*cluster.Client).PutAny},
	{name: "get", about: "linearizable get of random keys", op: getAny, isRead: true},
	{name: "txn", about: "compare a random key's version, then put it", op: (*cluster.Client).TxnAny},
	{name: "watch", about: "put, with 50 watchers of all keys", op: (*cluster.Client).PutAny, watchers: 50},
	{name: "kubernetes", scenario: (*loadRun).kubernetes,
		about: "compare-and-swap of 2 to 20 KiB, leases, lists, watches, compaction"},
	{name: "day", scenario: (*loadRun).day,
		about: "the phases of a Kubernetes day on an aged store: idle, lists, watches that resume, snapshot and more"},
	{name: "watch-keys", about: "put, with 10,000 watchers of one key each", scenario: (*loadRun).watchKeys},
	{name: "watch-idle", about: "memory of 100,000 idle watchers", scenario: (*loadRun).watchIdle},
	{name: "watch-history", about: "10 watchers catch up on 500,000 events", scenario: (*loadRun).watchHistory},
	{name: "watch-latency", about: "delay from a put's response to its event", scenario: (*loadRun).watchLatency},
	{name: "leases", about: "keepalives for 100,000 leases of 60 s", scenario: (*loadRun).leases},
}

func getAny(c *cluster.Client, keys uint64, _ int) load.Op { return c.GetAny(keys) }

func (l serverLoad) String() string { return l.name }
func (l serverLoad) isShared() bool { return l.op != nil }

// loadRun is one round of one system: a cluster and its current load.
type loadRun struct {
	*serverBench
	*cluster.Cluster
	server cluster.Server
	round  int

	loadName   string
	concurrent int // clients
	section    report.Section
	writes     int64 // that throughput has sent
}

// onCluster completes a spec from the flags, and calls use while such a cluster runs.
func (b *serverBench) onCluster(ctx context.Context, spec cluster.Spec, round int, use func(*loadRun) error) error {
	spec.Members = serverMembers
	spec.Connections, spec.Users = b.connections, b.users
	return b.withCluster(ctx, spec, func(c *cluster.Cluster) error {
		return use(&loadRun{serverBench: b, Cluster: c, server: spec.Server, round: round, concurrent: b.mostClients()})
	})
}

// measureLoads starts a cluster, and runs one scenario on it, or some shared loads.
func (b *serverBench) measureLoads(ctx context.Context, server cluster.Server, round int, loads []serverLoad) error {
	return b.onCluster(ctx, cluster.Spec{Server: server}, round, func(r *loadRun) error {
		if loads[0].isShared() {
			return r.runShared(ctx, loads)
		}
		return r.run(ctx, loads[0], b.mostClients())
	})
}

func (r *loadRun) runShared(ctx context.Context, loads []serverLoad) error {
	idle := r.Members.MiB(cluster.Resident)
	if err := r.fill(ctx); err != nil {
		return err
	}
	written := r.settle(ctx)
	for _, l := range loads {
		for _, clients := range r.clients {
			if err := r.run(ctx, l, clients); err != nil {
				return err
			}
		}
	}
	r.section = sharedMemory
	r.record("nearly idle, MiB", idle)
	r.record("after the loads above, MiB", r.Members.MiB(cluster.Resident))
	if r.writes == 0 {
		return nil
	}
	// A store may keep writes in memory for longer than a load lasts.
	if err := r.Stop(syscall.SIGTERM); err != nil {
		return err
	}
	r.section = sharedWritten
	r.record(valDiskPerWrite, (r.Written()-written)/1e3/float64(r.writes))
	return nil
}

func (r *loadRun) fill(ctx context.Context) error {
	return r.Client.Fill(ctx, cluster.Fill{Puts: uint64(r.keys), Size: r.size})
}

// settle returns the bytes written to disk, once the members have stopped writing. The interval exceeds the 100 ms for
// which etcd defers the commit of its backend.
func (r *loadRun) settle(ctx context.Context) float64 {
	return r.Settle(ctx, min(150*time.Millisecond, r.length/2), 5*r.length)
}

func (r *loadRun) run(ctx context.Context, l serverLoad, clients int) (err error) {
	r.loadName, r.concurrent = l.name, clients
	r.section = report.Section{Title: l.name}
	fmt.Fprintf(r.progress, "  %s, -clients %d\n", l.name, clients)
	ctx, cancel := context.WithCancel(ctx) // ends the load's streams and connections
	defer cancel()
	if l.isShared() {
		err = r.runOperation(ctx, l)
	} else {
		err = l.scenario(r, ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.section, err)
	}
	return nil
}

func (r *loadRun) runOperation(ctx context.Context, l serverLoad) error {
	streams, err := r.watchers(ctx, l.watchers, serverMembers, cluster.AllKeys())
	if err != nil {
		return err
	}
	cluster.ReadAll(streams)
	op := l.op(r.Client, uint64(r.keys), r.size)
	return r.throughput(ctx, closedLoop{op: op, drain: cluster.DrainPuts(streams...), isRead: l.isRead})
}

func (r *loadRun) record(metric string, value float64) {
	r.results.Add(r.section, metric, r.server.Name, value)
}

// fromAllClients returns a closed loop.
func (r *loadRun) fromAllClients(op load.Op) load.Load {
	return load.Load{Op: op, Clients: r.concurrent}
}

func (r *loadRun) putAny() load.Op { return r.Client.PutAny(uint64(r.keys), r.size) }

// closedLoop is an operation whose throughput is measured.
type closedLoop struct {
	op load.Op
	// drain waits for the work that the successful operations have left to watchers. Its CPU time counts, or a server
	// would look cheaper the more its watchers lag.
	drain  func(done int64) error
	isRead bool
}

func (r *loadRun) runDrained(ctx context.Context, l closedLoop, length time.Duration) (load.Result, error) {
	result, err := r.fromAllClients(l.op).For(ctx, length)
	if err != nil {
		return result, err
	}
	return result, l.drain(result.Done)
}

// throughput warms up, and measures a closed loop. The bytes include the warm-up, so that no pause follows that.
func (r *loadRun) throughput(ctx context.Context, l closedLoop) error {
	r.section = report.At(r.loadName, r.concurrent, "clients")
	written := r.Written()
	warm, err := r.runDrained(ctx, l, r.warmUp)
	if err != nil {
		return err
	}
	profiled := r.startProfiles(ctx)
	cpu := r.Members.CPU()
	result, err := r.runDrained(ctx, l, r.length)
	result.CPUusPerOp = result.PerOp(load.Micros(r.Members.CPU() - cpu))
	if err := cmp.Or(err, profiled()); err != nil {
		return err
	}
	r.results.AddAll(r.section, r.server.Name, report.FiguresOf(result))
	if l.isRead {
		return nil
	}
	writes := warm.Done + result.Done
	r.writes += writes
	r.record(valDiskPerOp, (r.settle(ctx)-written)/1e3/float64(max(writes, 1)))
	return nil
}

// startProfiles starts a CPU profile of each member if -profile is set. wait returns when they are written.
func (r *loadRun) startProfiles(ctx context.Context) (wait func() error) {
	if r.profile == "" {
		return func() error { return nil }
	}
	done := make(chan error, 1)
	name := fmt.Sprintf("%s-%s-%d-round%d", r.server, r.loadName, r.concurrent, r.round)
	go func() {
		done <- load.ForEach(serverMembers, serverMembers, func(i int) error {
			role := [serverMembers]string{"leader", "follower1", "follower2"}[i]
			return r.Members[i].SaveProfile(ctx, r.Root, r.length, filepath.Join(r.profile, name+"-"+role+".prof"))
		})
	}()
	return func() error { return <-done }
}

// scaled returns n, or proportionally less if -keys is below its default.
func (r *loadRun) scaled(n int) int { return max(1, n*min(r.keys, 10_000)/10_000) }
