package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/kube"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// openLoopWriters is how many updates of a resource can be in flight. Later ones wait, which counts as latency.
const openLoopWriters = 256

// largeLoad is the clients of a largeRun, while its members run.
type largeLoad struct {
	*largeRun
	pods, leases *resource
	abort        context.CancelCauseFunc

	marks           []historyMark // the last compaction, and the following ones
	liveSize        float64       // the store's size without history
	versionOverhead float64       // the bytes of the store's size per version, besides its key and value

	pages       kube.Timings
	failedPages atomic.Int64
	phases      []largePhase
}

// resource is objects, and their part of the steady load. As in kube-apiserver, it has its own connection to each
// member, which its writes, lists and watch share.
type resource struct {
	*kube.Resource
	rate float64 // updates per second
	next func() (object int)
}

func (l *largeLoad) createResources() {
	const nodeLeaseSeconds = 10
	pods := l.megabytes * (1e6 / kube.LargePodBytes)
	l.pods = &resource{Resource: kube.NewResource(kube.LargePods, pods, nil), rate: float64(l.podRate)}
	l.pods.next = func() int { return rand.IntN(pods) }

	var renewals atomic.Uint64
	order := cluster.Scattered(uint64(l.nodes))
	l.leases = &resource{Resource: kube.NewResource(kube.NodeLeases, l.nodes, nil)}
	l.leases.rate = float64(l.nodes) / nodeLeaseSeconds
	l.leases.next = func() int { return int(order(renewals.Add(1))) }

	text := kube.PartlyRandomText(l.randomPercent)
	for _, s := range l.resources() {
		s.Text, s.Retries = text, true
	}
}

func (l *largeLoad) resources() []*resource { return []*resource{l.leases, l.pods} }

// withLoad connects the clients and calls use. It cancels the call if a member exits, or the disk is nearly full.
func (r *largeRun) withLoad(ctx context.Context, use func(*largeLoad, context.Context) error) (err error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	go r.supervise(ctx, r.running.Members, abort)
	l := &largeLoad{largeRun: r, abort: abort}
	l.createResources()
	for _, s := range l.resources() {
		s.Client, err = r.running.Members.Dial(r.members, "")
		if err != nil {
			return err
		}
		defer s.Client.Close()
		if err := s.ReadStates(ctx); err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	err = use(l, ctx)
	if err != nil && !errors.Is(err, kube.ErrWrongResult) {
		return cmp.Or(context.Cause(ctx), err)
	}
	return err
}

func (r *largeRun) supervise(ctx context.Context, members cluster.Members, abort context.CancelCauseFunc) {
	const spareBytes = 1e9
	for ; ctx.Err() == nil; load.Sleep(ctx, 200*time.Millisecond) {
		free, err := cluster.FreeBytes(r.filled)
		if err == nil && free < spareBytes {
			abort(fmt.Errorf("%s is nearly full: choose fewer -megabytes", r.filled))
		}
		for _, m := range members {
			if m.HasExited() {
				abort(fmt.Errorf("member %s has exited", m.Name))
			}
		}
	}
}

// run prepares the store, and reports the phases that have started, unless a result is wrong.
func (l *largeLoad) run(ctx context.Context) error {
	if err := l.prepare(ctx); err != nil {
		return err
	}
	l.recordSize()
	peak, err := l.send(ctx)
	err = cmp.Or(l.leases.VerifyEvents(), l.pods.VerifyEvents(), context.Cause(ctx), err)
	if errors.Is(err, kube.ErrWrongResult) {
		return err
	}
	l.record("member", report.Figures{"peak anonymous memory, MiB": peak})
	return l.tolerate(cmp.Or(err, l.recordPhases(time.Now())))
}

func (l *largeLoad) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout+2*l.interval)
	defer cancel()
	l.logf("writing the history")
	if err := l.writeHistory(ctx); err != nil {
		return fmt.Errorf("write the history: %w", err)
	}
	if l.server.IsEtcd && l.memoryMB > 0 {
		// Small entries displace the large ones from etcd's log in memory, which would count against the limit.
		if err := cmp.Or(l.renewLeases(ctx), l.releaseGarbage(ctx), l.limitMemory()); err != nil {
			return err
		}
	}
	// The limit may have evicted the leases, which a running cluster has in its caches.
	if err := l.renewLeases(ctx); err != nil || l.readDelay == 0 {
		return err
	}
	actual, err := l.disk.SetDelay(l.readDelay)
	if err == nil {
		l.record("member", report.Figures{"disk read p50 before the load, ms": load.Micros(actual) / 1e3})
	}
	return err
}

// send runs the steady load during all phases, and then waits for its writes and events.
func (l *largeLoad) send(ctx context.Context) (peakMiB float64, _ error) {
	var readers, writers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := l.watch(ctx, &readers); err != nil {
		return 0, err
	}
	running, stop := context.WithCancel(ctx)
	writers.Go(func() { peakMiB = l.peakAnonymousMiB(running) })
	start := func(requests load.Load) {
		requests.Length = load.UntilCanceled
		writers.Go(func() { requests.Run(running) })
	}
	start(l.lists(ctx, running))
	for _, s := range l.resources() {
		start(l.openLoop(ctx, s))
	}
	err := l.runPhases(ctx, func() { start(l.closedLoop(ctx)) })
	stop()
	defer time.AfterFunc(l.timeout, cancel).Stop()
	writers.Wait()
	err = l.tolerate(err)
	if !l.await(ctx, func() bool { return l.leases.WatchesCaughtUp() && l.pods.WatchesCaughtUp() }) {
		err = cmp.Or[error](err, errBehind)
	}
	return peakMiB, err
}

// check aborts the load after an error, unless the end of ctx has caused that.
func (l *largeLoad) check(ctx context.Context, err error) {
	if err != nil && (ctx.Err() == nil || errors.Is(err, kube.ErrWrongResult)) {
		l.abort(err)
	}
}

// watch opens a watch of each resource on each member.
func (l *largeLoad) watch(ctx context.Context, readers *sync.WaitGroup) error {
	for _, s := range l.resources() {
		for member := range l.members {
			read, err := s.OpenWatch(ctx, member, s.Revision())
			if err != nil {
				return err
			}
			readers.Go(func() {
				err := read()
				if errors.Is(err, kube.ErrBehind) {
					err = errBehind
				}
				l.check(ctx, err)
			})
		}
	}
	return nil
}

// The operations of the following loads use ctx, because -timeout bounds their last calls, and not the driver. They
// record their own failures.

// openLoop sends each update, however late. Dropping some would hide a backlog.
func (l *largeLoad) openLoop(ctx context.Context, s *resource) load.Load {
	write := func(_ context.Context, call load.Call) error {
		l.write(ctx, s, kube.Timing{Due: call.Due})
		return nil
	}
	return load.Load{Op: write, Clients: openLoopWriters, Rate: s.rate, SendsBacklog: true}
}

// closedLoop updates leases and pods in the proportion of the steady load.
func (l *largeLoad) closedLoop(ctx context.Context) load.Load {
	write := func(_ context.Context, call load.Call) error {
		s := l.leases
		if rand.Float64()*(l.leases.rate+l.pods.rate) < l.pods.rate {
			s = l.pods
		}
		l.write(ctx, s, kube.Timing{Due: call.Due, ClosedLoop: true})
		return nil
	}
	return load.Load{Op: write, Clients: l.writers}
}

func (l *largeLoad) write(ctx context.Context, s *resource, t kube.Timing) {
	if ctx.Err() == nil {
		var err error
		t.Revision, err = s.Update(ctx, s.next())
		l.check(ctx, err)
	}
	t.Done = time.Now()
	s.Writes.Add(t)
}

// lists lists all pods again and again. Unlike an open loop, it does not make up for a slow page.
func (l *largeLoad) lists(ctx, running context.Context) load.Load {
	pager := &kube.Pager{Prefix: l.pods.Prefix, Limit: kube.PageKeys}
	list := func(_ context.Context, call load.Call) error {
		page, err := pager.Next(ctx, l.pods.Client.KV())
		l.pages.Add(kube.Timing{Due: call.Due, Done: time.Now(), Revision: page.GetHeader().GetRevision()})
		isCompacted := status.Code(err) == codes.OutOfRange
		if err != nil && !isCompacted {
			l.failedPages.Add(1)
		}
		l.check(ctx, l.pods.VerifyPage(page))
		load.Sleep(running, load.Seconds(kube.PageKeys/float64(l.listRate))-time.Since(call.Due))
		return nil
	}
	return load.Load{Op: list, Clients: min(l.listRate, 1)}
}

func (l *largeLoad) peakAnonymousMiB(running context.Context) (peak float64) {
	for ; running.Err() == nil; load.Sleep(running, largePollInterval) {
		peak = max(peak, l.anonymousMiB())
	}
	return peak
}
