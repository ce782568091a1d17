package balsa

import (
	"errors"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// TestLeaderAsksAnotherBeforeItCloses: a leader that closes transfers leadership. The others would also notice that it
// is gone, but those that have promised it not to vote would wait for an election timeout.
func TestLeaderAsksAnotherBeforeItCloses(t *testing.T) {
	for range 5 {
		m := newMail(t)
		leader, _, _ := m.leader()
		asked := make(chan struct{}, 1)
		m.lose(func(l letter) bool {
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
		default: // the host stalled, and the member was not the leader any more
		}
	}
	t.Error("leaders close and ask nobody to take over")
}

// TestCallersHearBeforeTheirMemberCloses: a command is committed, and its member is told to close a moment before
// it hears of that. The caller still gets the result, and not an unknown outcome.
func TestCallersHearBeforeTheirMemberCloses(t *testing.T) {
	var err error
	for range 5 { // if the host stalls for longer than Close waits, callers are left in doubt
		if err = closeUnderWay(t); err == nil {
			return
		}
	}
	t.Errorf("the caller of a member that closes is told: %v", err)
}

// closeUnderWay closes a member while a command is in flight, and returns the error of that command.
func closeUnderWay(t *testing.T) error {
	t.Helper()
	m := newMail(t)
	_, closes, _ := m.leader()
	given := make(chan struct{}, 1)
	m.lose(func(l letter) bool {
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
	case err := <-outcome: // no member has sent it anything
		return errors.Join(err, <-closed)
	case <-time.After(50 * time.Millisecond):
	}
	m.lose(nil)
	return errors.Join(<-outcome, <-closed)
}
