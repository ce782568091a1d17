package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

const (
	leaseSeconds = 60
	leaseStreams = 10
)

// leases keeps many leases alive through a follower. Like clientv3, it renews each one after a third of its TTL.
func (r *loadRun) leases(ctx context.Context) error {
	count := r.scaled(100_000)
	client := pb.NewLeaseClient(r.Client.Conns[1])
	grant := func(ctx context.Context, call load.Call) error {
		_, err := client.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(call.Number + 1), TTL: leaseSeconds})
		return err
	}
	if err := complete(ctx, load.Load{Op: grant, Clients: 256, Count: count}); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var renewed atomic.Int64
	streams := make([]pb.Lease_LeaseKeepAliveClient, leaseStreams)
	for i := range streams {
		stream, err := client.LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		streams[i] = stream
		go func() { fail(countRenewals(stream, &renewed)) }()
	}
	_, err := keepAlives(streams, count).During(ctx, func() error { return r.measureRenewals(ctx, &renewed) })
	return err
}

func (r *loadRun) measureRenewals(ctx context.Context, renewed *atomic.Int64) error {
	load.Sleep(ctx, 4*r.warmUp) // lets background work from the grants finish
	profiled := r.startProfiles(ctx)
	cpu, before := r.Members.CPU(), renewed.Load()
	start := time.Now()
	load.Sleep(ctx, r.length)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	seconds := time.Since(start).Seconds()
	r.record("renewals per second", float64(renewed.Load()-before)/seconds)
	r.record("CPU cores of all members", (r.Members.CPU()-cpu).Seconds()/seconds)
	r.record("resident memory of the leader, MiB", r.Members[0].MiB(cluster.Resident))
	return profiled()
}

// keepAlives returns a load that renews the leases at an even rate, in batches. Each client has a stream.
func keepAlives(streams []pb.Lease_LeaseKeepAliveClient, leases int) load.Load {
	const batchesPerSecond = 100
	const batchesPerCycle = batchesPerSecond * leaseSeconds / 3
	send := func(_ context.Context, call load.Call) error {
		batch := call.Number % batchesPerCycle
		for i := batch * leases / batchesPerCycle; i < (batch+1)*leases/batchesPerCycle; i++ {
			if err := streams[call.Client].Send(&pb.LeaseKeepAliveRequest{ID: int64(i + 1)}); err != nil {
				return nil // Recv returns the reason
			}
		}
		return nil
	}
	return load.Load{Op: send, Clients: len(streams), Rate: batchesPerSecond}
}

func countRenewals(stream pb.Lease_LeaseKeepAliveClient, renewed *atomic.Int64) error {
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		if response.TTL != leaseSeconds {
			return fmt.Errorf("lease %d was renewed for %d s, want %d", response.ID, response.TTL, leaseSeconds)
		}
		renewed.Add(1)
	}
}
