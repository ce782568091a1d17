package main

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/base/latency"
	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/kube"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

const (
	kubeWriters = 64
	// listPause is the time between two lists, each with a compaction. Kubernetes compacts every five minutes, which no
	// short run would see.
	listPause = time.Second
)

// kubeLoad sends the requests of Kubernetes API servers. Of the operations, 70 % update a pod, 20 % create an event
// with a lease, and 10 % get a pod. Each member has a watcher of all keys, with previous values. In the background, all
// pods are listed in pages, and the history is compacted.
type kubeLoad struct {
	pods   *kube.Resource
	events *kube.Events
	admin  pb.KVClient

	streams      []*cluster.WatchStream
	watchedAfter int64 // the revision
	compacted    int64
}

func (r *loadRun) kubernetes(ctx context.Context) error {
	k := &kubeLoad{pods: kube.NewResource(kube.Pods, r.keys/5, r.Client), events: &kube.Events{Client: r.Client}}
	if err := k.prepare(ctx, r); err != nil {
		return err
	}
	var lists latency.Histogram
	background := load.Load{Clients: 1, Rate: 1 / listPause.Seconds(), Timeout: time.Minute}
	background.Op = func(ctx context.Context, _ load.Call) error { return k.listAndCompact(ctx, &lists) }
	_, err := background.During(ctx, func() error {
		return r.throughput(ctx, closedLoop{op: k.operate, drain: k.drain})
	})
	if err != nil {
		return err
	}
	r.record("mean time to list all objects, us", load.Micros(lists.Mean()))
	r.record("resident memory of all members, MiB", r.Members.MiB(cluster.Resident))
	return nil
}

// prepare creates the pods, and starts the watchers.
func (k *kubeLoad) prepare(ctx context.Context, r *loadRun) error {
	err := load.ForEach(k.pods.Len(), kubeWriters, func(pod int) error {
		_, err := k.pods.Update(ctx, pod)
		return err
	})
	if err != nil {
		return err
	}
	if err := k.events.GrantLease(ctx); err != nil {
		return err
	}
	r.settle(ctx) // or the load would be charged with the pods' creation
	k.watchedAfter = k.pods.Revision()
	k.streams, err = r.watchers(ctx, serverMembers, serverMembers, kube.WatchRequest(kube.Prefix, k.watchedAfter))
	if err != nil {
		return err
	}
	cluster.ReadAll(k.streams)
	admin, err := r.dial(ctx, 0, r.Root)
	k.admin = pb.NewKVClient(admin)
	return err
}

func (k *kubeLoad) operate(ctx context.Context, _ load.Call) error {
	pod := rand.IntN(k.pods.Len())
	switch tenth := rand.IntN(10); {
	case tenth < 7:
		_, err := k.pods.Update(ctx, pod)
		return err
	case tenth < 9:
		return k.events.Create(ctx)
	}
	return k.pods.Get(ctx, pod)
}

// drain waits for the event of each write since the pods were created.
func (k *kubeLoad) drain(int64) error {
	updates := k.pods.Versions.Load() - int64(k.pods.Len())
	return cluster.AwaitEvents(updates+k.events.Created.Load(), cluster.EventTimeout, k.streams...)
}

// listAndCompact compacts only revisions that all watchers have received, because the server would cancel a watcher
// that is behind. Each write has its own revision.
func (k *kubeLoad) listAndCompact(ctx context.Context, lists *latency.Histogram) error {
	received := int64(math.MaxInt64)
	for _, w := range k.streams {
		received = min(received, k.watchedAfter+w.Events.Load())
	}
	start := time.Now()
	if _, err := k.pods.List(ctx, k.pods.Client.KV(), kube.Pager{Limit: kube.PageKeys}); err != nil {
		return err
	}
	lists.Add(time.Since(start))
	if received <= k.compacted {
		return nil
	}
	k.compacted = received
	_, err := k.admin.Compact(ctx, &pb.CompactionRequest{Revision: received})
	return err
}
