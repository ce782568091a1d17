package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

// What a follower misses in the part "catch-up", and the puts per second at the leader while it catches up.
const (
	catchUpPuts, catchUpValueBytes = 2000, 6000
	catchUpRate                    = 50
)

const (
	valPause = "write pause, ms"
	// failoverRate is the puts per second of a failover. It sets the resolution of the pause.
	failoverRate = 500
)

// catchUp restarts a follower that has missed some puts, and measures until it has applied them.
func (s slowPart) catchUp(ctx context.Context, r *loadRun) error {
	const follower = 1
	member, leader := r.Members[follower], r.Client.At(0)
	if err := member.Stop(syscall.SIGKILL); err != nil {
		return err
	}
	missed := cluster.Fill{Puts: catchUpPuts, Size: catchUpValueBytes, PerTxn: 1, Clients: 128}
	if err := leader.Fill(ctx, missed); err != nil {
		return err
	}
	last, err := r.Client.Status(ctx, 0)
	if err != nil {
		return err
	}
	var took time.Duration
	puts := load.Load{Op: leader.PutAny(uint64(r.keys), r.size), Clients: r.concurrent, Rate: catchUpRate}
	result, err := puts.During(ctx, func() error {
		start := time.Now()
		if err := member.Start(ctx); err != nil {
			return err
		}
		err := member.Await(ctx, func(ctx context.Context) error { return r.awaitIndex(ctx, follower, last.RaftIndex) })
		took = time.Since(start)
		return err
	})
	if err := cmp.Or(err, r.checkLeader(ctx), r.Members.CheckProxied(), s.checkTransfer(took)); err != nil {
		return err
	}
	r.results.AddAll(report.Section{Title: s.title}, r.server.Name,
		report.Figures{report.Seconds: took.Seconds(), report.P99: result.P99us})
	return s.recordDelays(r)
}

// checkTransfer fails if a catch-up was faster than the link. The puts meanwhile overwrite few of the missed values.
func (s slowPart) checkTransfer(took time.Duration) error {
	least := load.Seconds(0.9 * 8 * catchUpPuts * catchUpValueBytes / s.link.BitsPerSecond)
	if took < least {
		return fmt.Errorf("the catch-up took %v, less than the %v that the link needs: check that the member has "+
			"received its entries through the proxy", took, least)
	}
	return nil
}

// awaitIndex waits until a member has applied an entry. A read would not show that, because a member may forward it.
func (r *loadRun) awaitIndex(ctx context.Context, member int, index uint64) error {
	for {
		response, err := r.Client.Status(ctx, member)
		if response.GetRaftAppliedIndex() >= index {
			return nil
		}
		if ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		load.Sleep(ctx, 10*time.Millisecond)
	}
}

// failover stops the leader, and measures the longest time in which no put at the followers succeeds.
func (s slowPart) failover(ctx context.Context, r *loadRun) error {
	const timeout = time.Second // a put that was forwarded to the stopped leader may get no response
	var pauses load.Pauses
	puts := load.Load{
		Op: r.Client.At(1, 2).PutAny(uint64(r.keys), r.size), Rate: failoverRate, Clients: failoverRate + 100,
		Timeout: timeout, Observe: pauses.Observe,
	}
	stop := puts.Start(ctx)
	load.Sleep(ctx, max(r.warmUp, 100*time.Millisecond))
	err := r.checkLeader(ctx)
	if err == nil && pauses.Last().IsZero() {
		err = errors.New("no put succeeded before the failover: raise -warm-up")
	}
	if err == nil {
		err = stopAndAwaitPuts(ctx, r.Members[0], s.signal, &pauses)
	}
	result := stop()
	if err != nil {
		return err
	}
	r.results.AddAll(report.Section{Title: s.title}, r.server.Name,
		report.Figures{valPause: load.Millis(pauses.Longest), "failed puts": float64(result.Failed)})
	return nil
}

func stopAndAwaitPuts(ctx context.Context, leader *cluster.Member, signal syscall.Signal, pauses *load.Pauses) error {
	if err := leader.Stop(signal); err != nil {
		return err
	}
	// Puts that the old leader has committed may still succeed just after its exit.
	resumed := time.Now().Add(100 * time.Millisecond)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for pauses.Last().Before(resumed) {
		if ctx.Err() != nil {
			return fmt.Errorf("no put succeeded after the failover: %w", ctx.Err())
		}
		load.Sleep(ctx, 10*time.Millisecond)
	}
	return nil
}
