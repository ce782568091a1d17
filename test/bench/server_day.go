package main

import (
	"context"
	"math/rand/v2"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/kube"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// steadyUpdates is the updates per second of the steady phases.
const steadyUpdates = 200

type dayPhase struct {
	name   string
	run    func(*dayLoad, context.Context) error
	writes bool
}

var dayPhases = []dayPhase{
	{name: "idle and empty", run: (*dayLoad).idle},
	{name: "aging", run: (*dayLoad).age, writes: true},
	{name: "idle", run: (*dayLoad).idle},
	{name: "create", run: (*dayLoad).create, writes: true},
	{name: "watched updates", run: (*dayLoad).update, writes: true},
	{name: "paged list", run: lists(1, kube.Pager{Limit: kube.PageKeys})},
	{name: "whole list", run: lists(1, kube.Pager{})},
	{name: "streamed list", run: (*dayLoad).streamLists},
	{name: "keys-only list", run: lists(10, kube.Pager{KeysOnly: true})},
	{name: "cold gets", run: (*dayLoad).get},
	{name: "wide watches resume", run: (*dayLoad).resumeWide},
	{name: "narrow watches resume", run: (*dayLoad).resumeNarrow},
	{name: "steady updates", run: (*dayLoad).steady, writes: true},
	{name: "HashKV", run: (*dayLoad).hash},
	{name: "snapshot", run: (*dayLoad).snapshot},
	{name: "compaction", run: (*dayLoad).compact, writes: true},
	{name: "watched deletes", run: (*dayLoad).delete, writes: true},
}

// dayLoad simulates a day of a Kubernetes cluster's requests, one phase at a time, on an aged store.
type dayLoad struct {
	*loadRun
	pods    *kube.Resource
	order   []int // the order in which the pods are written
	created int64 // the revision after the "create" phase
	admin   *cluster.Client

	// The counters at the end of the last phase. The next starts there, so that no cost falls between two phases.
	cpu     time.Duration
	written float64
}

func (r *loadRun) day(ctx context.Context) (err error) {
	d := &dayLoad{loadRun: r, order: rand.Perm(r.keys), pods: kube.NewResource(kube.Pods, r.keys, r.Client)}
	d.admin, err = r.Members.Dial(serverMembers, r.Root)
	if err != nil {
		return err
	}
	defer d.admin.Close()
	d.written = r.settle(ctx)
	d.cpu = r.Members.CPU()
	firstWritten := d.written
	for _, phase := range dayPhases {
		r.section = report.Section{Title: report.DaySection + phase.name}
		if err := d.measure(ctx, phase); err != nil {
			return err
		}
	}
	// The stop writes what a store has kept in memory through the last phases.
	r.section = report.Section{Title: report.DaySection + report.WholeDay}
	d.admin.Close()
	if err := r.Stop(syscall.SIGTERM); err != nil {
		return err
	}
	r.record(report.DayWritten, (r.Written()-firstWritten)/1e6)
	return nil
}

// measure charges a phase that writes with the background work that follows it, but not with the time of that work.
func (d *dayLoad) measure(ctx context.Context, phase dayPhase) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel() // ends the phase's watches
	start := time.Now()
	if err := phase.run(d, ctx); err != nil {
		return err
	}
	d.record("time, ms", load.Millis(time.Since(start)))
	metric := report.DayIdleWritten
	if phase.writes {
		metric = report.DayWritten
		d.settle(ctx)
	}
	cpu, written := d.Members.CPU(), d.Written()
	d.record(report.DayCPU, load.Millis(cpu-d.cpu))
	d.record(report.DayMemory, d.Members.MiB(cluster.Resident))
	d.record("of which anonymous, MiB", d.Members.MiB(cluster.Anonymous))
	d.record(metric, (written-d.written)/1e6)
	d.cpu, d.written = cpu, written
	return nil
}

func (d *dayLoad) idle(ctx context.Context) error {
	load.Sleep(ctx, 3*d.length)
	return ctx.Err()
}

// updates returns a load that updates each of the pods once.
func (d *dayLoad) updates(pods []int) load.Load {
	update := func(ctx context.Context, call load.Call) error {
		_, err := d.pods.Update(ctx, pods[call.Number])
		return err
	}
	return load.Load{Op: update, Clients: kubeWriters, Count: len(pods)}
}

func complete(ctx context.Context, l load.Load) error {
	_, err := l.Complete(ctx)
	return err
}

func (d *dayLoad) create(ctx context.Context) error {
	err := complete(ctx, d.updates(d.newPods()))
	d.created = d.pods.Revision()
	return err
}

func (d *dayLoad) update(ctx context.Context) error {
	return d.watched(ctx, d.created, d.keys, func() error { return complete(ctx, d.updates(d.order)) })
}

// watched calls do, and waits until a watcher on each member has received the given number of events after a revision.
func (d *dayLoad) watched(ctx context.Context, after int64, events int, do func() error) error {
	streams, err := d.watchers(ctx, serverMembers, serverMembers, kube.WatchRequest(d.pods.Prefix, after))
	if err != nil {
		return err
	}
	cluster.ReadAll(streams)
	if err := do(); err != nil {
		return err
	}
	return cluster.AwaitEvents(int64(events), cluster.EventTimeout, streams...)
}

// onEachMember returns a load that calls list some times on each member.
func (d *dayLoad) onEachMember(times int, list func(context.Context, pb.KVClient) error) load.Load {
	op := func(ctx context.Context, call load.Call) error {
		return list(ctx, d.Client.At(call.Number%serverMembers).KV())
	}
	return load.Load{Op: op, Clients: serverMembers, Count: times * serverMembers}
}

func lists(times int, pager kube.Pager) func(*dayLoad, context.Context) error {
	return func(d *dayLoad, ctx context.Context) error {
		return complete(ctx, d.onEachMember(times, func(ctx context.Context, kv pb.KVClient) error {
			_, err := d.pods.List(ctx, kv, pager)
			return err
		}))
	}
}

func (d *dayLoad) streamLists(ctx context.Context) error {
	return complete(ctx, d.onEachMember(1, d.pods.StreamList))
}

func (d *dayLoad) get(ctx context.Context) error {
	get := func(ctx context.Context, call load.Call) error { return d.pods.Get(ctx, d.order[call.Number]) }
	return complete(ctx, load.Load{Op: get, Clients: kubeWriters, Count: d.keys})
}

func (d *dayLoad) resumeWide(ctx context.Context) error {
	return d.watched(ctx, d.created, d.keys, func() error { return nil })
}

// resumeNarrow watches each namespace on one of the members.
func (d *dayLoad) resumeNarrow(ctx context.Context) error {
	return load.ForEach(serverMembers, serverMembers, func(member int) error {
		var requests []*pb.WatchCreateRequest
		events := 0
		for namespace := member; namespace < kube.Namespaces; namespace += serverMembers {
			requests = append(requests, kube.WatchRequest(kube.NamespacePrefix(namespace), d.created))
			events += (d.keys - namespace + kube.Namespaces - 1) / kube.Namespaces
		}
		w, err := d.watchOn(ctx, member, requests...)
		if err != nil {
			return err
		}
		go w.Read()
		return cluster.AwaitEvents(int64(events), cluster.EventTimeout, w)
	})
}

// steady is an open loop, so that a stall counts for all updates that it delays.
func (d *dayLoad) steady(ctx context.Context) error {
	count := min(d.keys, max(1, int(2*d.length.Seconds()*steadyUpdates)))
	updates := d.updates(d.order[:count])
	updates.Rate = steadyUpdates
	return d.watched(ctx, d.pods.Revision(), count, func() error {
		result, err := updates.Complete(ctx)
		d.record(report.P99, result.P99us)
		return err
	})
}

func (d *dayLoad) hash(ctx context.Context) error {
	_, err := pb.NewMaintenanceClient(d.admin.Conns[0]).HashKV(ctx, &pb.HashKVRequest{})
	return err
}

func (d *dayLoad) snapshot(ctx context.Context) error {
	stream, err := pb.NewMaintenanceClient(d.admin.Conns[0]).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	return load.ReceiveAll(stream.Recv, func(*pb.SnapshotResponse) {})
}

// compact measures steady updates while the members remove the history.
func (d *dayLoad) compact(ctx context.Context) error {
	if err := d.admin.Compact(ctx); err != nil {
		return err
	}
	return d.steady(ctx)
}

func (d *dayLoad) delete(ctx context.Context) error {
	deleteNamespace := func(ctx context.Context, call load.Call) error {
		prefix := kube.NamespacePrefix(call.Number)
		request := &pb.DeleteRangeRequest{Key: []byte(prefix), RangeEnd: cluster.PrefixEnd(prefix)}
		_, err := d.Client.KV().DeleteRange(ctx, request)
		return err
	}
	return d.watched(ctx, d.pods.Revision(), d.keys, func() error {
		return complete(ctx, load.Load{Op: deleteNamespace, Clients: 1, Count: kube.Namespaces})
	})
}
