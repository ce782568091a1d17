package drill

import (
	"context"
	"flag"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

var slowdowns = flag.Int("slowdowns", 12, "how many cases of the matrix to run, chosen by -seed; 0 runs all")

func TestSlowMembers(t *testing.T) {
	checkSlowdowns(t, []slowdown{
		{Component: storeReads, On: onLeader, Factor: 1000},
		{Component: wholeDisk, On: onAll, Factor: infinite},
	})
}

func TestSlowMatrix(t *testing.T) {
	long.Test(t)
	cases := slowMatrix()
	if *slowdowns > 0 {
		rand.New(rand.NewPCG(*first, 0)).Shuffle(len(cases), reflect.Swapper(cases))
		cases = cases[:min(*slowdowns, len(cases))]
	}
	checkSlowdowns(t, cases)
}

func slowMatrix() (cases []slowdown) {
	shapes := []slowdown{
		{Factor: 2}, {Factor: 10}, {Factor: 100}, {Factor: 1000}, {Factor: infinite},
		{Factor: infinite, Burst: 800 * time.Millisecond, Period: 2 * time.Second},
		{Factor: 200, Burst: 2 * time.Second, Period: 3 * time.Second},
	}
	for _, c := range []component{walDisk, storeReads, storeWrites, wholeDisk, logOutput, peerLink} {
		for _, on := range []scope{onLeader, onFollower, onAll} {
			for _, s := range shapes {
				s.Component, s.On = c, on
				leavesNoQuorum := c == peerLink && on == onAll && s.Factor >= 1000
				if !leavesNoQuorum {
					cases = append(cases, s)
				}
			}
		}
	}
	return cases
}

func checkSlowdowns(t *testing.T, cases []slowdown) {
	for _, s := range cases {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			checkPlan(t, plan{Seed: *first, Members: 3, Slow: &s})
		})
	}
}

const (
	baselineLength = 3 * time.Second
	// recoveryMax is how soon clients are served at normal speed again: see docs/guarantees.md.
	recoveryMax = 3 * time.Second
	// aftermath includes the return of a degraded member to local service.
	aftermath = 5 * time.Second
)

// slowDown injects a slowdown under the workload, and checks the promises.
func (d *drill) slowDown(s slowdown) {
	d.prepareSlowdowns()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	w := d.startWorkload(ctx)
	d.serve(w, baselineLength+time.Duration(d.random.IntN(10))*tick)

	leader, term := d.leadership()
	fault := &timing{slowdown: s, since: time.Now()}
	slow := map[scope][]*host{
		onLeader: {leader}, onFollower: {d.after(leader)}, onReplica: d.replicas(), onAll: d.members,
	}[s.On]
	d.logf("Slow down %s: %v", names(slow), s)
	for _, h := range slow {
		h.timing.Store(fault)
	}
	term += d.provoke(s, leader)
	d.serve(w, faultLength)
	d.logf("End the slowdown, which has delayed %d operations", fault.delayed.Load())
	if fault.delayed.Load() == 0 {
		d.fail(noCrash, "the workload has not used the slow component")
	}
	d.serve(w, aftermath)
	d.sleep(requestTimeout)

	w.checkLeases()
	w.checkWatches()
	d.checkElections(s, term)
	if s.Component == peerLink {
		slow = append(slices.Clone(slow), d.after(slow[0]))
	}
	d.checkRequests(w, fault, slow)
	stop()
	d.awaitGreen()
	d.checkMembers()
	d.logf("  all promises hold")
}

// prepareSlowdowns stops the drill's own writes, and lets the components take time.
func (d *drill) prepareSlowdowns() {
	d.pace, d.faulty = 0, true
	d.writeColdKeys()
	for _, h := range d.members {
		h.timing.Store(&timing{})
	}
}

func (d *drill) delayLinks() {
	for _, h := range d.members {
		d.network.BothWays(h.ip, d.after(h).ip, h.timing.Load().link())
	}
}

func (d *drill) after(h *host) *host { return d.members[(slices.Index(d.members, h)+1)%len(d.members)] }

// serve runs the workload.
func (d *drill) serve(w *workload, length time.Duration) {
	for range length / tick {
		d.delayLinks()
		d.serveTick(w)
	}
}

func (d *drill) serveTick(w *workload) {
	w.send(d.random)
	d.sleep(tick)
	w.checkLeases()
}

func (d *drill) leadership() (leader *host, term uint64) {
	for _, h := range d.members {
		r, err := pb.NewMaintenanceClient(h.client.conn).Status(context.Background(), &pb.StatusRequest{})
		must(err)
		if r.Leader == r.Header.MemberId {
			return h, r.RaftTerm
		}
	}
	d.fail(masked, "there is no leader")
	return nil, 0
}

// leads is false for a host that does not respond.
func (h *host) leads() bool {
	if h.client.conn == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	r, err := pb.NewMaintenanceClient(h.client.conn).Status(ctx, &pb.StatusRequest{})
	return err == nil && r.Leader == r.Header.MemberId
}

// provoke gives work to the components that the workload hardly uses.
func (d *drill) provoke(s slowdown, leader *host) (elections uint64) {
	switch s.Component {
	case logOutput:
		d.spawn(d.laptop, "move-leader", d.after(leader).name, "--endpoints", endpoints(d.members))
		return 1
	case storeWrites:
		kv := d.connect(leader)
		go func() { must(flushStores(kv)) }()
	}
	return 0
}

// flushStores appends enough log for a snapshot, which syncs the store. It changes no key.
func flushStores(kv pb.KVClient) error {
	txn := &pb.TxnRequest{Failure: []*pb.RequestOp{putZeros([]byte("unused"), 1<<20)}}
	for range 8 {
		if _, err := kv.Txn(context.Background(), txn); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) checkElections(s slowdown, termMax uint64) {
	if s.On == onLeader && s.Component != logOutput {
		termMax++
	}
	leader, term := d.leadership()
	if term > termMax {
		d.fail(leaderStays, "%s leads in term %d, but the fault justifies at most term %d", leader, term, termMax)
	}
}

func (d *drill) checkRequests(w *workload, fault *timing, slow []*host) {
	var before time.Duration // at a follower, which any member may become
	for _, c := range w.clients {
		before = max(before, p99(c.sentBetween(start, fault.since.Add(-tick))).took)
	}
	from := fault.since.Add(recoveryMax)
	if fault.On == onAll && fault.Component != logOutput {
		from = from.Add(faultLength)
	}
	for _, c := range w.clients {
		samples := c.sentBetween(from, time.Now())
		for _, s := range filter(samples, func(s sample) bool { return s.err != nil }) {
			d.fail(masked, "a request at %s fails after %v: %v", c.host, s, s.err)
		}
		degradedMax := 3*before + fault.tolerated()
		limit := before * 3 / 2
		if slices.Contains(slow, c.host) {
			limit = degradedMax
		}
		d.checkLatency(c.host, filter(samples, func(s sample) bool { return s.kind != watchEvent }), before, limit)
		// An event's put may have come through the slow member, and a watch may have to resume.
		events := filter(samples, func(s sample) bool { return s.kind == watchEvent })
		d.checkLatency(c.host, events, before, degradedMax+watchRetry)
	}
}

func (d *drill) checkLatency(h *host, samples []sample, before, limit time.Duration) {
	d.logf("  the p99 latency at %s is %v, and was %v", h, p99(samples), before)
	if p99(samples).took > limit {
		d.fail(masked, "the p99 latency at %s exceeds %v", h, limit)
	}
}

func p99(sorted []sample) sample { return sorted[len(sorted)*99/100] }

// tolerated returns what a slowdown within the tolerances of ADR 35 may add to a request at the slow member.
func (s slowdown) tolerated() time.Duration {
	const operationsPerRequest = 4
	if s.Factor > 10 {
		return 0
	}
	return operationsPerRequest * s.latency()
}

// awaitGreen follows no advice: the cluster must recover by itself.
func (d *drill) awaitGreen() {
	end := time.Now().Add(adviceTimeout)
	for found := d.doctor(); !isGreen(found); found = d.doctor() {
		if time.Now().After(end) {
			d.fail(adviceWorks, "the slowdown has ended, but the doctor reports:%s", summarize(found))
		}
		d.sleep(reactionTime)
	}
	d.logf("  the doctor is green")
}
