package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// The metrics of the injected delays.
const (
	valRTT   = "mean per round trip, us"
	valFsync = "mean per fsync, us"
)

// errLeaderChanged is returned if figures may be attributed to the wrong role.
var errLeaderChanged = errors.New("the leader changed during the measurement: repeat it on a quiet machine, " +
	"or with shorter delays")

// slowPart is one of -parts: the delays of a cluster, and what is measured on it.
type slowPart struct {
	name, title string
	link        cluster.Link
	fsync       [serverMembers]time.Duration // the leader's is first
	signal      syscall.Signal               // that stops the leader in a failover
	measure     func(slowPart, context.Context, *loadRun) error
}

func (s slowPart) String() string { return s.name }

func slowParts(rtt, fsync time.Duration) []slowPart {
	type delays = [serverMembers]time.Duration
	return []slowPart{
		{name: "loopback", title: "no delay", measure: slowPart.putsAndGets},
		{name: "links", title: fmt.Sprintf("RTT %v", rtt), measure: slowPart.putsAndGets, link: cluster.Link{RTT: rtt}},
		{name: "disks", title: fmt.Sprintf("fsync +%v", fsync), measure: slowPart.putsAndGets,
			fsync: delays{fsync, fsync, fsync}},
		{name: "follower-disk", title: fmt.Sprintf("one follower's fsync +%v", fsync), measure: slowPart.putsAndGets,
			fsync: delays{1: fsync}},
		{name: "catch-up", title: fmt.Sprintf("catch-up of 12 MB, RTT %v", rtt), measure: slowPart.catchUp,
			link: cluster.Link{RTT: rtt, BitsPerSecond: 100e6}},
		{name: "leader-stop", title: "SIGTERM of the leader", measure: slowPart.failover, signal: syscall.SIGTERM},
		{name: "leader-crash", title: "kill -9 of the leader", measure: slowPart.failover, signal: syscall.SIGKILL},
	}
}

func runSlow(ctx context.Context, r *runner, args []string) error {
	b := &serverBench{runner: r, connections: 3 * serverMembers, clients: []int{0}, keys: 1000, size: valueBytes}
	fs := flag.NewFlagSet("slow", flag.ContinueOnError)
	systems := fs.String("systems", "etcd,balsa", "a `list` of etcd, balsa, and NAME=PATH for a balsa binary")
	etcd := fs.String("etcd", "", "the `path` of etcd (default: build "+etcdProgram+" from Go modules, once)")
	names := fs.String("parts", "links,disks,follower-disk",
		"a `list` of loopback, links, disks, follower-disk, catch-up, leader-stop and leader-crash")
	rtt := fs.Duration("rtt", 40*time.Millisecond, "the round-trip time of a slow link")
	fsync := fs.Duration("fsync", 10*time.Millisecond, "the delay that a slow disk adds to each fsync")
	fs.IntVar(&b.clients[0], "clients", 256, "how many concurrent clients measure the throughput")
	const about = "Compare Balsa's server with etcd on slow links and disks. This needs Linux 5.19 or later."
	if err := r.parse(fs, about, map[string]string{"seconds": "1", "warm-up": "2"}, args); err != nil {
		return err
	}
	parts, err := choose("part", *names, slowParts(*rtt, *fsync))
	const delayMax = 250 * time.Millisecond // elections must succeed within the default timeout
	err = cmp.Or(err, within("-clients", b.clients[0], 1, 100_000), within("-rtt", *rtt, time.Millisecond, delayMax),
		within("-fsync", *fsync, time.Millisecond, delayMax))
	if err != nil {
		return err
	}
	if len(parts) == 0 || len(list(*systems)) == 0 {
		return errors.New("-parts and -systems must not be empty")
	}
	if runtime.GOOS != "linux" {
		return errors.New("slow needs seccomp and /proc: run it on Linux")
	}
	return r.run(func() error {
		servers, err := b.servers(ctx, list(*systems), *etcd)
		if err != nil {
			return err
		}
		for _, part := range parts {
			err := inRounds(r, servers, func(server cluster.Server, round int) error {
				return part.measureRound(ctx, b, server, round)
			})
			if err != nil {
				return err
			}
		}
		return checkEqualDelays(r.results.Rows)
	})
}

// checkEqualDelays fails if late timers have delayed one system over 10 % more than another.
func checkEqualDelays(rows []*report.Row) error {
	for _, r := range rows {
		if r.Metric != valRTT && r.Metric != valFsync {
			continue
		}
		var delays []float64
		for _, rounds := range r.Values {
			delays = append(delays, report.Median(rounds))
		}
		if slices.Max(delays) > 1.1*slices.Min(delays) {
			return fmt.Errorf("%s differs by more than 10 %% between the systems: repeat the run on a quiet machine, "+
				"or with fewer -clients", r.Section)
		}
	}
	return nil
}

func (s slowPart) measureRound(ctx context.Context, b *serverBench, server cluster.Server, round int) error {
	// Every member gets a slow disk, because the roles are unknown until the election.
	spec := cluster.Spec{Server: server, Link: s.link, SlowDisks: slices.Max(s.fsync[:]) > 0}
	return b.onCluster(ctx, spec, round, func(r *loadRun) error {
		for i, m := range r.Members {
			m.Disk.SetDelay(s.fsync[i])
		}
		if err := s.measure(s, ctx, r); err != nil {
			return fmt.Errorf("%s: %w", s.title, err)
		}
		return nil
	})
}

// putsAndGets runs all loads on a cluster. It reports no figure unless all checks pass.
func (s slowPart) putsAndGets(ctx context.Context, r *loadRun) error {
	if err := r.fill(ctx); err != nil {
		return err
	}
	// Balsa takes about an election timeout to detect a slow member. The figures are those of the steady state.
	if _, err := r.fromAllClients(r.putAny()).For(ctx, r.warmUp); err != nil {
		return err
	}
	var points []report.Point
	for _, l := range s.loads(r) {
		result, err := load.Load{Op: l.call, Clients: l.clients}.For(ctx, r.length)
		if err := cmp.Or(r.checkLeader(ctx), r.Members.CheckProxied(), err); err != nil {
			return fmt.Errorf("%s: %w", l.title, err)
		}
		points = append(points, report.Point{
			Section: report.At(s.title+": "+l.title, l.clients, "clients"), System: r.server.Name,
			Figures: report.Figures{report.Ops: result.OpsPerSec, report.P50: result.P50us, report.P99: result.P99us},
		})
	}
	if err := s.recordDelays(r); err != nil {
		return err
	}
	for _, p := range points {
		r.results.AddAll(p.Section, p.System, p.Figures)
	}
	return nil
}

func (s slowPart) recordDelays(r *loadRun) error {
	delays, err := s.injected(r.Members)
	r.results.AddAll(report.Section{Title: s.title + ": injected delay"}, r.server.Name, delays)
	return err
}

// injected returns the mean delays, which are longer than requested if timers fire late.
func (s slowPart) injected(members cluster.Members) (report.Figures, error) {
	var rtts, fsyncs []float64
	for i, m := range members {
		if s.link.RTT > 0 {
			rtts = append(rtts, load.Micros(m.MeanRTT()))
		}
		if s.fsync[i] > 0 {
			fsyncs = append(fsyncs, load.Micros(m.Disk.MeanDelay()))
		}
	}
	if slices.Contains(fsyncs, 0) {
		return nil, errors.New("a member with a slow disk called no fsync: check that it does not use O_DSYNC")
	}
	all := report.Figures{}
	if rtts != nil {
		all[valRTT] = report.Median(rtts)
	}
	if fsyncs != nil {
		all[valFsync] = report.Median(fsyncs)
	}
	return all, nil
}

// slowLoad is one operation in a closed loop.
type slowLoad struct {
	title      string
	clients    int
	op         load.Op
	latencyMin time.Duration // a faster operation has bypassed the delay
}

func (s slowPart) loads(r *loadRun) []slowLoad {
	leader, follower := r.Client.At(0), r.Client.At(1)
	keys, commit := uint64(r.keys), s.link.RTT+slices.Min(s.fsync[:])
	return []slowLoad{
		{"put at all members", r.concurrent, r.putAny(), commit},
		{"put at the leader", 1, leader.PutAny(keys, r.size), commit},
		{"put at a follower", 1, follower.PutAny(keys, r.size), commit},
		{"get at the leader", 1, leader.GetAny(keys), s.link.RTT},
		{"get at a follower", 1, follower.GetAny(keys), s.link.RTT},
		{"get at all members", r.concurrent, r.Client.GetAny(keys), s.link.RTT},
	}
}

func (l slowLoad) call(ctx context.Context, call load.Call) error {
	start := time.Now()
	err := l.op(ctx, call)
	took := time.Since(start)
	if err == nil && took < l.latencyMin {
		return fmt.Errorf("a response took %v, less than the delay of %v: check that the system waits for a quorum",
			took, l.latencyMin)
	}
	return err
}

// checkLeader fails unless the first member is still the leader.
func (r *loadRun) checkLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, load.Grace)
	defer cancel()
	isLeader, err := r.Client.IsLeader(ctx, 0)
	if err == nil && !isLeader {
		return errLeaderChanged
	}
	return err
}
