package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/latency"
)

// The result names of the "day" load, which its chart selects.
const (
	daySection = "day: "
	dayCPU     = "CPU of all members, ms"
	dayMemory  = "resident memory of all members, MiB"
)

const (
	dayWriters = 64
	// steadyInterval is the time between two updates of the steady phases.
	steadyInterval = 5 * time.Millisecond
)

// dayLoad simulates a day of a Kubernetes cluster's requests, one phase at a time, on an aged store.
type dayLoad struct {
	*loadRun
	kube    *kubeLoad
	order   []int // the order in which the objects are written
	created int64 // the revision after the "create" phase
	admin   *storeClient
}

func (r *loadRun) day(ctx context.Context) (err error) {
	d := &dayLoad{loadRun: r, order: rand.Perm(r.keys)}
	d.kube = &kubeLoad{client: r.client, revisions: make([]atomic.Int64, r.keys)}
	if d.admin, err = dialServers(r.members, serverMembers, r.root); err != nil {
		return err
	}
	defer d.admin.close()
	for _, phase := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"idle and empty", d.idle},
		{"aging", d.age},
		{"idle", d.idle},
		{"create", d.create},
		{"watched updates", d.update},
		{"paged list", d.lists(1, &pb.RangeRequest{Limit: pageKeys})},
		{"whole list", d.lists(1, &pb.RangeRequest{})},
		{"streamed list", d.streamLists},
		{"keys-only list", d.lists(10, &pb.RangeRequest{KeysOnly: true})},
		{"cold gets", d.get},
		{"wide watches resume", d.resumeWide},
		{"narrow watches resume", d.resumeNarrow},
		{"steady updates", d.steady},
		{"HashKV", d.hash},
		{"snapshot", d.snapshot},
		{"compaction", d.compact},
		{"watched deletes", d.delete},
	} {
		r.section = section{Title: daySection + phase.name}
		if err := d.measure(ctx, phase.run); err != nil {
			return err
		}
	}
	return nil
}

func (d *dayLoad) measure(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel() // ends the phase's watches
	start, cpu := time.Now(), d.cpu()
	if err := run(ctx); err != nil {
		return err
	}
	d.record("time, ms", us(time.Since(start))/1e3)
	d.record(dayCPU, us(d.cpu()-cpu)/1e3)
	d.record(dayMemory, d.residentMiB())
	anonymous := 0.0
	for _, p := range d.members {
		anonymous += procField(p.cmd.Process.Pid, "status", "RssAnon:") / 1024
	}
	d.record("of which anonymous, MiB", anonymous)
	return nil
}

func (d *dayLoad) idle(ctx context.Context) error {
	sleep(ctx, 3*d.length)
	return ctx.Err()
}

func (d *dayLoad) write(ctx context.Context, objects []int) error {
	return forEach(len(objects), dayWriters, func(i int) error { return d.kube.update(ctx, objects[i]) })
}

func (d *dayLoad) create(ctx context.Context) (err error) {
	if err = d.write(ctx, d.newObjects()); err == nil {
		d.created, err = d.revision(ctx)
	}
	return err
}

func (d *dayLoad) revision(ctx context.Context) (int64, error) {
	response, err := d.client.kv().Range(ctx, &pb.RangeRequest{Key: objectKey(0), CountOnly: true})
	return response.GetHeader().GetRevision(), err
}

func (d *dayLoad) update(ctx context.Context) error {
	return d.watched(ctx, d.created, d.keys, func() error { return d.write(ctx, d.order) })
}

func watchPrefix(prefix string, after int64) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{
		Key: []byte(prefix), RangeEnd: prefixEnd(prefix), StartRevision: after + 1, PrevKv: true,
	}
}

// watched calls do, and waits until a watcher on each member has received the given number of events after a revision.
func (d *dayLoad) watched(ctx context.Context, after int64, events int, do func() error) error {
	streams, err := d.watchers(ctx, serverMembers, serverMembers, watchPrefix(podsPrefix, after))
	if err != nil {
		return err
	}
	if readAll(streams); do != nil {
		if err := do(); err != nil {
			return err
		}
	}
	return awaitEvents(int64(events), eventTimeout, streams...)
}

// onEachMember calls list on all members concurrently. list must return the total number of objects.
func (d *dayLoad) onEachMember(times int, list func(pb.KVClient) (int, error)) error {
	return forEach(times*serverMembers, serverMembers, func(i int) error {
		n, err := list(pb.NewKVClient(d.client.conns[i%serverMembers]))
		if err == nil && n != d.keys {
			err = fmt.Errorf("got %d objects, want %d", n, d.keys)
		}
		return err
	})
}

func (d *dayLoad) lists(times int, options *pb.RangeRequest) func(context.Context) error {
	return func(ctx context.Context) error {
		return d.onEachMember(times, func(kv pb.KVClient) (int, error) {
			n, _, err := listPods(ctx, kv, options.Limit, options.KeysOnly)
			return n, err
		})
	}
}

func (d *dayLoad) streamLists(ctx context.Context) error {
	return d.onEachMember(1, func(kv pb.KVClient) (n int, _ error) {
		stream, err := kv.RangeStream(ctx, &pb.RangeRequest{Key: []byte(podsPrefix), RangeEnd: prefixEnd(podsPrefix)})
		if err != nil {
			return 0, err
		}
		err = receiveAll(stream.Recv, func(r *pb.RangeStreamResponse) { n += len(r.GetRangeResponse().GetKvs()) })
		return n, err
	})
}

func receiveAll[T any](receive func() (T, error), use func(T)) error {
	for {
		response, err := receive()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		use(response)
	}
}

func (d *dayLoad) get(ctx context.Context) error {
	return forEach(d.keys, dayWriters, func(i int) error { return d.kube.get(ctx, d.order[i]) })
}

func (d *dayLoad) resumeWide(ctx context.Context) error {
	return d.watched(ctx, d.created, d.keys, nil)
}

// resumeNarrow watches each namespace on one of the members.
func (d *dayLoad) resumeNarrow(ctx context.Context) error {
	return forEach(serverMembers, serverMembers, func(member int) error {
		var requests []*pb.WatchCreateRequest
		events := 0
		for namespace := member; namespace < namespaces; namespace += serverMembers {
			requests = append(requests, watchPrefix(namespacePrefix(namespace), d.created))
			events += (d.keys - namespace + namespaces - 1) / namespaces
		}
		w, err := d.watchOn(ctx, member, requests...)
		if err != nil {
			return err
		}
		go w.read()
		return awaitEvents(int64(events), eventTimeout, w)
	})
}

// steady times each update from when it is due, so that a stall counts for all updates that it delays.
func (d *dayLoad) steady(ctx context.Context) error {
	after, err := d.revision(ctx)
	if err != nil {
		return err
	}
	var mu sync.Mutex
	var took latency.Histogram
	updates := min(d.keys, max(1, int(2*d.length/steadyInterval)))
	err = d.watched(ctx, after, updates, func() error {
		start := time.Now()
		return forEach(updates, dayWriters, func(i int) error {
			due := start.Add(time.Duration(i) * steadyInterval)
			sleep(ctx, time.Until(due))
			err := d.kube.update(ctx, d.order[i])
			mu.Lock()
			defer mu.Unlock()
			took.Add(time.Since(due))
			return err
		})
	})
	d.record("p99 latency, us", us(took.Quantile(0.99)))
	return err
}

func (d *dayLoad) hash(ctx context.Context) error {
	_, err := pb.NewMaintenanceClient(d.admin.conns[0]).HashKV(ctx, &pb.HashKVRequest{})
	return err
}

func (d *dayLoad) snapshot(ctx context.Context) error {
	stream, err := pb.NewMaintenanceClient(d.admin.conns[0]).Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	return receiveAll(stream.Recv, func(*pb.SnapshotResponse) {})
}

// compact measures steady updates while the members remove the history.
func (d *dayLoad) compact(ctx context.Context) error {
	if err := d.compactHistory(ctx); err != nil {
		return err
	}
	return d.steady(ctx)
}

func (d *dayLoad) compactHistory(ctx context.Context) error {
	revision, err := d.revision(ctx)
	if err == nil {
		_, err = d.admin.kv().Compact(ctx, &pb.CompactionRequest{Revision: revision})
	}
	return err
}

func (d *dayLoad) delete(ctx context.Context) error {
	after, err := d.revision(ctx)
	if err != nil {
		return err
	}
	return d.watched(ctx, after, d.keys, func() error {
		return forEach(namespaces, 1, func(i int) error {
			prefix := namespacePrefix(i)
			request := &pb.DeleteRangeRequest{Key: []byte(prefix), RangeEnd: prefixEnd(prefix)}
			_, err := d.client.kv().DeleteRange(ctx, request)
			return err
		})
	})
}
