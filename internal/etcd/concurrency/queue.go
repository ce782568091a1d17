// Package concurrency has etcd's recipe for locks and elections: a queue of keys, in which the oldest key has the
// lock, or leads. A key is NAME/LEASE, with the lease in hexadecimal, and is deleted with its lease. Clients of
// etcd and of Balsa use the same queues.
//
// Clients use the package over their connections, and the server over its own store.
package concurrency

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Cluster is what queues need of a cluster.
type Cluster interface {
	Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error)
	Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error)
	// Watch calls visit with the changes until visit returns false, and then returns nil. The error is
	// ErrCompacted if some of the changes have been compacted away.
	Watch(ctx context.Context, r *pb.WatchCreateRequest, visit func(*pb.WatchResponse) bool) error
}

// ErrCompacted is returned by Cluster.Watch if the first changes have been compacted away. Read again, and watch
// from there.
var ErrCompacted = errors.New("concurrency: the changes to watch have been compacted away")

// ErrNotLeader is returned by Replace if the key is no longer the one that was put into the queue.
var ErrNotLeader = errors.New("election: not leader")

// Queue is the queue of one lock or election.
type Queue struct {
	cluster Cluster
	prefix  string
}

// NewQueue returns the queue of a name.
func NewQueue(c Cluster, name string) *Queue { return &Queue{c, name + "/"} }

// Keys returns the range that holds the keys of the queue.
func (q *Queue) Keys() (prefix, end []byte) { return []byte(q.prefix), q.end() }

// Place is a key in a queue.
type Place struct {
	Key      []byte
	Revision int64 // the one that created the key; keys with lower ones are before it in the queue
	Lease    int64
	First    bool               // no key was before it when it was put or found
	Found    bool               // the key existed already: a lease has one key in a queue
	Value    []byte             // the key's value
	Header   *pb.ResponseHeader // of the response to Join
}

// Join puts the key of a lease at the end of the queue, or finds it there. Repeating it does no harm.
func (q *Queue) Join(ctx context.Context, lease int64, value []byte) (*Place, error) {
	p := &Place{Key: fmt.Appendf(nil, "%s%x", q.prefix, lease), Lease: lease, Value: value}
	request := &pb.PutRequest{Key: p.Key, Value: value, Lease: lease}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: p.Key}}}
	first := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: q.first()}}
	r, err := q.cluster.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{created(p.Key, 0)},
		Success: []*pb.RequestOp{put, first}, Failure: []*pb.RequestOp{get, first},
	})
	if err != nil {
		return nil, err
	}
	if len(r.Responses) != 2 {
		return nil, fmt.Errorf("concurrency: %d answers to two requests", len(r.Responses))
	}
	p.Header, p.Revision = r.Header, r.GetHeader().GetRevision()
	if !r.Succeeded {
		found := r.Responses[0].GetResponseRange().GetKvs()
		if len(found) != 1 {
			return nil, fmt.Errorf("concurrency: %s is there, and cannot be read", p.Key)
		}
		p.Revision, p.Found, p.Value = found[0].CreateRevision, true, found[0].Value
	}
	oldest := r.Responses[1].GetResponseRange().GetKvs()
	p.First = len(oldest) == 0 || oldest[0].CreateRevision == p.Revision
	return p, nil
}

// created compares the revision that created a key. For a key that does not exist it is 0.
func created(key []byte, revision int64) *pb.Compare {
	return &pb.Compare{
		Key: key, Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision},
	}
}

// first reads the oldest key of the queue.
func (q *Queue) first() *pb.RangeRequest {
	return &pb.RangeRequest{
		Key: []byte(q.prefix), RangeEnd: q.end(), Limit: 1,
		SortOrder: pb.RangeRequest_ASCEND, SortTarget: pb.RangeRequest_CREATE,
	}
}

// end is the first key after all keys with the prefix, whose last byte is a slash.
func (q *Queue) end() []byte {
	end := []byte(q.prefix)
	end[len(end)-1]++
	return end
}

// Wait returns when no key is before p in the queue. It watches only the preceding key. If all waiters
// watched the first key, the end of each lock would wake them all.
func (q *Queue) Wait(ctx context.Context, p *Place) error {
	for {
		r, err := q.cluster.Range(ctx, &pb.RangeRequest{
			Key: []byte(q.prefix), RangeEnd: q.end(), Limit: 1, MaxCreateRevision: p.Revision - 1,
			SortOrder: pb.RangeRequest_DESCEND, SortTarget: pb.RangeRequest_CREATE,
		})
		if err != nil || len(r.Kvs) == 0 {
			return err
		}
		if err := q.awaitDelete(ctx, r.Kvs[0].Key, r.GetHeader().GetRevision()); err != nil {
			return err
		}
	}
}

// awaitDelete returns when a key that existed at a revision has been deleted, or the deletion has been compacted
// away.
func (q *Queue) awaitDelete(ctx context.Context, key []byte, revision int64) error {
	request := &pb.WatchCreateRequest{Key: key, StartRevision: revision + 1}
	err := q.cluster.Watch(ctx, request, func(r *pb.WatchResponse) bool {
		for _, e := range r.Events {
			if e.Type == mvccpb.Event_DELETE {
				return false
			}
		}
		return true
	})
	if errors.Is(err, ErrCompacted) {
		return nil
	}
	return err
}

// Replace sets the value of a waiter's key, and returns ErrNotLeader if the key has gone.
func (q *Queue) Replace(ctx context.Context, p *Place, value []byte) (*pb.ResponseHeader, error) {
	request := &pb.PutRequest{Key: p.Key, Value: value, Lease: p.Lease}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
	r, err := q.cluster.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{created(p.Key, p.Revision)}, Success: []*pb.RequestOp{put},
	})
	if err != nil {
		return nil, err
	}
	if !r.Succeeded {
		return nil, ErrNotLeader
	}
	return r.Header, nil
}

// Leave deletes a waiter's key, if it is still the key that Join returned.
func (q *Queue) Leave(ctx context.Context, p *Place) (*pb.ResponseHeader, error) {
	request := &pb.DeleteRangeRequest{Key: p.Key}
	del := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}}
	r, err := q.cluster.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{created(p.Key, p.Revision)}, Success: []*pb.RequestOp{del},
	})
	return r.GetHeader(), err
}

// First returns the oldest key of the queue, or none.
func (q *Queue) First(ctx context.Context) (*pb.RangeResponse, error) {
	return q.cluster.Range(ctx, q.first())
}
