package drill

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
)

const (
	callInterval = tick // at each client
	longDeadline = 90 * time.Second
)

var deadlines = []time.Duration{2 * time.Second, requestTimeout, 10 * time.Second, longDeadline}

// schedule sends a request at a time of the scenario, whether or not earlier ones have finished.
func (c *caller) schedule(at time.Duration, r request, deadline time.Duration) {
	deadline = min(deadline, c.run.length()+settleTime-at) // or a call that hangs would have no result
	c.run.at(at, func() {
		got := result{Kind: r.kind, Sent: at, Deadline: deadline}
		if err := c.call(r, deadline).err; err != nil {
			got.Error = status.Convert(err).Message()
		}
		c.note(fmt.Sprintf("%s sent at %v with a deadline of %v", r.kind, at, deadline), got)
	})
}

func (r *scenarioRun) length() time.Duration { return r.end.Sub(r.started) }

func below(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit))).Truncate(time.Millisecond)
}

// scheduleCalls spreads the cold keys over the scenario, so that the store reads its disk until the end.
func (c *caller) scheduleCalls(random *rand.Rand) {
	for at := tick; at < c.run.length(); at += callInterval {
		i := int(coldKeys / 2 * at / c.run.length())
		read, written := coldKey(i), coldKey(coldKeys/2+i)
		requests := []request{
			c.put(written), c.put(written), c.txn(read, written), c.delete(written, nil), c.grant(time.Hour),
			c.linearizableGet(read), c.serializableGet(read), c.createWatch(read),
		}
		r, deadline := requests[random.IntN(len(requests))], deadlines[random.IntN(len(deadlines))]
		c.schedule(at+below(random, callInterval), r, deadline)
	}
}

func (c *caller) txn(read, written []byte) request {
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: read}}}
	txn := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: read, Result: pb.Compare_GREATER, Target: pb.Compare_VERSION}},
		Success: []*pb.RequestOp{get, putZeros(written, 1)},
	}
	return request{"txn", &c.revision, func(ctx context.Context) (response, error) {
		return pb.NewKVClient(c.conn).Txn(ctx, txn)
	}}
}

func (c *caller) delete(key, end []byte) request {
	return request{"delete", &c.revision, func(ctx context.Context) (response, error) {
		r, err := pb.NewKVClient(c.conn).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: true})
		if err == nil && int(r.Deleted) != len(r.PrevKvs) {
			c.fail(consistent, "a delete at %s returns %d of %d values", c.host, len(r.PrevKvs), r.Deleted)
		}
		return r, err
	}}
}

func (c *caller) grant(ttl time.Duration) request {
	return request{"lease grant", new(int64), func(ctx context.Context) (response, error) {
		return pb.NewLeaseClient(c.conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(ttl.Seconds())})
	}}
}

// createWatch has a floor, because a watch that starts below it would deliver events from before its creation.
func (c *caller) createWatch(key []byte) request {
	return request{"watch creation", &c.seen, func(ctx context.Context) (response, error) {
		if err := c.logIn(ctx); err != nil {
			return nil, err
		}
		stream, err := c.openWatch(ctx, &pb.WatchCreateRequest{Key: key})
		if err != nil {
			return nil, err
		}
		r, err := stream.Recv()
		if r.GetCanceled() {
			return nil, errors.New("canceled: " + r.CancelReason)
		}
		return r, err
	}}
}

// retention is the age of the revision that a compaction keeps. The clients compact in turn, one per retention.
const retention = 5 * time.Second

func (c *caller) scheduleCompactions() {
	for at := time.Second + time.Duration(c.member)*retention; at+retention < c.run.length(); at += 3 * retention {
		c.run.at(at, func() { c.schedule(at+retention, c.compact(c.latestRevision()), longDeadline) })
	}
}

func (w *workload) latestRevision() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.revision
}

func (c *caller) compact(revision int64) request {
	return request{"compaction", new(int64), func(ctx context.Context) (response, error) {
		r, err := pb.NewKVClient(c.conn).Compact(ctx, &pb.CompactionRequest{Revision: revision})
		if errors.Is(err, rpctypes.ErrGRPCCompacted) { // a later one has overtaken it
			return r, nil
		}
		return r, err
	}}
}
