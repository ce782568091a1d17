package node

import (
	"errors"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// TestLeaderAsksAnotherBeforeItCloses: a leader transfers leadership on Close. The followers would also detect that it
// is gone, but those bound by its lease would wait for an election timeout.
func TestLeaderAsksAnotherBeforeItCloses(t *testing.T) {
	for range 5 {
		m := newTestCluster(t)
		leader, _, _ := m.leader()
		asked := make(chan struct{}, 1)
		m.dropIf(func(l envelope) bool {
			if _, ok := l.message.(raft.TimeoutNow); ok && l.from == leader.config.ID {
				signal(asked)
			}
			return false
		})
		if err := leader.Close(); err != nil {
			t.Fatal(err)
		}
		select {
		case <-asked:
			return
		default: // the test stalled, and the member had lost leadership
		}
	}
	t.Error("no leader transferred leadership on Close")
}

// TestCallersHearBeforeTheirMemberCloses: a member is closed just before it learns that a command is committed. The
// caller still gets the result, not an unknown outcome.
func TestCallersHearBeforeTheirMemberCloses(t *testing.T) {
	var err error
	for range 5 { // if the test stalls for longer than Close waits, the outcome is unknown
		if err = closeInFlight(t); err == nil {
			return
		}
	}
	t.Errorf("proposal during Close failed: %v", err)
}

// closeInFlight closes a member while a command is in flight, and returns the error of that command.
func closeInFlight(t *testing.T) error {
	t.Helper()
	m := newTestCluster(t)
	_, closes, _ := m.leader()
	given := make(chan struct{}, 1)
	m.dropIf(func(l envelope) bool {
		if _, ok := l.message.(raft.ForwardProposals); ok && l.from == closes.config.ID {
			signal(given)
		}
		return l.to == closes.config.ID
	})
	outcome, closed := make(chan error, 1), make(chan error, 1)
	go func() {
		_, err := closes.Propose(m.context(), "the last")
		outcome <- err
	}()
	<-given
	go func() { closed <- closes.Close() }()
	select {
	case err := <-outcome: // it has received no message yet
		return errors.Join(err, <-closed)
	case <-time.After(50 * time.Millisecond):
	}
	m.dropIf(nil)
	return errors.Join(<-outcome, <-closed)
}
