package balsa

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// oneTry is a context that ends between the first try of a command and the second.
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

// TestTicketThatASnapshotPassedOver: while a member waits for a command, a snapshot brings it forward, so it
// cannot tell whether the command was applied. Then the time is over before it can ask. The second try has had no
// effect. But the command as a whole may have had one, and the error must say so.
func TestTicketThatASnapshotPassedOver(t *testing.T) {
	for range 5 {
		err, passed := passOver(t)
		if !passed {
			continue // the host stalled, and there was another leader: then the member knows the outcome
		}
		if !errors.Is(err, ErrUnknownOutcome) || errors.Is(err, ErrNotCommitted) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a command that a snapshot passed over: %v", err)
		}
		return
	}
	t.Error("no leader stays for long enough")
}

// passOver proposes a command at a member whose messages are lost, until the others have compacted the log that it
// needs.
func passOver(t *testing.T) (err error, passed bool) {
	m := newMail(t)
	leader, away, _ := m.leader()
	session, err := away.NewSession(m.context())
	if err != nil {
		t.Fatal(err)
	}
	ticket, err := session.Ticket("in doubt")
	if err != nil {
		t.Fatal(err)
	}
	given := make(chan struct{}, 1)
	m.lose(func(l letter) bool {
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
	m.lose(nil)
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

// TestTicketTriedAgainLeavesTheFirstTry: a command is in the leader's log, and the other members have not received
// it yet. By the time it is proposed again, the session wants other replies. This must not change the entry that
// is in the log: members would have different entries at the same index. mail would notice that.
func TestTicketTriedAgainLeavesTheFirstTry(t *testing.T) {
	m := newMail(t)
	leader, _, _ := m.leader()
	session, err := leader.NewSession(m.context())
	if err != nil {
		t.Fatal(err)
	}
	before, err := session.Ticket("not needed")
	if err != nil {
		t.Fatal(err)
	}
	ticket, err := session.Ticket("twice")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(m.context())
	m.lose(func(l letter) bool {
		request, ok := l.message.(raft.AppendEntries)
		for _, e := range request.Entries {
			if bytes.HasSuffix(e.Data, []byte("twice")) {
				cancel()
			}
		}
		return ok
	})
	if _, err := ticket.Propose(ctx); !errors.Is(err, ErrUnknownOutcome) {
		t.Fatalf("without the others: %v", err)
	}
	before.Release()
	m.lose(nil)
	if r, err := ticket.Propose(m.context()); err != nil || r.Value != "twice" {
		t.Errorf("with them: %+v, %v", r, err)
	}
}

// TestCommandsThatFailedAreNotOpen: the open commands of a session can only be so far apart. Commands that have
// failed, and that cannot be tried again, must not hold up the rest.
func TestCommandsThatFailedAreNotOpen(t *testing.T) {
	m := newMail(t)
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
