package systemd

import (
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/node"
)

func newNotifier(t *testing.T, watchdogMicros string) (*Notifier, *clitest.NotifyListener) {
	m := clitest.NewNotifyListener(t, clitest.SocketPath(t))
	t.Setenv("NOTIFY_SOCKET", m.Socket)
	t.Setenv("WATCHDOG_USEC", watchdogMicros)
	t.Setenv("WATCHDOG_PID", "")
	return New(slog.New(slog.DiscardHandler)), m
}

// hanging is a member whose Status stops returning at some time.
type hanging struct {
	ready chan struct{}
	hangs atomic.Bool
}

func (h *hanging) Ready() <-chan struct{} { return h.ready }
func (h *hanging) Err() error             { return nil }
func (h *hanging) Status() node.Status {
	if h.hangs.Load() {
		select {}
	}
	return node.Status{}
}

// TestWatchdogStopsWhenMemberHangs: a hung member sends no more pings, so systemd restarts it.
func TestWatchdogStopsWhenMemberHangs(t *testing.T) {
	s, m := newNotifier(t, "20000")
	dead := &hanging{ready: make(chan struct{})}
	close(dead.ready)
	s.Follow(dead)
	m.Await("READY=1")
	m.Await("WATCHDOG=1")
	dead.hangs.Store(true)
	for range 3 { // messages that were sent meanwhile
		m.Next(20 * time.Millisecond)
	}
	if words := m.Next(500 * time.Millisecond); words != nil {
		t.Errorf("a hung member sent %q", words)
	}
}

// TestSystemdWaitsForAStart: as long as a start makes progress, it is given more time, and is not reported as
// ready.
func TestSystemdWaitsForAStart(t *testing.T) {
	s, m := newNotifier(t, "")
	s.Progress(balsa.Progress{Done: 1 << 20, Total: 4 << 20})
	want := []string{"STATUS=reading the log: 25% of 4 MiB", "EXTEND_TIMEOUT_USEC=60000000"}
	if got := m.Next(clitest.Timeout); !slices.Equal(got, want) {
		t.Errorf("it says %q, want %q", got, want)
	}
	if s.Progress(balsa.Progress{Done: 2 << 20, Total: 4 << 20}); s.mayBeReady(false) || !s.mayBeReady(true) {
		t.Error("it is ready before it serves, or not when it does")
	}
	if s.Stopping(errors.New("no room\nREADY=1"), false); !slices.Equal(m.Next(clitest.Timeout),
		[]string{"STOPPING=1", "STATUS=no room READY=1"}) {
		t.Error("it does not say why it stops")
	}
}

// TestWatchdogWhileReopening: after a full disk the watchdog is fed until the member is open, unless the start hangs.
func TestWatchdogWhileReopening(t *testing.T) {
	s, m := newNotifier(t, "100000")
	s.Waiting(condition.Sentinel(condition.DiskFull, "disk full"))
	s.Reopening()
	defer s.stop()
	m.Await("STATUS=reopening")
	m.Await("WATCHDOG=1")
	m.Await("WATCHDOG=1")
	s.mu.Lock()
	s.lastProgress = s.lastProgress.Add(-reopenTimeout)
	s.mu.Unlock()
	if (reopening{waiting{s}}).Err() == nil {
		t.Error("a start without progress counts as alive")
	}
}
