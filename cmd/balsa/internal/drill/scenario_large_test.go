package drill

import (
	"context"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// largeKeys make a response of largeBytes. No call of a scenario changes them.
	largeKeys, largeBytes = 25, 200_000
	// largePrefix starts the kind of each large read.
	largePrefix     = "large "
	largeStreamKind = largePrefix + "range stream"
)

func (r result) isLargeRead() bool { return strings.HasPrefix(r.Kind, largePrefix) }

// scheduleLargeReads takes 2 MB per second.
func (c *caller) scheduleLargeReads(random *rand.Rand) {
	requests := []request{c.largeRange(false), c.largeRange(true), c.largeTxn(), c.largeStream()}
	for at := tick; at < c.run.length(); at += callInterval {
		r, deadline := requests[random.IntN(len(requests))], deadlines[random.IntN(len(deadlines))]
		c.schedule(at+below(random, callInterval-time.Millisecond), r, deadline)
	}
}

func largeRequest(serializable bool) *pb.RangeRequest {
	return &pb.RangeRequest{Key: coldKey(0), RangeEnd: coldKey(largeKeys), Serializable: serializable}
}

func (c *caller) largeRange(serializable bool) request {
	kind, floor := largePrefix+"range", &c.revision
	if serializable {
		kind, floor = largePrefix+"serializable range", &c.seen
	}
	return request{kind, floor, func(ctx context.Context) (response, error) {
		return pb.NewKVClient(c.conn).Range(ctx, largeRequest(serializable))
	}}
}

func (c *caller) largeTxn() request {
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: largeRequest(false)}}
	return request{largePrefix + "txn", &c.revision, func(ctx context.Context) (response, error) {
		return pb.NewKVClient(c.conn).Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{get}})
	}}
}

func (c *caller) largeStream() request {
	return request{largeStreamKind, &c.revision, func(ctx context.Context) (response, error) {
		stream, err := pb.NewKVClient(c.conn).RangeStream(ctx, largeRequest(false))
		var last *pb.RangeResponse
		keys := 0
		for err == nil {
			var part *pb.RangeStreamResponse
			if part, err = stream.Recv(); err == nil {
				last = part.RangeResponse
				keys += len(last.Kvs)
			}
		}
		if err != io.EOF {
			return nil, err
		}
		if keys != largeKeys {
			c.fail(consistent, "a range stream at %s returns %d of %d keys", c.host, keys, largeKeys)
		}
		return last, nil
	}}
}
