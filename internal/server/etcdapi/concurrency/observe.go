package concurrency

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Observe calls visit with the first key of the queue, with each change of its value, and with the next first key once
// it is deleted, until visit returns false. It may skip changes in quick succession, but never the last one.
func (q *Queue) Observe(ctx context.Context, visit func(*pb.ResponseHeader, *mvccpb.KeyValue) bool) error {
	for {
		r, err := q.First(ctx)
		if err != nil {
			return err
		}
		header := r.Header
		var leader *mvccpb.KeyValue
		if len(r.Kvs) > 0 {
			leader = r.Kvs[0]
		} else if header, leader, err = q.awaitPut(ctx, r.GetHeader().GetRevision()); err != nil {
			return err
		}
		if leader == nil {
			continue
		}
		if !visit(header, leader) {
			return nil
		}
		if more, err := q.follow(ctx, leader.Key, header.GetRevision(), visit); err != nil || !more {
			return err
		}
	}
}

// awaitPut returns the first key that is put into a queue that was empty at a revision. It returns no key if the queue
// must be read again.
func (q *Queue) awaitPut(
	ctx context.Context, revision int64,
) (header *pb.ResponseHeader, leader *mvccpb.KeyValue, err error) {
	request := &pb.WatchCreateRequest{Key: []byte(q.prefix), RangeEnd: q.end(), StartRevision: revision + 1}
	err = q.cluster.Watch(ctx, request, func(r *pb.WatchResponse) bool {
		for _, e := range r.Events {
			if e.Type == mvccpb.Event_PUT {
				leader = e.Kv
				// This event may have come with later changes. follow reads them from its revision on.
				header = &pb.ResponseHeader{
					ClusterId: r.GetHeader().GetClusterId(), MemberId: r.GetHeader().GetMemberId(),
					RaftTerm: r.GetHeader().GetRaftTerm(), Revision: e.Kv.ModRevision,
				}
				return false
			}
		}
		return true
	})
	if errors.Is(err, ErrCompacted) {
		return nil, nil, nil
	}
	return header, leader, err
}

// follow visits each value of a key after a revision, until the key is deleted. more is false if visit returned false.
func (q *Queue) follow(
	ctx context.Context, key []byte, revision int64, visit func(*pb.ResponseHeader, *mvccpb.KeyValue) bool,
) (more bool, err error) {
	more = true
	err = q.cluster.Watch(ctx, &pb.WatchCreateRequest{Key: key, StartRevision: revision + 1},
		func(r *pb.WatchResponse) bool {
			for _, e := range r.Events {
				if e.Type == mvccpb.Event_DELETE {
					return false
				}
				if more = visit(r.Header, e.Kv); !more {
					return false
				}
			}
			return true
		})
	if errors.Is(err, ErrCompacted) {
		err = nil
	}
	return more, err
}
