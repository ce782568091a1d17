package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// TestSlowLoop: an Events loop over ten thousand groups stalls while each group publishes events, and few are buffered.
// When it resumes, it gets one EventResync per group with the number of dropped events, and then new events. A group
// that stopped meanwhile reports EventStopped.
func TestSlowLoop(t *testing.T) {
	const groups, rounds = 10_000, 3
	f, terms := newFeed(), make([]Term, groups+1)
	var sources []*source
	closed := make(chan struct{})
	close(closed)
	for g := range raft.GroupID(groups) {
		s := &source{group: g + 1, status: func() Status { return Status{Term: terms[g+1]} }, done: closed}
		sources = append(sources, s)
		f.addSource(s)
	}
	elect := func(g raft.GroupID) {
		terms[g]++
		f.publishNotice(g, host.Notice{Kind: host.NoticeLeader, Term: terms[g], Leader: 1})
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	met, events, stopped := 0, 0, 0
	last := map[raft.GroupID]time.Time{}
	for e, status := range f.events(ctx, nil) {
		if e.At.Before(last[e.Group]) {
			t.Fatalf("group %d: %v comes after what happened later", e.Group, e)
		}
		last[e.Group] = e.At
		if met++; met < groups {
			continue // the group's initial EventResync
		}
		if met == groups {
			for range rounds {
				for g := range raft.GroupID(groups) {
					elect(g + 1)
				}
			}
			f.stop(sources[6], host.ErrClosed)
			elect(1)
			if kept := len(f.allSubscribers[0].queue); kept > eventsMax {
				t.Fatalf("%d events are kept for a loop that stands still", kept)
			}
			continue
		}
		switch {
		case status.Term < e.Term:
			t.Fatalf("%v came before its status: term %d", e, status.Term)
		case e.Kind == EventResync:
			events += e.Missed
		case e.Kind == EventStopped:
			stopped++
			if e.Group != 7 || !errors.Is(e.Err, host.ErrClosed) {
				t.Errorf("group %d has stopped: %v", e.Group, e)
			}
		default:
			events++
		}
		if events == groups*rounds+1 && stopped == 1 {
			cancel()
		}
	}
	if got := met - groups; got < groups || got > groups+eventsMax+1 {
		t.Errorf("%d events instead of %d", got, events)
	}
	if len(f.allSubscribers) > 0 {
		t.Error("the feed still knows a loop that has ended")
	}
}
