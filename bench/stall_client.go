package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	stallTimeout  = 5 * time.Second // of a put, as in etcdctl
	stallKeys     = 1000
	stallLeases   = 10 // at each member
	stallLeaseTTL = 5 * time.Second
	// renewalRetry is how long etcd's client waits before it reopens a keepalive stream.
	renewalRetry = 500 * time.Millisecond
)

// stallClient puts keys and holds leases at one member.
type stallClient struct {
	conn         *grpc.ClientConn
	stallAt, end time.Time
	lost         atomic.Int64 // leases

	mu   sync.Mutex
	puts timeline
}

// run sends puts in an open loop. A closed loop would send none while one hangs, and so hide the stall.
func (c *stallClient) run(ctx context.Context, rate int, fail func(error)) {
	var calls sync.WaitGroup
	defer calls.Wait()
	grant := &pb.LeaseGrantRequest{TTL: int64(stallLeaseTTL.Seconds())}
	for range stallLeases {
		granted, err := pb.NewLeaseClient(c.conn).LeaseGrant(ctx, grant)
		if err != nil {
			fail(fmt.Errorf("grant a lease: %w", err))
			return
		}
		calls.Go(func() { c.hold(ctx, granted.ID) })
	}
	for due := time.Now(); due.Before(c.end) && ctx.Err() == nil; due = due.Add(time.Second / time.Duration(rate)) {
		sleep(ctx, time.Until(due))
		calls.Go(func() { c.put(ctx) })
	}
}

func (c *stallClient) put(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	request := &pb.PutRequest{Key: appendStoreKey(nil, rand.Uint64N(stallKeys)), Value: randomValue(valueBytes)}
	sent := time.Now()
	_, err := pb.NewKVClient(c.conn).Put(ctx, request)
	p := timedPut{sent: sent.Sub(c.stallAt), took: time.Since(sent), failed: err != nil}
	if p.failed { // or a quick rejection would look like good service
		p.took = stallTimeout
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.puts = append(c.puts, p)
}

// hold renews a lease every third of its TTL. Like etcd's client, it gives up a TTL after the last response.
func (c *stallClient) hold(ctx context.Context, id int64) {
	for time.Now().Before(c.end) {
		valid, cancel := context.WithTimeout(ctx, stallLeaseTTL)
		sleep(valid, stallLeaseTTL/3)
		for !c.renew(valid, id) && valid.Err() == nil {
			sleep(valid, renewalRetry)
		}
		isLost := valid.Err() != nil
		cancel()
		if isLost {
			c.lost.Add(1)
			return
		}
	}
}

func (c *stallClient) renew(ctx context.Context, id int64) bool {
	stream, err := pb.NewLeaseClient(c.conn).LeaseKeepAlive(ctx)
	if err != nil || stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) != nil {
		return false
	}
	response, err := stream.Recv()
	return err == nil && response.TTL > 0
}

type timedPut struct {
	sent   time.Duration // relative to the start of the stall
	took   time.Duration
	failed bool
}

// timeline is puts in any order.
type timeline []timedPut

// between returns the puts that were sent in [from, to).
func (t timeline) between(from, to time.Duration) (some timeline) {
	for _, p := range t {
		if from <= p.sent && p.sent < to {
			some = append(some, p)
		}
	}
	return some
}

func (t timeline) failed() (n int) {
	for _, p := range t {
		if p.failed {
			n++
		}
	}
	return n
}

func (t timeline) p99Millis() float64 {
	if len(t) == 0 {
		return 0
	}
	took := make([]time.Duration, len(t))
	for i, p := range t {
		took[i] = p.took
	}
	slices.Sort(took)
	return us(took[(len(t)*99-1)/100]) / 1000
}
