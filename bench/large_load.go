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

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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

	pages       timings
	failedPages atomic.Int64
	phases      []largePhase
}

func (l *largeLoad) resources() []*resource { return []*resource{l.leases, l.pods} }

// withLoad connects the clients and calls use. It cancels the call if a member exits, or the disk is nearly full.
func (r *largeRun) withLoad(ctx context.Context, use func(*largeLoad, context.Context) error) (err error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	go r.supervise(ctx, r.cluster.members, abort)
	var renewals atomic.Uint64
	text, pods, order := partlyRandomText(r.randomPercent), r.megabytes*(1e6/podBytes), scattered(uint64(r.nodes))
	l := &largeLoad{largeRun: r, abort: abort}
	l.pods = &resource{name: "pods", prefix: podsPrefix, key: objectKey, size: podBytes, text: text,
		rate: float64(r.podRate), objects: make([]objectState, pods), next: func() int { return rand.IntN(pods) }}
	l.leases = &resource{name: "leases", prefix: nodeLeasesPrefix, key: nodeLeaseKey, size: nodeLeaseBytes, text: text,
		rate: float64(r.nodes) / nodeLeaseInterval.Seconds(), objects: make([]objectState, r.nodes),
		next: func() int { return int(order(renewals.Add(1))) }}
	for _, s := range l.resources() {
		if s.client, err = dialServers(r.cluster.members, r.members, ""); err != nil {
			return err
		}
		defer s.client.close()
		if err := s.readStates(ctx); err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	if err = use(l, ctx); err != nil && !errors.Is(err, errWrongResult) {
		return cmp.Or(context.Cause(ctx), err)
	}
	return err
}

func (r *largeRun) supervise(ctx context.Context, members []*serverProcess, abort context.CancelCauseFunc) {
	const spareBytes = 1e9
	for ; ctx.Err() == nil; sleep(ctx, 200*time.Millisecond) {
		if free, err := freeBytes(r.filled); err == nil && free < spareBytes {
			abort(fmt.Errorf("%s is nearly full: choose fewer -megabytes", r.filled))
		}
		for _, p := range members {
			select {
			case <-p.exited:
				abort(fmt.Errorf("member %s has exited", p.name))
			default:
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
	err = cmp.Or(l.leases.verifyEvents(), l.pods.verifyEvents(), context.Cause(ctx), err)
	if errors.Is(err, errWrongResult) {
		return err
	}
	l.record("member", figures{"peak anonymous memory, MiB": peak})
	return l.tolerate(cmp.Or(err, l.recordPhases(time.Now())))
}

func (l *largeLoad) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, serverTimeout+2*l.interval)
	defer cancel()
	l.logf("writing the history")
	if err := l.writeHistory(ctx); err != nil {
		return fmt.Errorf("write the history: %w", err)
	}
	if l.engine.isEtcd && l.memoryMB > 0 {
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
		l.record("member", figures{"disk read p50 before the load, ms": us(actual) / 1e3})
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
	writers.Go(func() { l.check(ctx, l.listPods(ctx, running)) })
	for _, s := range l.resources() {
		writers.Go(func() { l.openLoop(ctx, running, s) })
	}
	err := l.runPhases(ctx, func() {
		for range l.writers {
			writers.Go(func() { l.closedLoop(ctx, running) })
		}
	})
	stop()
	defer time.AfterFunc(l.timeout, cancel).Stop()
	writers.Wait()
	err = l.tolerate(err)
	if !l.await(ctx, func() bool { return l.leases.watchesCaughtUp() && l.pods.watchesCaughtUp() }) {
		err = cmp.Or[error](err, errBehind)
	}
	return peakMiB, err
}

// check aborts the load after an error, unless the end of ctx has caused that.
func (l *largeLoad) check(ctx context.Context, err error) {
	if err != nil && (ctx.Err() == nil || errors.Is(err, errWrongResult)) {
		l.abort(err)
	}
}

// watch opens a watch of each resource on each member.
func (l *largeLoad) watch(ctx context.Context, readers *sync.WaitGroup) error {
	for _, s := range l.resources() {
		after := int64(0)
		for i := range s.objects {
			after = max(after, s.objects[i].revision)
		}
		for member := range l.members {
			read, err := s.openWatch(ctx, member, after)
			if err != nil {
				return err
			}
			readers.Go(func() { l.check(ctx, read()) })
		}
	}
	return nil
}

// openLoop sends the updates that are due before running ends, however late. Dropping them would hide a backlog.
func (l *largeLoad) openLoop(ctx, running context.Context, s *resource) {
	stopped := sync.OnceValue(time.Now)
	context.AfterFunc(running, func() { stopped() })
	var all sync.WaitGroup
	var started atomic.Int64
	start := time.Now()
	for range openLoopWriters {
		all.Go(func() {
			for {
				due := start.Add(secondsOf(float64(started.Add(1)) / s.rate))
				if sleep(running, time.Until(due)); running.Err() != nil && due.After(stopped()) {
					return
				}
				l.write(ctx, s, timing{due: due})
			}
		})
	}
	all.Wait()
}

// closedLoop updates leases and pods in the proportion of the steady load.
func (l *largeLoad) closedLoop(ctx, running context.Context) {
	for running.Err() == nil {
		s := l.leases
		if rand.Float64()*(l.leases.rate+l.pods.rate) < l.pods.rate {
			s = l.pods
		}
		l.write(ctx, s, timing{due: time.Now(), closedLoop: true})
	}
}

func (l *largeLoad) write(ctx context.Context, s *resource, t timing) {
	if ctx.Err() == nil {
		var err error
		t.revision, err = s.update(ctx, s.next())
		l.check(ctx, err)
	}
	t.done = time.Now()
	s.writes.add(t)
}

// listPods lists all pods again and again, each time at one revision.
func (l *largeLoad) listPods(ctx, running context.Context) error {
	request := &pb.RangeRequest{Key: []byte(podsPrefix), RangeEnd: prefixEnd(podsPrefix), Limit: pageKeys}
	for l.listRate > 0 && running.Err() == nil {
		start := time.Now()
		page, err := l.pods.client.kv().Range(ctx, request)
		l.pages.add(timing{due: start, done: time.Now(), revision: page.GetHeader().GetRevision()})
		for _, kv := range page.GetKvs() {
			object, err := l.pods.objectOf(kv.Key)
			if err = cmp.Or(err, l.pods.verify(kv, object, kv.Version)); err != nil {
				return fmt.Errorf("list: %w", err)
			}
		}
		switch {
		case status.Code(err) == codes.OutOfRange: // compacted: Kubernetes offers to continue at the current revision
			request.Revision = 0
		case err != nil:
			l.failedPages.Add(1)
		case page.More && len(page.Kvs) > 0:
			request.Key = append(page.Kvs[len(page.Kvs)-1].Key, 0)
			request.Revision = cmp.Or(request.Revision, page.Header.Revision)
		default:
			request.Key, request.Revision = []byte(podsPrefix), 0
		}
		sleep(running, secondsOf(pageKeys/float64(l.listRate))-time.Since(start))
	}
	return nil
}

func (l *largeLoad) peakAnonymousMiB(running context.Context) (peak float64) {
	for ; running.Err() == nil; sleep(running, largePollInterval) {
		peak = max(peak, l.anonymousMiB())
	}
	return peak
}
