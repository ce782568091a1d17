package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/long"
)

// manager listens where a service manager would, on a socket of the test.
type manager struct {
	t      *testing.T
	socket string
	conn   *net.UnixConn
}

func newManager(t *testing.T, socket string) *manager {
	t.Helper()
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &manager{t: t, socket: socket, conn: conn}
}

// fileSocket returns a name for a socket. The name must be short.
func fileSocket(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "balsa")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "notify")
}

// next returns the assignments of the next message, or none if no message comes in time.
func (m *manager) next(within time.Duration) []string {
	m.t.Helper()
	m.conn.SetReadDeadline(time.Now().Add(within))
	b := make([]byte, 4096)
	n, err := m.conn.Read(b)
	if err != nil {
		return nil
	}
	return strings.Split(string(b[:n]), "\n")
}

// await reads messages until one has an assignment that begins with want. It returns that assignment, and all
// others that came before it.
func (m *manager) await(want string) (found string, before []string) {
	m.t.Helper()
	for {
		words := m.next(patience)
		if words == nil {
			m.t.Fatalf("no %s has come, only %q", want, before)
		}
		if i := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, want) }); i >= 0 {
			return words[i], append(before, words...)
		}
		before = append(before, words...)
	}
}

// startUnder starts the program as systemd does, with a folder and ports of its own. others are further members in
// the initial cluster.
func startUnder(t *testing.T, m *manager, others string, environ ...string) *exec.Cmd {
	t.Helper()
	port := freePorts(t, 1)
	client, peer := fmt.Sprintf("http://127.0.0.1:%d", port), fmt.Sprintf("http://127.0.0.1:%d", port+1)
	c := exec.Command(binary(t), "server", "--name", "a", "--data-dir", filepath.Join(t.TempDir(), "a"),
		"--listen-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "a="+peer+others)
	c.Env = append(append(os.Environ(), "NOTIFY_SOCKET="+m.socket), environ...)
	log := &syncBuffer{}
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Process.Kill()
		c.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	return c
}

// TestSystemd: a service of Type=notify reports that it is ready once it serves, then that it lives, and at the
// end that it stops.
func TestSystemd(t *testing.T) {
	long.Test(t)
	t.Parallel()
	m := newManager(t, fileSocket(t))
	c := startUnder(t, m, "", "WATCHDOG_USEC=200000")
	if _, before := m.await("READY=1"); !slices.Contains(before, "STATUS=leads 1 members") {
		t.Errorf("with READY=1 came %q", before)
	}
	m.await("WATCHDOG=1")
	m.await("WATCHDOG=1")
	c.Process.Signal(syscall.SIGTERM)
	m.await("STOPPING=1")
	if err := c.Wait(); err != nil {
		t.Error(err)
	}
}

// TestSystemdStartsAClusterOneByOne: a unit waits for members whose units are started only once it is ready. So it
// must report that it is ready after a while. WATCHDOG_PID names another process here, so the program must ignore
// the watchdog.
func TestSystemdStartsAClusterOneByOne(t *testing.T) {
	long.Test(t)
	t.Parallel()
	name := fileSocket(t)
	if runtime.GOOS == "linux" {
		name = fmt.Sprintf("@balsa-test-%d", os.Getpid())
	}
	m := newManager(t, name)
	began := time.Now()
	c := startUnder(t, m, ",b=http://"+silent(t)+",c=http://"+silent(t), "WATCHDOG_USEC=200000", "WATCHDOG_PID=1")
	_, before := m.await("READY=1")
	if took := time.Since(began); took < readyPatience ||
		!slices.Contains(before, "STATUS=waits for a leader, which takes a majority of the members") {
		t.Errorf("after %v it has said %q", took, before)
	}
	c.Process.Signal(syscall.SIGTERM)
	if _, before := m.await("STOPPING=1"); slices.Contains(before, "WATCHDOG=1") {
		t.Errorf("it has answered for another process: %q", before)
	}
}

// hanging is a member whose Status stops returning at some time.
type hanging struct {
	ready chan struct{}
	hangs atomic.Bool
}

func (h *hanging) Ready() <-chan struct{} { return h.ready }
func (h *hanging) Err() error             { return nil }
func (h *hanging) Status() balsa.Status {
	if h.hangs.Load() {
		select {}
	}
	return balsa.Status{}
}

// TestSystemdHearsNothingOfADeadMember: systemd hears nothing more of a member that is dead, so it can start it
// again.
func TestSystemdHearsNothingOfADeadMember(t *testing.T) {
	t.Parallel()
	m := newManager(t, fileSocket(t))
	s := testApp([]string{"NOTIFY_SOCKET=" + m.socket, "WATCHDOG_USEC=20000"}).systemd(slog.New(slog.DiscardHandler))
	dead := &hanging{ready: make(chan struct{})}
	close(dead.ready)
	s.follow(dead)
	m.await("READY=1")
	m.await("WATCHDOG=1")
	dead.hangs.Store(true)
	for range 3 { // messages that were sent meanwhile
		m.next(20 * time.Millisecond)
	}
	if words := m.next(500 * time.Millisecond); words != nil {
		t.Errorf("a member that hangs has said %q", words)
	}
}

// TestSystemdWaitsForAStart: as long as a start makes progress, it is given more time, and is not reported as
// ready.
func TestSystemdWaitsForAStart(t *testing.T) {
	t.Parallel()
	m := newManager(t, fileSocket(t))
	s := testApp([]string{"NOTIFY_SOCKET=" + m.socket}).systemd(slog.New(slog.DiscardHandler))
	s.progress(balsa.Progress{Done: 1 << 20, Total: 4 << 20})
	want := []string{"STATUS=reading the log: 25% of 4 MiB", "EXTEND_TIMEOUT_USEC=60000000"}
	if got := m.next(patience); !slices.Equal(got, want) {
		t.Errorf("it says %q, want %q", got, want)
	}
	if s.progress(balsa.Progress{Done: 2 << 20, Total: 4 << 20}); s.mayBeReady(false) || !s.mayBeReady(true) {
		t.Error("it is ready before it serves, or not when it does")
	}
	if s.stopping(errors.New("no room\nREADY=1")); !slices.Equal(m.next(patience),
		[]string{"STOPPING=1", "STATUS=no room READY=1"}) {
		t.Error("it does not say why it stops")
	}
}

// TestWatchdogWhileReopening: after a full disk the watchdog is fed until the member is open, unless the start hangs.
func TestWatchdogWhileReopening(t *testing.T) {
	t.Parallel()
	m, log := newManager(t, fileSocket(t)), slog.New(slog.DiscardHandler)
	s := testApp([]string{"NOTIFY_SOCKET=" + m.socket, "WATCHDOG_USEC=100000"}).systemd(log)
	full := fullDisk{settings: &serverSettings{}, manager: s}
	full.settings.config.Dir, full.settings.config.Logger = t.TempDir(), log
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // the wait ends at once, however full this machine's disk is
	full.awaitRoom(ctx, syscall.ENOSPC)
	defer s.stop()
	m.await("STATUS=reopens")
	m.await("WATCHDOG=1")
	m.await("WATCHDOG=1")
	s.mu.Lock()
	s.moved = s.moved.Add(-reopenPatience)
	s.mu.Unlock()
	if (reopening{manager: s}).Err() == nil {
		t.Error("a start without progress counts as alive")
	}
}
