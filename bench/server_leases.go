package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	leaseSeconds = 60
	leaseStreams = 10
)

// leases keeps many leases alive through a follower. Like clientv3, it renews each one after a third of its TTL.
func (r *loadRun) leases(ctx context.Context) error {
	count := r.scaled(100_000)
	client := pb.NewLeaseClient(r.client.conns[1])
	if err := forEach(count, 256, func(i int) error {
		_, err := client.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(i + 1), TTL: leaseSeconds})
		return err
	}); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var renewed atomic.Int64
	for s := range leaseStreams {
		stream, err := client.LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		go sendKeepAlives(ctx, stream, s, count)
		go func() { fail(countRenewals(stream, &renewed)) }()
	}
	sleep(ctx, 4*r.warmUp) // lets background work from the grants finish
	profiled := r.startProfiles(ctx)
	cpu, before, start := r.cpu(), renewed.Load(), time.Now()
	if sleep(ctx, r.length); ctx.Err() != nil {
		return context.Cause(ctx)
	}
	seconds := time.Since(start).Seconds()
	r.record("renewals per second", float64(renewed.Load()-before)/seconds)
	r.record("CPU cores of all members", (r.cpu()-cpu).Seconds()/seconds)
	r.record("resident memory of the leader, MiB", r.members[0].residentMiB())
	return profiled()
}

// sendKeepAlives renews one stream's share of the leases at an even rate, until ctx ends.
func sendKeepAlives(ctx context.Context, stream pb.Lease_LeaseKeepAliveClient, first, count int) {
	for start, i := time.Now(), first; ctx.Err() == nil; sleep(ctx, 100*time.Millisecond) {
		for due := int(time.Since(start).Seconds() * float64(count) / (leaseSeconds / 3)); i <= due; i += leaseStreams {
			if stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(i%count + 1)}) != nil {
				return // Recv returns the reason
			}
		}
	}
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
