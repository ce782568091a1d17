package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
)

// ErrBehind is the error of a watch whose next events were compacted.
var ErrBehind = errors.New("the watch fell behind a compaction")

// WatchRequest returns a request to watch the keys with a prefix after a revision, with their previous values.
func WatchRequest(prefix string, after int64) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{
		Key: []byte(prefix), RangeEnd: cluster.PrefixEnd(prefix), StartRevision: after + 1, PrevKv: true,
	}
}

// Watch is the watch of an API server's cache. It verifies each event, and records its arrival.
type Watch struct {
	owner    *Resource
	versions []int64 // of each object, as of the last event
	events   Timings
}

// OpenWatch adds to Watches, and returns a function that reads the watch until it fails.
// It must be called while no object is written.
func (r *Resource) OpenWatch(ctx context.Context, member int, after int64) (read func() error, _ error) {
	stream, err := pb.NewWatchClient(r.Client.Conns[member]).Watch(ctx)
	if err != nil {
		return nil, err
	}
	w := &Watch{owner: r}
	for i := range r.objects {
		w.versions = append(w.versions, r.objects[i].version)
	}
	r.Watches = append(r.Watches, w)
	request := WatchRequest(r.Prefix, after)
	request.ProgressNotify = true
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}})
	return func() error {
		for {
			response, err := stream.Recv()
			if err == nil {
				err = w.receive(response, time.Now())
			}
			if err != nil {
				return fmt.Errorf("watch %s: %w", r.Name, err)
			}
		}
	}, err
}

func (w *Watch) receive(response *pb.WatchResponse, now time.Time) error {
	if response.CompactRevision > 0 {
		return ErrBehind
	}
	if response.Canceled {
		return fmt.Errorf("the server canceled it: %s", response.CancelReason)
	}
	for _, event := range response.Events {
		object, err := w.owner.objectOf(event.Kv.GetKey())
		if err != nil {
			return err
		}
		if err := w.owner.verify(event.Kv, object, w.versions[object]+1); err != nil {
			return fmt.Errorf("event: %w", err)
		}
		if err := w.owner.verify(event.PrevKv, object, w.versions[object]); err != nil {
			return fmt.Errorf("previous value: %w", err)
		}
		if event.Kv.ModRevision <= w.events.lastRevision() {
			return fmt.Errorf("%w: the event of revision %d is out of order", ErrWrongResult, event.Kv.ModRevision)
		}
		w.versions[object]++
		w.events.Add(Timing{Done: now, Revision: event.Kv.ModRevision})
	}
	return nil
}

// Arrival returns when the event of a revision has arrived. Call it after the load has stopped.
func (w *Watch) Arrival(revision int64) (_ time.Time, arrived bool) {
	i, found := slices.BinarySearchFunc(w.events.All, revision, func(t Timing, revision int64) int {
		return cmp.Compare(t.Revision, revision)
	})
	if !found {
		return time.Time{}, false
	}
	return w.events.All[i].Done, true
}

// VerifyEvents checks that no watch has skipped a write or invented one. Call it after the load has stopped.
func (r *Resource) VerifyEvents() error {
	for _, w := range r.Watches {
		events, writes := len(w.events.All), len(r.Writes.All)
		if events > writes {
			return fmt.Errorf("%w: %d events for %d writes of %s", ErrWrongResult, events, writes, r.Name)
		}
		for _, write := range r.Writes.All {
			isDue := write.Revision > 0 && write.Revision < w.events.lastRevision()
			_, arrived := w.Arrival(write.Revision)
			if isDue && !arrived {
				return fmt.Errorf("%w: the watch of %s skipped revision %d", ErrWrongResult, r.Name, write.Revision)
			}
		}
	}
	return nil
}

// WatchesCaughtUp reports whether each watch has received the latest of Writes.
func (r *Resource) WatchesCaughtUp() bool {
	return !slices.ContainsFunc(r.Watches, func(w *Watch) bool {
		return w.events.lastRevision() < r.Writes.lastRevision()
	})
}

// Timing records a request or an event.
type Timing struct {
	Due, Done  time.Time
	Revision   int64 // zero if the request has failed or was abandoned
	ClosedLoop bool
}

// Timings are evaluated after the load, so that a late response counts in the phase in which its request was due.
type Timings struct {
	mu       sync.Mutex
	All      []Timing // read it after the load has stopped
	revision int64
}

// Add may be called concurrently.
func (t *Timings) Add(one Timing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.All = append(t.All, one)
	t.revision = max(t.revision, one.Revision)
}

func (t *Timings) lastRevision() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.revision
}
