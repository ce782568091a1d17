package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// serverLoad is one of -loads.
type serverLoad struct {
	name, about string
	run         func(*loadRun, context.Context) error
	// shared loads run on one cluster that has all keys, with each number of -clients. Any other load gets an empty
	// cluster, because it measures memory or leaves work behind.
	shared bool
	floor  bool // the floor can serve it
}

var serverLoads = []serverLoad{
	{"put", "put to random keys", (*loadRun).put, true, true},
	{"get", "linearizable get of random keys", (*loadRun).get, true, true},
	{"txn", "compare a random key's version, then put it", (*loadRun).txn, true, true},
	{"watch", "put, with 50 watchers of all keys", (*loadRun).watchAll, true, false},
	{"kubernetes", "compare-and-swap of 2 to 20 KiB, leases, lists, watches, compaction",
		(*loadRun).kubernetes, false, false},
	{"day", "the phases of a Kubernetes day on an aged store: idle, lists, watches that resume, snapshot and more",
		(*loadRun).day, false, false},
	{"watch-keys", "put, with 10,000 watchers of one key each", (*loadRun).watchKeys, false, false},
	{"watch-idle", "memory of 100,000 idle watchers", (*loadRun).watchIdle, false, false},
	{"watch-history", "10 watchers catch up on 500,000 events", (*loadRun).watchHistory, false, false},
	{"watch-latency", "delay from a put's response to its event", (*loadRun).watchLatency, false, false},
	{"watch-stalled", "put, with 20 watchers that do not read", (*loadRun).watchStalled, false, false},
	{"leases", "keepalives for 100,000 leases of 60 s", (*loadRun).leases, false, false},
}

func (l serverLoad) String() string { return l.name }

const serverMembers = 3

// loadRun is a cluster and its current load.
type loadRun struct {
	*serverBench
	*serverCluster // its first member is the leader, and its client sends the load
	system         string
	round          int
	root, user     bearerToken // empty without -users

	load       string
	concurrent int // clients
	section    section
}

// measureCluster starts a cluster, and runs loads on it.
func (b *serverBench) measureCluster(ctx context.Context, e engine, dir string, round int, loads []serverLoad) (
	err error) {
	floor := slices.Contains(e.args, floorCommand)
	loads = slices.DeleteFunc(slices.Clone(loads), func(l serverLoad) bool { return floor && !l.floor })
	if len(loads) == 0 {
		return nil
	}
	ports, err := freePorts(2 * serverMembers)
	if err != nil {
		return err
	}
	c, err := startServers(ctx, e, dir, ports)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stop(syscall.SIGKILL)) }() // it reports a member that has crashed
	r := &loadRun{serverBench: b, serverCluster: c, system: e.name, round: round}
	if err := r.prepare(ctx, floor); err != nil {
		return err
	}
	if !loads[0].shared {
		return r.run(ctx, loads[0], slices.Max(b.clients))
	}
	return r.runShared(ctx, loads)
}

// prepare puts the leader first, enables authentication, and connects the clients.
func (r *loadRun) prepare(ctx context.Context, floor bool) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for i := 0; i < serverMembers && !floor; i++ {
		status, err := pb.NewMaintenanceClient(r.client.conns[i]).Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return fmt.Errorf("find the leader: %w", err)
		}
		if status.Leader == status.Header.MemberId {
			r.members[0], r.members[i] = r.members[i], r.members[0]
			break
		}
	}
	if r.users && !floor {
		if r.root, r.user, err = enableAuth(ctx, r.client.conns[0]); err != nil {
			return fmt.Errorf("enable authentication: %w", err)
		}
	}
	client, err := dialServers(r.members, r.connections, r.user)
	if err != nil {
		return err
	}
	r.client.close()
	r.client = client
	return r.await(ctx) // a member rejects a token until it has applied the login
}

func (r *loadRun) runShared(ctx context.Context, loads []serverLoad) error {
	idle := r.residentMiB()
	if err := r.client.putAll(ctx, uint64(r.keys), r.size, txnOps, fillClients, inOrder); err != nil {
		return fmt.Errorf("write the keys: %w", err)
	}
	for _, l := range loads {
		for _, clients := range r.clients {
			if err := r.run(ctx, l, clients); err != nil {
				return err
			}
		}
	}
	r.section = section{Title: "resident memory of all members"}
	r.record("nearly idle, MiB", idle)
	r.record("after the loads above, MiB", r.residentMiB())
	return nil
}

func (r *loadRun) run(ctx context.Context, l serverLoad, clients int) error {
	r.load, r.concurrent, r.section = l.name, clients, section{Title: l.name}
	fmt.Fprintf(r.progress, "  %s, -clients %d\n", l.name, clients)
	ctx, cancel := context.WithCancel(ctx) // ends the load's streams and connections
	defer cancel()
	if err := l.run(r, ctx); err != nil {
		return fmt.Errorf("%s: %w", r.section, err)
	}
	return nil
}

func (r *loadRun) record(metric string, value float64) {
	r.results.add(r.section, metric, r.system, value)
}

// dial opens a dedicated connection to a member, which is closed when ctx ends.
func (r *loadRun) dial(ctx context.Context, member int, token bearerToken) (*grpc.ClientConn, error) {
	conn, err := r.members[member%serverMembers].dial(token)
	if err == nil {
		context.AfterFunc(ctx, func() { conn.Close() })
	}
	return conn, err
}

// drive calls do from all clients in a closed loop. It fails if any call does.
func (r *loadRun) drive(ctx context.Context, do func(context.Context) error, length time.Duration) (Result, error) {
	return storeLoad{do: do, clients: r.concurrent}.lasting(ctx, length)
}

// lasting runs a load for some time. It fails if any call does.
func (l storeLoad) lasting(ctx context.Context, length time.Duration) (Result, error) {
	timed, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	result := l.until(timed)
	return result, cmp.Or(result.err(), context.Cause(ctx))
}

// throughput warms up, and measures do. drain, unless it is nil, waits for the work that the successful operations have
// left to watchers. Its CPU time counts, or a server would look cheaper the more its watchers lag.
func (r *loadRun) throughput(ctx context.Context, do func(context.Context) error, drain func(done int64) error) error {
	r.section = section{r.load, float64(r.concurrent), "clients"}
	phase := func(length time.Duration) (Result, error) {
		result, err := r.drive(ctx, do, length)
		if err == nil && drain != nil {
			err = drain(int64(result.done))
		}
		return result, err
	}
	if _, err := phase(r.warmUp); err != nil {
		return err
	}
	profiled := r.startProfiles(ctx)
	cpu := r.cpu()
	result, err := phase(r.length)
	cpu = r.cpu() - cpu
	if err = cmp.Or(err, profiled()); err != nil {
		return err
	}
	result.CPUusPerOp = us(cpu) / float64(max(result.done, 1))
	r.results.addAll(r.section, r.system, result.figures())
	return nil
}

func (r *loadRun) putAny() func(context.Context) error {
	return r.client.putAny(uint64(r.keys), r.size)
}

func (r *loadRun) put(ctx context.Context) error { return r.throughput(ctx, r.putAny(), nil) }

func (r *loadRun) get(ctx context.Context) error {
	return r.throughput(ctx, r.client.getAny(uint64(r.keys)), nil)
}

func (r *loadRun) txn(ctx context.Context) error {
	return r.throughput(ctx, func(ctx context.Context) error {
		key := appendStoreKey(nil, rand.Uint64N(uint64(r.keys)))
		response, err := r.client.kv().Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: key, Target: pb.Compare_VERSION, Result: pb.Compare_GREATER,
				TargetUnion: &pb.Compare_Version{}}},
			Success: putOp(&pb.PutRequest{Key: key, Value: randomValue(r.size)}),
		})
		if err == nil && !response.Succeeded {
			return fmt.Errorf("key %s is missing", key)
		}
		return err
	}, nil)
}

func putOp(put *pb.PutRequest) []*pb.RequestOp {
	return []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}
}

// scaled returns n, or proportionally less if -keys is below its default.
func (r *loadRun) scaled(n int) int { return max(1, n*min(r.keys, 10_000)/10_000) }
