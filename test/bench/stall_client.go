package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const (
	stallKeys     = 1000
	stallLeases   = 10 // at each member
	stallLeaseTTL = 5 * time.Second
	// renewalRetry is how long etcd's client waits before it reopens a keepalive stream.
	renewalRetry = 500 * time.Millisecond
)

// stallClient puts keys and holds leases at one member.
type stallClient struct {
	client       *cluster.Client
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
		granted, err := pb.NewLeaseClient(c.client.Conns[0]).LeaseGrant(ctx, grant)
		if err != nil {
			fail(fmt.Errorf("grant a lease: %w", err))
			return
		}
		calls.Go(func() { c.hold(ctx, granted.ID) })
	}
	load.Load{
		Op: c.client.PutAny(stallKeys, valueBytes), Rate: float64(rate), Length: time.Until(c.end),
		Timeout: report.StallTimeout, Observe: c.observe,
		Clients: rate * int(report.StallTimeout/time.Second+1), // no put waits for another to time out
	}.Run(ctx)
}

func (c *stallClient) observe(call load.Call, done time.Time, err error) {
	p := timedPut{sent: call.Due.Sub(c.stallAt), took: done.Sub(call.Due), failed: err != nil}
	if p.failed { // or a quick rejection would look like good service
		p.took = report.StallTimeout
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.puts = append(c.puts, p)
}

// hold renews a lease every third of its TTL. Like etcd's client, it gives up a TTL after the last response.
func (c *stallClient) hold(ctx context.Context, id int64) {
	for time.Now().Before(c.end) {
		valid, cancel := context.WithTimeout(ctx, stallLeaseTTL)
		load.Sleep(valid, stallLeaseTTL/3)
		for !c.renew(valid, id) && valid.Err() == nil {
			load.Sleep(valid, renewalRetry)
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
	stream, err := pb.NewLeaseClient(c.client.Conns[0]).LeaseKeepAlive(ctx)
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
	return load.Millis(took[(len(t)*99-1)/100])
}
