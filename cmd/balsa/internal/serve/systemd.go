package serve

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/server"
)

const (
	// ReadyTimeout is how long a running member waits for a majority before it tells systemd that it is ready all
	// the same. If units are started one after another, each when the one before is ready, a cluster would
	// otherwise never begin. etcd waits without end, and is killed in such a case at TimeoutStartSec.
	ReadyTimeout = 5 * time.Second
	// systemdInterval is how often systemd is told something new, at most.
	systemdInterval = time.Second
	// startExtension is how much more time a start that makes progress asks for, whatever TimeoutStartSec says. It
	// counts from the start's last message.
	startExtension = time.Minute
)

// systemd tells systemd how the server is: see sd_notify(3). If systemd does not want to know, its methods do
// nothing.
type systemd struct {
	socket string // where systemd listens; empty: it does not want to know
	// A server that is silent for this long is dead to systemd. Zero: systemd does not watch.
	watchdog time.Duration
	log      *slog.Logger
	warned   sync.Once
	stop     context.CancelFunc // ends report

	mu           sync.Mutex
	lastProgress time.Time // when the start last made progress
	lastNotified time.Time // when systemd was last told of progress
	ready        bool      // systemd was told that the server is ready
}

func newSystemd(a *cli.App, log *slog.Logger) *systemd {
	s := &systemd{socket: a.Getenv("NOTIFY_SOCKET"), log: log, stop: func() {}}
	if pid := a.Getenv("WATCHDOG_PID"); pid == "" || pid == strconv.Itoa(os.Getpid()) {
		// The number is systemd's own, so it is well-formed. Without one there is no watchdog.
		micros, _ := strconv.ParseUint(a.Getenv("WATCHDOG_USEC"), 10, 40)
		s.watchdog = time.Duration(micros) * time.Microsecond
	}
	return s
}

// notify sends assignments to systemd, one on each line. It waits for one second at most: a systemd that does not
// listen must not hold up the member.
func (s *systemd) notify(assignments ...string) {
	if s.socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", s.socket) // a socket named @NAME is an abstract one
	if err == nil {
		conn.SetWriteDeadline(time.Now().Add(time.Second))
		_, err = conn.Write([]byte(strings.Join(assignments, "\n")))
		conn.Close()
	}
	if err != nil {
		s.warned.Do(func() { s.log.Warn("systemd cannot be told how this server is", "cause", err.Error()) })
	}
}

// statusLine returns an assignment for the line that "systemctl status" shows.
func statusLine(text string) string { return "STATUS=" + strings.ReplaceAll(text, "\n", " ") }

// progress takes in that a start makes progress, and asks systemd for more time.
func (s *systemd) progress(p balsa.Progress) {
	now := time.Now()
	s.mu.Lock()
	s.lastProgress = now
	tell := !s.ready && now.Sub(s.lastNotified) >= systemdInterval
	if tell {
		s.lastNotified = now
	}
	s.mu.Unlock()
	if tell {
		s.notify(statusLine(p.String()), fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds()))
	}
}

// mayBeReady reports whether systemd may be told that the server is ready: because it serves, or has waited for
// long enough. It remembers the answer.
func (s *systemd) mayBeReady(serves bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = s.ready || serves || time.Since(s.lastProgress) >= ReadyTimeout
	return s.ready
}

// member is a running server, as far as systemd needs to know it.
type member interface {
	Ready() <-chan struct{}
	Err() error
	Status() balsa.Status
}

// follow keeps systemd informed of a running member, until follow or stopping is called.
func (s *systemd) follow(m member) {
	if s.socket == "" {
		return
	}
	s.stop()
	s.mu.Lock()
	s.lastProgress = time.Now() // from now on the member waits for the others
	s.mu.Unlock()
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	go s.report(ctx, m) // nothing waits for this goroutine, because it hangs if the member does
}

// report tells systemd that the member is ready, what it does whenever that changes, and that it lives. If the
// member's Status does not return, the member is dead: then systemd hears nothing more.
func (s *systemd) report(ctx context.Context, m member) {
	news := time.NewTicker(systemdInterval)
	defer news.Stop()
	var alive <-chan time.Time
	if s.watchdog > 0 {
		t := time.NewTicker(max(s.watchdog/2, time.Millisecond))
		defer t.Stop()
		alive = t.C
	}
	ready, told, said := m.Ready(), false, ""
	for {
		select {
		case <-alive:
			if m.Status(); m.Err() == nil {
				s.notify("WATCHDOG=1")
			}
			continue
		case <-ready:
			ready = nil
		case <-news.C:
		case <-ctx.Done():
			return
		}
		text := statusText(m)
		if m.Err() != nil || !s.mayBeReady(ready == nil) || told && text == said {
			continue
		}
		words := []string{statusLine(text)}
		if !told {
			words = append(words, "READY=1")
		}
		told, said = true, text
		s.notify(words...)
	}
}

// statusText says what a member does.
func statusText(m member) string {
	switch m.(type) {
	case waitingForSpace:
		return "waits for room on its disk, which is full"
	case reopening:
		return "reopens after its disk was full"
	}
	s := m.Status()
	switch s.Leader {
	case 0:
		return "waits for a leader, which takes a majority of the members"
	case s.ID:
		return fmt.Sprintf("leads %d members", len(s.Members))
	}
	return fmt.Sprintf("follows %x, one of %d members", uint64(s.Leader), len(s.Members))
}

// stopping tells systemd that the server stops, or why it could not start. If the disk is full the server does not
// stop: see fullDisk.
func (s *systemd) stopping(cause error) {
	s.stop()
	if server.IsDiskFull(cause) {
		return
	}
	text := "stops"
	// A start that was stopped before it was complete ends with Canceled.
	if cause != nil && !errors.Is(cause, context.Canceled) {
		text = cause.Error()
	}
	s.notify("STOPPING=1", statusLine(text))
}
