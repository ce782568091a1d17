package balsa

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// TestSlowLoop: a loop over the events of ten thousand groups stands still while each of them has some. It keeps few of
// them. When it resumes it gets each group's current state, once, and how many events are left out; then comes what is
// new. A group that has stopped meanwhile says so.
func TestSlowLoop(t *testing.T) {
	const groups, rounds = 10_000, 3
	f, terms := newFeed(), make([]Term, groups+1)
	var sources []*source
	for g := range raft.GroupID(groups) {
		s := &source{group: g + 1, status: func() Status { return Status{Term: terms[g+1]} }}
		sources = append(sources, s)
		f.join(s)
	}
	elect := func(g raft.GroupID) {
		terms[g]++
		f.notice(g, host.Notice{Kind: host.NoticeLeader, Term: terms[g], Leader: 1})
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
			continue // how each group is at the start
		}
		if met == groups {
			for range rounds {
				for g := range raft.GroupID(groups) {
					elect(g + 1)
				}
			}
			f.stop(sources[6], ErrClosed)
			elect(1)
			if kept := len(f.ofAll[0].queue); kept > eventsMax {
				t.Fatalf("%d events are kept for a loop that stands still", kept)
			}
			continue
		}
		switch {
		case status.Term < e.Term:
			t.Fatalf("%v came before its status: term %d", e, status.Term)
		case e.Kind == EventNow:
			events += e.Missed
		case e.Kind == EventStopped:
			stopped++
			if e.Group != 7 || !errors.Is(e.Err, ErrClosed) {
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
	if len(f.ofAll) > 0 {
		t.Error("the feed still knows a loop that has ended")
	}
}
