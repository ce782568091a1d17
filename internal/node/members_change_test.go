package node

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// TestChangeAtAMemberThatLags: a caller sees a change complete on one member, and requests another on a member that has
// not received the first. Without Change.Base the request refers to the current membership, so it waits until that
// member has caught up. It is not rejected as stale.
func TestChangeAtAMemberThatLags(t *testing.T) {
	synctest.Test(t, testChangeAtAMemberThatLags)
}

func testChangeAtAMemberThatLags(t *testing.T) {
	m := newTestCluster(t)
	leader, lags, _ := m.leader()
	first := leader.Status().Members
	four := append(slices.Clone(first), Member{ID: 4, Address: "n4:1", Learner: true})
	asks := make(chan struct{}, 1)
	m.dropIf(func(l envelope) bool {
		if l.from == lags.config.ID {
			switch l.message.(type) {
			case raft.ReadIndex, raft.ForwardChange:
				signal(asks)
			}
		}
		return l.to == lags.config.ID
	})
	if err := leader.ChangeMembers(m.context(), Change{Members: four}); err != nil {
		t.Fatal(err)
	}
	if known := lags.Status().Members; len(known) != 3 {
		t.Fatalf("the member that received no messages has %+v", known)
	}
	changed := make(chan error, 1)
	go func() { changed <- lags.ChangeMembers(m.context(), Change{Members: first}) }()
	<-asks
	m.dropIf(nil)
	if err := <-changed; err != nil {
		t.Error(err)
	}
	if now := lags.Status().Members; len(now) != 3 {
		t.Errorf("the members are %+v", now)
	}
}

// TestChangeEndsWithItsContext: a change waits for a server that never starts. The call returns an error when its
// context is done. With Change.Begin it returns as soon as the change has started.
func TestChangeEndsWithItsContext(t *testing.T) {
	synctest.Test(t, testChangeEndsWithItsContext)
}

func testChangeEndsWithItsContext(t *testing.T) {
	m := newTestCluster(t)
	leader, _, _ := m.leader()
	members := append(leader.Status().Members, Member{ID: 4, Address: "n4:1"})
	if err := leader.ChangeMembers(m.context(), Change{Members: members, Begin: true}); err != nil {
		t.Fatalf("ChangeMembers with Begin: %v", err)
	}
	members = append(members, Member{ID: 5, Address: "n5:1"})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- leader.ChangeMembers(ctx, Change{Members: members}) }()
	select {
	case err := <-ended:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a change that cannot be made yet: %v", err)
		}
	case <-time.After(waitTimeout):
		t.Fatal("the context has ended, and the call has not")
	}
}
