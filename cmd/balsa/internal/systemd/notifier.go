// Package systemd reports a server's readiness, status, liveness and log to systemd.
package systemd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/coreos/go-systemd/v22/daemon"
)

const (
	// ReadyTimeout is how long a running member waits for a quorum before it reports READY=1 anyway. Otherwise a
	// cluster whose units are started one after another, each when the previous is ready, could never bootstrap. etcd
	// waits forever, and is then killed at TimeoutStartSec.
	ReadyTimeout = 5 * time.Second
	// updateInterval is the minimum interval between status updates.
	updateInterval = time.Second
	// startExtension is the extra time that a start requests while it makes progress, regardless of TimeoutStartSec. It
	// counts from the last message.
	startExtension = time.Minute
)

// Notifier reports the server's state with sd_notify(3). Without NOTIFY_SOCKET its methods do nothing.
type Notifier struct {
	sender   sender        // nil if systemd wants no notifications
	watchdog time.Duration // systemd kills a server that is silent for this long; zero if it does not
	log      *slog.Logger
	warned   sync.Once
	stop     context.CancelFunc // stops report

	mu           sync.Mutex
	lastProgress time.Time // when the start last made progress
	lastNotified time.Time // when progress was last reported
	ready        bool      // READY=1 may be sent
	waitsFor     error     // see Waiting
}

// New returns a Notifier for the socket and the watchdog that the environment names.
func New(log *slog.Logger) *Notifier {
	s := &Notifier{log: log, stop: func() {}}
	if os.Getenv("NOTIFY_SOCKET") != "" {
		s.sender = newSender()
	}
	s.watchdog, _ = daemon.SdWatchdogEnabled(false) // systemd's own values are well-formed
	return s
}

// notify sends variable assignments to systemd.
func (s *Notifier) notify(assignments ...string) {
	if s.sender == nil {
		return
	}
	err := s.sender.send(func() error {
		_, err := daemon.SdNotify(false, strings.Join(assignments, "\n"))
		return err
	})
	if err != nil {
		s.warned.Do(func() { s.log.Warn("failed to notify systemd", "cause", err.Error()) })
	}
}

// statusLine returns an assignment for the line that "systemctl status" shows.
func statusLine(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", " ") }

// Progress records that the start is making progress, and requests more time from systemd.
func (s *Notifier) Progress(p balsa.Progress) {
	now := time.Now()
	s.mu.Lock()
	s.lastProgress = now
	due := !s.ready && now.Sub(s.lastNotified) >= updateInterval
	if due {
		s.lastNotified = now
	}
	s.mu.Unlock()
	if due {
		s.notify(statusLine(p.String()), fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds()))
	}
}

// mayBeReady reports whether READY=1 may be sent: the server is serving, or has waited long enough. Once true, it stays
// true.
func (s *Notifier) mayBeReady(serves bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = s.ready || serves || time.Since(s.lastProgress) >= ReadyTimeout
	return s.ready
}

// Member is the part of a running server that the Notifier monitors.
type Member = starter.Monitored

// Follow reports a running member's state to systemd, until Follow or Stopping is called.
func (s *Notifier) Follow(m Member) {
	if s.sender == nil {
		return
	}
	s.stop()
	s.mu.Lock()
	s.lastProgress, s.waitsFor = time.Now(), nil // from now on the member waits for the others
	s.mu.Unlock()
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	go s.report(ctx, m) // nothing waits for this goroutine, because it hangs if the member does
}

// report sends readiness, status changes and watchdog pings. If the member's Status hangs, the pings stop, and systemd
// restarts the server.
func (s *Notifier) report(ctx context.Context, m Member) {
	updates := time.NewTicker(updateInterval)
	defer updates.Stop()
	var alive <-chan time.Time
	if s.watchdog > 0 {
		t := time.NewTicker(max(s.watchdog/2, time.Millisecond))
		defer t.Stop()
		alive = t.C
	}
	ready, notified, previous := m.Ready(), false, ""
	for {
		select {
		case <-alive:
			if m.Status(); m.Err() == nil {
				s.notify("WATCHDOG=1")
			}
			continue
		case <-ready:
			ready = nil
		case <-updates.C:
		case <-ctx.Done():
			return
		}
		text := statusText(m)
		if m.Err() != nil || !s.mayBeReady(ready == nil) || notified && text == previous {
			continue
		}
		words := []string{statusLine(text)}
		if !notified {
			words = append(words, "READY=1")
		}
		notified, previous = true, text
		s.notify(words...)
	}
}

// statusText returns the member's line in "systemctl status".
func statusText(m Member) string {
	if w, ok := m.(fmt.Stringer); ok {
		return w.String()
	}
	s := m.Status()
	switch s.Leader {
	case 0:
		return "waiting for a leader, which needs a quorum"
	case s.ID:
		return fmt.Sprintf("leader of %d members", len(s.Members))
	}
	return fmt.Sprintf("follower of %x, in a cluster of %d members", uint64(s.Leader), len(s.Members))
}

// Stopping reports that the server is stopping, or why it failed to start. It reports nothing if the member restarts
// in this process: see Waiting and Reopening.
func (s *Notifier) Stopping(cause error, restarts bool) {
	s.stop()
	s.mu.Lock()
	s.waitsFor = nil
	s.mu.Unlock()
	if restarts {
		return
	}
	text := "stopping"
	// An interrupted start returns Canceled.
	if cause != nil && !errors.Is(cause, context.Canceled) {
		text = cause.Error()
	}
	s.notify("STOPPING=1", statusLine(text))
}
