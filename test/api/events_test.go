package api_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// TestEvents: each member reports the leader and the membership from its first event on, and finally that it has
// stopped. An event's status is never older than the event or an earlier status.
func TestEvents(t *testing.T) { simulated(t, 3, testEvents) }

func testEvents(t *testing.T, c *cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	var loops sync.WaitGroup
	added := make(chan balsa.NodeID, len(c.nodes)) // members that know the fourth one
	for _, n := range c.nodes {
		loops.Go(func() {
			var events []balsa.Event
			var last balsa.Status
			known := false
			for e, status := range n.Events(ctx) {
				if e.Term > status.Term || last.Term > status.Term || last.CommitIndex > status.CommitIndex {
					t.Errorf("member %x: %v, with the status %+v after %+v", last.ID, e, status, last)
				}
				if e.Kind == balsa.EventLeader && e.Term == status.Term && status.Leader != e.Leader && e.Leader != 0 {
					t.Errorf("member %x: %v, and its status names %x", last.ID, e, status.Leader)
				}
				if !known && len(status.Members) == 4 {
					known = true
					added <- status.ID
				}
				events, last = append(events, e), status
			}
			end := events[len(events)-1]
			if events[0].Kind != balsa.EventResync || events[0].Missed != 0 || end.Kind != balsa.EventStopped ||
				!errors.Is(end.Err, balsa.ErrClosed) || last.Stopped == "" || end.Err != n.Err() {
				t.Errorf("member %x: %v, and at last %+v", last.ID, events, last)
			}
			if again := slices.Collect(firsts(n.Events(ctx))); len(again) != 2 || again[1] != end {
				t.Errorf("member %x, after its end: %v", last.ID, again)
			}
		})
	}
	c.add(0, 1)
	four := c.newMember()
	four.Learner = true
	c.mustChange(0, append(slices.Clone(c.members), four)...)
	for range c.nodes {
		select {
		case <-added:
		case <-ctx.Done():
			t.Fatal("a member did not report the fourth member")
		}
	}
	for i := range c.nodes {
		c.stop(i)
	}
	loops.Wait()
	if ctx.Err() != nil {
		t.Error("the loops went on after their members")
	}
}

// firsts returns an iterator over the first value of each pair.
func firsts[A, B any](pairs func(func(A, B) bool)) func(func(A) bool) {
	return func(yield func(A) bool) {
		pairs(func(a A, _ B) bool { return yield(a) })
	}
}

// TestEventsEnd: a loop ends with its context, even without an event.
func TestEventsEnd(t *testing.T) {
	c := newCluster(t, 1)
	c.leader()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for e := range c.nodes[0].Events(ctx) {
		if e.Kind == balsa.EventResync && e.Leader != 1 {
			t.Errorf("the first event does not say who leads: %v", e)
		}
		time.AfterFunc(time.Millisecond, cancel)
	}
	if ctx.Err() == nil {
		t.Error("the loop has ended before its context")
	}
}

// TestProposalsAreCounted: the status counts proposals by their outcome.
func TestProposalsAreCounted(t *testing.T) {
	c := newCluster(t, 1, func(config *balsa.Config) { config.CommandBytesMax = 3 })
	for _, command := range []int{1, 22, 333, 4444} {
		_, err := c.nodes[0].Propose(t.Context(), command)
		if (err != nil) != (command == 4444) {
			t.Errorf("%d: %v", command, err)
		}
	}
	if got := c.nodes[0].Status().Proposals; got != (balsa.Proposals{Applied: 3, Refused: 1}) {
		t.Errorf("counted %+v", got)
	}
}
