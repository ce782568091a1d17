package main

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/kube"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

const (
	// agingPeriods is the number of compaction intervals that precede the day.
	agingPeriods = 3
	// agingTxnOps is the size of the transactions that write the history, and the number of hot pods.
	agingTxnOps  = 50
	agingWriters = 8
)

// oldPods are created by age, and newPods by the phase "create". Their keys are interleaved.
func (d *dayLoad) oldPods() []int { return d.order[:d.keys/2] }
func (d *dayLoad) newPods() []int { return d.order[d.keys/2:] }

// age gives the store a history. A fresh store would hide the costs that grow with old versions and deleted keys. The
// last period is not compacted, so reads pass both live and compacted history.
func (d *dayLoad) age(ctx context.Context) error {
	for period := range agingPeriods {
		if period > 0 {
			if err := d.admin.Compact(ctx); err != nil {
				return err
			}
		}
		if err := d.writeHotPods(ctx); err != nil {
			return err
		}
		if err := d.churn(ctx, period); err != nil {
			return err
		}
		if err := complete(ctx, d.updates(d.oldPods())); err != nil {
			return err
		}
	}
	return d.idle(ctx) // otherwise the next phase would pay for this one's background work
}

// writeHotPods gives a few pods many versions. The values are small, or they would exceed etcd's default quota.
func (d *dayLoad) writeHotPods(ctx context.Context) error {
	old := d.oldPods()
	hot := old[:min(agingTxnOps, len(old))]
	write := func(ctx context.Context, _ load.Call) error { return d.pods.WriteSmall(ctx, hot) }
	return complete(ctx, load.Load{Op: write, Clients: agingWriters, Count: d.keys / 10})
}

// churn creates and deletes a key next to each pod.
func (d *dayLoad) churn(ctx context.Context, period int) error {
	batches := slices.Collect(slices.Chunk(d.order, agingTxnOps))
	createAndDelete := func(ctx context.Context, call load.Call) error {
		var puts, deletes []*pb.RequestOp
		for _, pod := range batches[call.Number] {
			key := fmt.Appendf(d.pods.Key(pod), "-job-%d", period)
			puts = append(puts, cluster.PutOp(&pb.PutRequest{Key: key, Value: kube.Value(kube.EventBytes)}))
			deletes = append(deletes, &pb.RequestOp{
				Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}},
			})
		}
		if err := d.commit(ctx, puts); err != nil {
			return err
		}
		return d.commit(ctx, deletes)
	}
	return complete(ctx, load.Load{Op: createAndDelete, Clients: agingWriters, Count: len(batches)})
}

func (d *dayLoad) commit(ctx context.Context, ops []*pb.RequestOp) error {
	_, err := d.Client.KV().Txn(ctx, &pb.TxnRequest{Success: ops})
	return err
}
