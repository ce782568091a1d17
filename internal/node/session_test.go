package node

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// oneTry is a context that expires between a command's first and second attempts.
type oneTry struct {
	context.Context
	asked bool
}

func (c *oneTry) Err() error {
	if c.asked {
		return context.DeadlineExceeded
	}
	c.asked = true
	return nil
}

// TestTicketThatASnapshotPassedOver: a member catches up from a snapshot while it waits for a command, so it cannot
// tell whether the command was applied. The context then expires before the retry is sent. The second attempt had no
// effect, but the first may have, so the error must be ErrUnknownOutcome.
func TestTicketThatASnapshotPassedOver(t *testing.T) {
	for range 5 {
		err, passed := proposeAcrossSnapshot(t)
		if !passed {
			continue // the test stalled and the leader changed, so the member knows the outcome
		}
		if !errors.Is(err, host.ErrUnknownOutcome) || errors.Is(err, host.ErrNotCommitted) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a command that a snapshot passed over: %v", err)
		}
		return
	}
	t.Error("no leader stays for long enough")
}

// proposeAcrossSnapshot proposes a command on a member whose messages are dropped until the others have compacted the
// entries that it needs.
func proposeAcrossSnapshot(t *testing.T) (err error, passed bool) {
	m := newTestCluster(t)
	leader, away, _ := m.leader()
	session, err := away.NewSession(m.context())
	if err != nil {
		t.Fatal(err)
	}
	ticket, err := session.NewRequest("in doubt")
	if err != nil {
		t.Fatal(err)
	}
	given := make(chan struct{}, 1)
	m.dropIf(func(l envelope) bool {
		if _, ok := l.message.(raft.ForwardProposals); ok && l.from == away.config.ID {
			signal(given)
		}
		return l.from == away.config.ID || l.to == away.config.ID
	})
	outcome := make(chan error, 1)
	go func() {
		_, err := ticket.Propose(&oneTry{Context: context.Background()})
		outcome <- err
	}()
	<-given
	term, last := leader.Status().Term, away.Status().LastIndex
	for leader.Status().FirstIndex <= last+1 {
		m.propose(leader, strings.Repeat("x", 100))
	}
	m.dropIf(nil)
	err = <-outcome
	return err, leader.Status().Term == term
}

// signal sends to c, unless c is full or nothing receives from it.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// TestTicketTriedAgainLeavesTheFirstTry: a command is in the leader's log, but not yet replicated. When it is retried,
// the session's header has changed. That must not modify the entry in the log, or members would have different entries
// at the same index, which testCluster detects.
func TestTicketTriedAgainLeavesTheFirstTry(t *testing.T) {
	synctest.Test(t, testTicketTriedAgainLeavesTheFirstTry)
}

func testTicketTriedAgainLeavesTheFirstTry(t *testing.T) {
	m := newTestCluster(t)
	leader, _, _ := m.leader()
	session, err := leader.NewSession(m.context())
	if err != nil {
		t.Fatal(err)
	}
	before, err := session.NewRequest("not needed")
	if err != nil {
		t.Fatal(err)
	}
	ticket, err := session.NewRequest("twice")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(m.context())
	m.dropIf(func(l envelope) bool {
		request, ok := l.message.(raft.AppendEntries)
		for _, e := range request.Entries {
			if bytes.HasSuffix(e.Data, []byte("twice")) {
				cancel()
			}
		}
		return ok
	})
	if _, err := ticket.Propose(ctx); !errors.Is(err, host.ErrUnknownOutcome) {
		t.Fatalf("without the others: %v", err)
	}
	before.Release()
	m.dropIf(nil)
	if r, err := ticket.Propose(m.context()); err != nil || r.Value != "twice" {
		t.Errorf("with them: %+v, %v", r, err)
	}
}

// TestCommandsThatFailedAreNotOpen: the distance between a session's open commands is limited, so failed commands that
// cannot be retried must be released.
func TestCommandsThatFailedAreNotOpen(t *testing.T) {
	m := newTestCluster(t)
	leader, _, _ := m.leader()
	session, err := leader.NewSession(m.context())
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for range openMax + 1 {
		if _, err := session.Propose(ended, "too late"); !errors.Is(err, context.Canceled) {
			t.Fatalf("with a context that has ended: %v", err)
		}
	}
	if r, err := session.Propose(m.context(), "the next"); err != nil || r.Value != "the next" {
		t.Errorf("after them: %+v, %v", r, err)
	}
}
