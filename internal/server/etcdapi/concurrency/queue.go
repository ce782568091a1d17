// Package concurrency has etcd's recipe for locks and elections: a queue of keys, in which the oldest key holds the
// lock or is the leader. A key is NAME/LEASE, with the lease in hexadecimal, and is deleted with its lease. Clients of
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

// Cluster is the part of the etcd API that queues use.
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

// NewQueue returns the queue with the given name.
func NewQueue(c Cluster, name string) *Queue { return &Queue{c, name + "/"} }

// Keys returns the range that holds the keys of the queue.
func (q *Queue) Keys() (prefix, end []byte) { return []byte(q.prefix), q.end() }

// Place is a waiter's key in a queue.
type Place struct {
	Key      []byte
	Revision int64 // the key's create revision; keys with lower ones are ahead of it in the queue
	Lease    int64
	First    bool               // no key was ahead of it when Join returned
	Found    bool               // the key already existed: a lease has at most one key in a queue
	Value    []byte             // the key's value
	Header   *pb.ResponseHeader // header of Join's response
}

// Join appends a lease's key to the queue, or finds it there. It is idempotent.
func (q *Queue) Join(ctx context.Context, lease int64, value []byte) (*Place, error) {
	p := &Place{Key: fmt.Appendf(nil, "%s%x", q.prefix, lease), Lease: lease, Value: value}
	request := &pb.PutRequest{Key: p.Key, Value: value, Lease: lease}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: p.Key}}}
	first := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: q.first()}}
	r, err := q.cluster.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{createdAt(p.Key, 0)},
		Success: []*pb.RequestOp{put, first}, Failure: []*pb.RequestOp{get, first},
	})
	if err != nil {
		return nil, err
	}
	if len(r.Responses) != 2 {
		return nil, fmt.Errorf("concurrency: got %d responses to two requests", len(r.Responses))
	}
	p.Header, p.Revision = r.Header, r.GetHeader().GetRevision()
	if !r.Succeeded {
		found := r.Responses[0].GetResponseRange().GetKvs()
		if len(found) != 1 {
			return nil, fmt.Errorf("concurrency: %s exists, but was not returned", p.Key)
		}
		p.Revision, p.Found, p.Value = found[0].CreateRevision, true, found[0].Value
	}
	oldest := r.Responses[1].GetResponseRange().GetKvs()
	p.First = len(oldest) == 0 || oldest[0].CreateRevision == p.Revision
	return p, nil
}

// createdAt returns a compare on a key's create revision, which is 0 if the key does not exist.
func createdAt(key []byte, revision int64) *pb.Compare {
	return &pb.Compare{
		Key: key, Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision},
	}
}

// first returns a request for the oldest key of the queue.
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

// Wait returns when no key is ahead of p in the queue. It watches only the preceding key. If all waiters watched the
// first key, each unlock would wake them all.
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

// AwaitRemoval returns nil when p is no longer in the queue. Its key can be deleted while its lease lives.
func (q *Queue) AwaitRemoval(ctx context.Context, p *Place) error {
	for {
		r, err := q.cluster.Range(ctx, &pb.RangeRequest{Key: p.Key})
		if err != nil || len(r.Kvs) == 0 || r.Kvs[0].CreateRevision != p.Revision {
			return err
		}
		if err := q.awaitDelete(ctx, p.Key, r.GetHeader().GetRevision()); err != nil {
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

// Replace sets the value of a waiter's key. It returns ErrNotLeader if the key was deleted.
func (q *Queue) Replace(ctx context.Context, p *Place, value []byte) (*pb.ResponseHeader, error) {
	request := &pb.PutRequest{Key: p.Key, Value: value, Lease: p.Lease}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: request}}
	r, err := q.cluster.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{createdAt(p.Key, p.Revision)}, Success: []*pb.RequestOp{put},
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
	r, err := q.cluster.Txn(ctx, p.deletion())
	return r.GetHeader(), err
}

func (p *Place) deletion() *pb.TxnRequest {
	request := &pb.DeleteRangeRequest{Key: p.Key}
	del := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}}
	return &pb.TxnRequest{Compare: []*pb.Compare{createdAt(p.Key, p.Revision)}, Success: []*pb.RequestOp{del}}
}

// First returns the oldest key of the queue, or none.
func (q *Queue) First(ctx context.Context) (*pb.RangeResponse, error) {
	return q.cluster.Range(ctx, q.first())
}
