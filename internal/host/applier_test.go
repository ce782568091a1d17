package host

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// blocker is a state machine that blocks in one of its methods until it is released.
type blocker struct {
	recorder
	in      string
	entered chan struct{} // closed when it blocks
	letGo   chan struct{}
}

func newBlocker(in string) *blocker {
	return &blocker{in: in, entered: make(chan struct{}), letGo: make(chan struct{})}
}

func (b *blocker) block(in string) {
	if b.in == in {
		b.in = ""
		close(b.entered)
		<-b.letGo
	}
}

func (b *blocker) Apply(batch []Entry) error {
	b.block("Apply")
	return b.recorder.Apply(batch)
}

func (b *blocker) Snapshot() (func(io.Writer) error, error) {
	b.block("Snapshot")
	write, err := b.recorder.Snapshot()
	return func(w io.Writer) error {
		b.block("the writing of a snapshot")
		return write(w)
	}, err
}

func (b *blocker) Restore(r io.Reader) error {
	b.block("Restore")
	return b.recorder.Restore(r)
}

// startHost opens a host that leads all its single-member groups, with real goroutines and fast ticks.
func startHost(t testing.TB, c *cluster) *Host {
	m := c.member(1)
	m.starts++
	config := m.config()
	config.Tick = time.Millisecond
	h, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	h.Connect(nullTransport{})
	h.Start()
	return h
}

// TestABlockedMachineStopsNoOtherGroup: wherever a state machine blocks, other groups still apply commands, take
// snapshots, join and leave.
func TestABlockedMachineStopsNoOtherGroup(t *testing.T) {
	c := newCluster(t, 1)
	c.compaction = CompactionOptions{LogBytes: 1, TailBytes: 1} // a snapshot after each command
	h := startHost(t, c)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	join := func(id raft.GroupID, m Machine) *Group {
		t.Helper()
		g, err := h.Join(id, c.raft, m)
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	wait := func(done <-chan struct{}) {
		t.Helper()
		select {
		case <-done:
		case <-ctx.Done():
			t.Fatal("nothing happens")
		}
	}
	await := func(size func() int64, before int64) { // a snapshot
		t.Helper()
		for size() == before {
			if ctx.Err() != nil {
				t.Fatal("no snapshot is taken")
			}
			time.Sleep(time.Millisecond)
		}
	}
	first := join(1, &recorder{})
	if _, err := first.Do(ctx, newProposal("x")); err != nil {
		t.Fatal(err)
	}
	await(first.snapshots.size.Load, 0)
	wait(first.Leave().Done())

	var blocked []*blocker
	var groups []*Group
	for i, in := range []string{"Apply", "Snapshot", "the writing of a snapshot"} {
		b, id := newBlocker(in), raft.GroupID(10+i)
		blocked, groups = append(blocked, b), append(groups, join(id, b))
		if err := groups[i].Propose(newProposal("x")); err != nil {
			t.Fatal(err)
		}
		wait(b.entered)
	}
	restores := newBlocker("Restore")
	blocked = append(blocked, restores)
	joined := make(chan *Group)
	go func() {
		g, _ := h.Join(1, c.raft, restores)
		joined <- g
	}()
	wait(restores.entered)

	other := join(2, &recorder{})
	for i := range 5 {
		before := other.snapshots.size.Load()
		if _, err := other.Do(ctx, newProposal(fmt.Sprint("command ", i))); err != nil {
			t.Fatalf("another group: %v", err)
		}
		await(other.snapshots.size.Load, before)
	}
	leaving := groups[0].Leave()
	wait(other.Leave().Done())
	expect(t, "a group left while its state machine blocks", isClosed(leaving.Done()), false)
	for _, b := range blocked {
		close(b.letGo)
	}
	groups = append(groups, <-joined)
	for _, g := range groups {
		wait(g.Leave().Done())
	}
	if err := h.Close(); err != nil {
		t.Error(err)
	}
}
