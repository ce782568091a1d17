package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// The metrics of the injected delays.
const (
	valRTT   = "mean per round trip, us"
	valFsync = "mean per fsync, us"
)

// errLeaderChanged is returned if figures may be attributed to the wrong role.
var errLeaderChanged = errors.New("the leader changed during the measurement: repeat it on a quiet machine, " +
	"or with shorter delays")

// slowPart is one of -parts: the delays of a cluster.
type slowPart struct {
	name, title string
	rtt         time.Duration
	fsync       [serverMembers]time.Duration // the leader's is first
}

func (s slowPart) String() string { return s.name }

func slowParts(rtt, fsync time.Duration) []slowPart {
	type delays = [serverMembers]time.Duration
	return []slowPart{
		{name: "loopback", title: "no delay"},
		{name: "links", title: fmt.Sprintf("RTT %v", rtt), rtt: rtt},
		{name: "disks", title: fmt.Sprintf("fsync +%v", fsync), fsync: delays{fsync, fsync, fsync}},
		{name: "follower-disk", title: fmt.Sprintf("one follower's fsync +%v", fsync), fsync: delays{1: fsync}},
	}
}

func runSlow(ctx context.Context, r *runner, args []string) error {
	b := &serverBench{runner: r, connections: 3 * serverMembers, clients: []int{0}, keys: 1000, size: valueBytes}
	fs := flag.NewFlagSet("slow", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa", "a `list` of etcd, balsa, and NAME=PATH for a balsa binary")
	etcd := fs.String("etcd", "", "the `path` of etcd (default: build "+etcdProgram+" from Go modules, once)")
	names := fs.String("parts", "links,disks,follower-disk", "a `list` of loopback, links, disks and follower-disk")
	rtt := fs.Duration("rtt", 40*time.Millisecond, "the round-trip time of a slow link")
	fsync := fs.Duration("fsync", 10*time.Millisecond, "the delay that a slow disk adds to each fsync")
	fs.IntVar(&b.clients[0], "clients", 256, "how many concurrent clients measure the throughput")
	const about = "Compare Balsa's server with etcd on slow links and disks. This needs Linux 5.19 or later."
	if err := r.parse(fs, about, map[string]string{"seconds": "1", "warm-up": "2"}, args); err != nil {
		return err
	}
	parts, err := choose("part", *names, slowParts(*rtt, *fsync))
	const delayMax = 250 * time.Millisecond // elections must succeed within the default timeout
	if err = cmp.Or(err, within("-clients", b.clients[0], 1, 100_000), within("-rtt", *rtt, time.Millisecond, delayMax),
		within("-fsync", *fsync, time.Millisecond, delayMax)); err != nil {
		return err
	}
	if len(parts) == 0 || len(list(*systems)) == 0 {
		return errors.New("-parts and -systems must not be empty")
	}
	if runtime.GOOS != "linux" {
		return errors.New("slow needs seccomp and /proc: run it on Linux")
	}
	return r.run(func() error {
		engines, err := b.engines(ctx, list(*systems), *etcd)
		if err != nil {
			return err
		}
		for _, part := range parts {
			err := inRounds(r, engines, func(e engine, round int) error { return part.measureRound(ctx, b, e, round) })
			if err != nil {
				return err
			}
		}
		return checkEqualDelays(r.results.Rows)
	})
}

// checkEqualDelays fails if late timers have delayed one system over 10 % more than another.
func checkEqualDelays(rows []*row) error {
	for _, r := range rows {
		if r.Metric != valRTT && r.Metric != valFsync {
			continue
		}
		var delays []float64
		for _, rounds := range r.Values {
			delays = append(delays, median(rounds))
		}
		if slices.Max(delays) > 1.1*slices.Min(delays) {
			return fmt.Errorf("%s differs by more than 10 %% between the systems: repeat the run on a quiet machine, "+
				"or with fewer -clients", r.Section)
		}
	}
	return nil
}

func (s slowPart) measureRound(ctx context.Context, b *serverBench, e engine, round int) error {
	// Every member gets a slowDisk, because the roles are unknown until the election.
	e.slowDisks = slices.Max(s.fsync[:]) > 0
	if s.rtt > 0 {
		defer e.closeLinks()
		if err := e.listenLinks(serverMembers, s.rtt); err != nil {
			return err
		}
	}
	loads := []serverLoad{{name: s.title, run: s.measure}}
	return b.inDirectory(func(dir string) error { return b.measureCluster(ctx, e, dir, round, loads) })
}

// listenLinks must be called before the members' ports are chosen, or a proxy could take one of those.
func (e *engine) listenLinks(n int, rtt time.Duration) error {
	for range n {
		link, err := listenSlowLink(rtt)
		if err != nil {
			return err
		}
		e.links = append(e.links, link)
	}
	return nil
}

func (e *engine) closeLinks() {
	for _, link := range e.links {
		link.listener.Close()
	}
}

// measure runs all loads on a cluster. It reports no figure unless all checks pass.
func (s slowPart) measure(r *loadRun, ctx context.Context) error {
	for i, p := range r.members {
		p.disk.delay.Store(int64(s.fsync[i]))
	}
	if err := r.client.putAll(ctx, uint64(r.keys), r.size, txnOps, fillClients, inOrder); err != nil {
		return fmt.Errorf("write the keys: %w", err)
	}
	// Balsa takes about an election timeout to detect a slow member. The figures are those of the steady state.
	if _, err := r.drive(ctx, r.putAny(), r.warmUp); err != nil {
		return err
	}
	var points []point
	for _, l := range s.loads(r) {
		result, err := l.measure(ctx, r)
		if err != nil {
			return fmt.Errorf("%s: %w", l.title, err)
		}
		points = append(points, point{section{s.title + ": " + l.title, float64(l.clients), "clients"}, r.system,
			figures{valOps: result.OpsPerSec, valP50: result.P50us, valP99: result.P99us}})
	}
	delays, err := s.injected(r.members)
	if err != nil {
		return err
	}
	r.results.addAll(section{Title: s.title + ": injected delay"}, r.system, delays)
	for _, p := range points {
		r.addPoint(p)
	}
	return nil
}

// injected returns the mean delays, which are longer than requested if timers fire late.
func (s slowPart) injected(members []*serverProcess) (figures, error) {
	var rtts, fsyncs []float64
	for i, p := range members {
		if s.rtt > 0 {
			rtts = append(rtts, 2*us(p.link.injected.mean()))
		}
		if s.fsync[i] > 0 {
			fsyncs = append(fsyncs, us(p.disk.injected.mean()))
		}
	}
	if slices.Contains(fsyncs, 0) {
		return nil, errors.New("a member with a slow disk called no fsync: check that it does not use O_DSYNC")
	}
	all := figures{}
	if rtts != nil {
		all[valRTT] = median(rtts)
	}
	if fsyncs != nil {
		all[valFsync] = median(fsyncs)
	}
	return all, nil
}

// slowLoad is one operation in a closed loop.
type slowLoad struct {
	title      string
	clients    int
	do         func(context.Context) error
	latencyMin time.Duration // a faster operation has bypassed the delay
}

func (s slowPart) loads(r *loadRun) []slowLoad {
	leader := &storeClient{conns: r.client.conns[:1], spread: 1}
	follower := &storeClient{conns: r.client.conns[1:2], spread: 1}
	keys, commit := uint64(r.keys), s.rtt+slices.Min(s.fsync[:])
	return []slowLoad{
		{"put at all members", r.concurrent, r.putAny(), commit},
		{"put at the leader", 1, leader.putAny(keys, r.size), commit},
		{"put at a follower", 1, follower.putAny(keys, r.size), commit},
		{"get at the leader", 1, leader.getAny(keys), s.rtt},
		{"get at a follower", 1, follower.getAny(keys), s.rtt},
		{"get at all members", r.concurrent, r.client.getAny(keys), s.rtt},
	}
}

func (l slowLoad) measure(ctx context.Context, r *loadRun) (Result, error) {
	r.concurrent = l.clients
	result, err := r.drive(ctx, l.call, r.length)
	return result, cmp.Or(r.checkLeader(ctx), checkProxied(r.members), err)
}

func (l slowLoad) call(ctx context.Context) error {
	start := time.Now()
	err := l.do(ctx)
	took := time.Since(start)
	if err == nil && took < l.latencyMin {
		return fmt.Errorf("a response took %v, less than the delay of %v: check that the system waits for a quorum",
			took, l.latencyMin)
	}
	return err
}

// checkLeader fails unless the first member is still the leader.
func (r *loadRun) checkLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	status, err := pb.NewMaintenanceClient(r.client.conns[0]).Status(ctx, &pb.StatusRequest{})
	if err == nil && status.Leader != status.Header.MemberId {
		return errLeaderChanged
	}
	return err
}

// slowDisk delays each fsync and fdatasync of a process.
type slowDisk struct {
	delay    atomic.Int64 // nanoseconds
	injected delayMeter
}

// delayMeter injects delays, and measures their actual length.
type delayMeter struct{ count, nanos atomic.Int64 }

func (m *delayMeter) wait(start time.Time, delay time.Duration) {
	time.Sleep(delay - time.Since(start))
	m.nanos.Add(int64(time.Since(start)))
	m.count.Add(1)
}

func (m *delayMeter) mean() time.Duration {
	return time.Duration(m.nanos.Load() / max(m.count.Load(), 1))
}
