package api_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/trace"
)

// meter counts its calls by part and peer.
type meter struct {
	mu    sync.Mutex
	calls map[trace.Part]map[balsa.NodeID]int
}

// Took implements trace.Meter.
func (m *meter) Took(part trace.Part, peer balsa.NodeID, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.calls == nil {
		m.calls = map[trace.Part]map[balsa.NodeID]int{}
	}
	if m.calls[part] == nil {
		m.calls[part] = map[balsa.NodeID]int{}
	}
	if took >= 0 && took < time.Minute { // an implausible duration is not counted, which fails the test
		m.calls[part][peer]++
	}
}

func (m *meter) times(part trace.Part, peer balsa.NodeID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.calls[part][peer]
}

// TestMeter: each member reports how long each step of a write takes, and how fast the others respond, whichever
// member leads.
func TestMeter(t *testing.T) {
	long.Test(t)
	c := newCluster(t, 3)
	for i := range c.nodes {
		c.stop(i)
	}
	meters := make([]meter, len(c.nodes))
	for i := range c.nodes {
		config := c.config(i)
		config.Meter = &meters[i]
		n, err := balsa.Open(t.Context(), config, c.machines[i])
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[i] = n
	}
	leader := c.leader()
	const writes = 10
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// Otherwise the startup entries could be stored after the baseline, and count as writes.
	if _, err := c.nodes[leader].Propose(ctx, 1); err != nil {
		t.Fatal(err)
	}
	for last := c.nodes[leader].Status().LastIndex; c.nodes[leader].Status().DurableIndex < last && ctx.Err() == nil; {
		time.Sleep(time.Millisecond)
	}
	m := &meters[leader]
	parts := []trace.Part{trace.Gathering, trace.Agreeing, trace.Storing}
	before := map[trace.Part]int{}
	for _, part := range parts {
		before[part] = m.times(part, 0)
	}
	for range writes {
		if _, err := c.nodes[leader].Propose(ctx, 1); err != nil {
			t.Fatal(err)
		}
	}
	if c.leader() != leader {
		t.Skip("the leader has changed")
	}
	for _, part := range parts {
		// The local fsync may finish after the quorum, and then one write is not measured.
		if got := m.times(part, 0) - before[part]; got > writes+1 || got < writes/2 {
			t.Errorf("%v was reported %d times for %d writes", part, got, writes)
		}
	}
	await := func(part trace.Part, of int, peer balsa.NodeID, n int) {
		t.Helper()
		for meters[of].times(part, peer) < n {
			if ctx.Err() != nil {
				t.Fatalf("member %d got %d reports of %v for peer %d, want %d",
					of+1, meters[of].times(part, peer), part, peer, n)
			}
			time.Sleep(time.Millisecond)
		}
	}
	for i := range meters {
		self := balsa.NodeID(i + 1)
		for _, part := range []trace.Part{trace.Executing, trace.Syncing, trace.Writing, trace.Saving} {
			await(part, i, 0, 1)
		}
		for peer := balsa.NodeID(1); peer <= 3; peer++ {
			if peer != self {
				await(trace.Ping, i, peer, 2)
			}
			if peer != self && i == leader {
				await(trace.Acknowledging, i, peer, 1)
			}
		}
		if n := len(c.nodes[i].Connections()); n != 2 {
			t.Errorf("member %d has %d connections, not 2", self, n)
		}
		for _, other := range c.nodes[i].Connections() {
			if !other.Connected || other.SentBytes == 0 || other.ReceivedBytes == 0 || other.ReceiveFailures > 0 {
				t.Errorf("member %d: %+v", self, other)
			}
		}
	}
}

// TestMeterOfSnapshots: a member that was down for long is sent a snapshot, and all three members report their snapshot
// durations.
func TestMeterOfSnapshots(t *testing.T) {
	long.Test(t)
	c := newCluster(t, 3, withUnsafeBootstrap) // the third member starts late
	for i := range c.nodes {
		c.stop(i)
	}
	meters := make([]meter, len(c.nodes))
	open := func(i int) {
		config := c.config(i)
		config.Meter, config.SnapshotLogBytes, config.LogTailBytes = &meters[i], 1<<10, 1
		n, err := balsa.Open(t.Context(), config, c.machines[i])
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[i] = n
	}
	open(0)
	open(1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	until := func(what string, done func() bool) {
		t.Helper()
		for !done() {
			if ctx.Err() != nil {
				t.Fatalf("%s: not within a minute", what)
			}
			time.Sleep(time.Millisecond)
		}
	}
	until("both have written snapshots and forgotten the log", func() bool {
		c.add(0, 1)
		return c.nodes[0].Status().FirstIndex > 10 && c.nodes[1].Status().FirstIndex > 10 &&
			meters[0].times(trace.Snapshotting, 0) > 0 && meters[1].times(trace.Snapshotting, 0) > 0
	})
	open(2)
	until("member 3 was sent one", func() bool {
		return meters[2].times(trace.Receiving, 1)+meters[2].times(trace.Receiving, 2) > 0 &&
			meters[0].times(trace.Sending, 3)+meters[1].times(trace.Sending, 3) > 0
	})
}
