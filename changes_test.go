package balsa

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// TestChangeAtAMemberThatLags: a caller has seen a change end at one member, and asks for another one at a member
// that has not heard of the first. If the caller does not say what its change is based on, it means the members as
// they are. So the change waits until this member knows them. It is not rejected as a change that would undo the
// first.
func TestChangeAtAMemberThatLags(t *testing.T) {
	m := newMail(t)
	leader, lags, _ := m.leader()
	first := leader.Status().Members
	four := append(slices.Clone(first), Member{ID: 4, Address: "n4:1", Learner: true})
	asks := make(chan struct{}, 1)
	m.lose(func(l letter) bool {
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
		t.Fatalf("the member that was told nothing knows %+v", known)
	}
	changed := make(chan error, 1)
	go func() { changed <- lags.ChangeMembers(m.context(), Change{Members: first}) }()
	<-asks
	m.lose(nil)
	if err := <-changed; err != nil {
		t.Error(err)
	}
	if now := lags.Status().Members; len(now) != 3 {
		t.Errorf("the members are %+v", now)
	}
}

// TestChangeEndsWithItsContext: a change waits for a server that never starts. The call returns when its context
// ends, and does not say that the change is made. With Change.Begin it returns as soon as the change has started.
func TestChangeEndsWithItsContext(t *testing.T) {
	m := newMail(t)
	leader, _, _ := m.leader()
	members := append(leader.Status().Members, Member{ID: 4, Address: "n4:1"})
	if err := leader.ChangeMembers(m.context(), Change{Members: members, Begin: true}); err != nil {
		t.Fatalf("to begin: %v", err)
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
	case <-time.After(soon):
		t.Fatal("the context has ended, and the call has not")
	}
}
