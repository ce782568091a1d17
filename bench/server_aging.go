package main

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// agingPeriods is the number of compaction intervals that precede the day.
	agingPeriods = 3
	// agingTxnOps is the size of the transactions that write the history, and the number of hot objects.
	agingTxnOps  = 50
	agingWriters = 8
)

// oldObjects are created by age, and newObjects by the phase "create". Their keys are interleaved.
func (d *dayLoad) oldObjects() []int { return d.order[:d.keys/2] }
func (d *dayLoad) newObjects() []int { return d.order[d.keys/2:] }

// age gives the store a history. A fresh store would hide the costs that grow with old versions and deleted keys. The
// last period is not compacted, so reads pass both live and compacted history.
func (d *dayLoad) age(ctx context.Context) error {
	for period := range agingPeriods {
		if period > 0 {
			if err := d.compactHistory(ctx); err != nil {
				return err
			}
		}
		if err := d.writeHotObjects(ctx); err != nil {
			return err
		}
		if err := d.churn(ctx, period); err != nil {
			return err
		}
		if err := d.write(ctx, d.oldObjects()); err != nil {
			return err
		}
	}
	return d.idle(ctx) // otherwise the next phase would pay for this one's background work
}

// writeHotObjects gives a few objects many versions. The values are small, or they would exceed etcd's default quota.
func (d *dayLoad) writeHotObjects(ctx context.Context) error {
	old := d.oldObjects()
	hot := old[:min(agingTxnOps, len(old))]
	return forEach(d.keys/10, agingWriters, func(int) error {
		var puts []*pb.RequestOp
		for _, object := range hot {
			puts = append(puts, putOp(&pb.PutRequest{Key: objectKey(object), Value: objectValue(eventBytes)})...)
		}
		return d.commit(ctx, puts)
	})
}

// churn creates and deletes a key next to each object.
func (d *dayLoad) churn(ctx context.Context, period int) error {
	batches := slices.Collect(slices.Chunk(d.order, agingTxnOps))
	return forEach(len(batches), agingWriters, func(i int) error {
		var puts, deletes []*pb.RequestOp
		for _, object := range batches[i] {
			key := fmt.Appendf(objectKey(object), "-job-%d", period)
			puts = append(puts, putOp(&pb.PutRequest{Key: key, Value: objectValue(eventBytes)})...)
			deletes = append(deletes, &pb.RequestOp{
				Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}},
			})
		}
		if err := d.commit(ctx, puts); err != nil {
			return err
		}
		return d.commit(ctx, deletes)
	})
}

func (d *dayLoad) commit(ctx context.Context, ops []*pb.RequestOp) error {
	_, err := d.client.kv().Txn(ctx, &pb.TxnRequest{Success: ops})
	return err
}
