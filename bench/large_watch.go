package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// resourceWatch is the watch of an API server's cache. It verifies each event, and records its arrival.
type resourceWatch struct {
	resource *resource
	versions []int64 // of each object, as of the last event
	events   timings
}

// openWatch must be called while no object is written.
func (s *resource) openWatch(ctx context.Context, member int, after int64) (read func() error, _ error) {
	stream, err := pb.NewWatchClient(s.client.conns[member]).Watch(ctx)
	if err != nil {
		return nil, err
	}
	w := &resourceWatch{resource: s}
	for i := range s.objects {
		w.versions = append(w.versions, s.objects[i].version)
	}
	s.watches = append(s.watches, w)
	request := watchPrefix(s.prefix, after)
	request.ProgressNotify = true
	err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}})
	return func() error {
		for {
			response, err := stream.Recv()
			if err == nil {
				err = w.receive(response, time.Now())
			}
			if err != nil {
				return fmt.Errorf("watch %s: %w", s.name, err)
			}
		}
	}, err
}

func (w *resourceWatch) receive(response *pb.WatchResponse, now time.Time) error {
	if response.CompactRevision > 0 {
		return errBehind
	}
	if response.Canceled {
		return fmt.Errorf("the server canceled it: %s", response.CancelReason)
	}
	for _, event := range response.Events {
		object, err := w.resource.objectOf(event.Kv.GetKey())
		if err != nil {
			return err
		}
		if err := w.resource.verify(event.Kv, object, w.versions[object]+1); err != nil {
			return fmt.Errorf("event: %w", err)
		}
		if err := w.resource.verify(event.PrevKv, object, w.versions[object]); err != nil {
			return fmt.Errorf("previous value: %w", err)
		}
		if event.Kv.ModRevision <= w.events.lastRevision() {
			return fmt.Errorf("%w: the event of revision %d is out of order", errWrongResult, event.Kv.ModRevision)
		}
		w.versions[object]++
		w.events.add(timing{done: now, revision: event.Kv.ModRevision})
	}
	return nil
}

// arrival returns when the event of a revision has arrived. Call it after the load has stopped.
func (w *resourceWatch) arrival(revision int64) (_ time.Time, arrived bool) {
	i, found := slices.BinarySearchFunc(w.events.all, revision, func(t timing, revision int64) int {
		return cmp.Compare(t.revision, revision)
	})
	if !found {
		return time.Time{}, false
	}
	return w.events.all[i].done, true
}

// verifyEvents checks that no watch has skipped a write or invented one. Call it after the load has stopped.
func (s *resource) verifyEvents() error {
	for _, w := range s.watches {
		if events, writes := len(w.events.all), len(s.writes.all); events > writes {
			return fmt.Errorf("%w: %d events for %d writes of %s", errWrongResult, events, writes, s.name)
		}
		for _, write := range s.writes.all {
			isDue := write.revision > 0 && write.revision < w.events.lastRevision()
			if _, arrived := w.arrival(write.revision); isDue && !arrived {
				return fmt.Errorf("%w: the watch of %s skipped revision %d", errWrongResult, s.name, write.revision)
			}
		}
	}
	return nil
}

func (s *resource) watchesCaughtUp() bool {
	return !slices.ContainsFunc(s.watches, func(w *resourceWatch) bool {
		return w.events.lastRevision() < s.writes.lastRevision()
	})
}
