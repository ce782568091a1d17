package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

func needLinux(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
}

// testSlow runs the command, which itself fails if a delay has no effect. It shares TestServer's binary.
func testSlow(t *testing.T, program string) {
	needLinux(t)
	for _, part := range []string{"links", "disks"} {
		var out strings.Builder
		err := errLeaderChanged // a loaded host can cause an election
		for attempt := 0; attempt < 5 && errors.Is(err, errLeaderChanged); attempt++ {
			err = run(t.Context(), []string{"slow", "-systems", "balsa=" + program, "-parts", part, "-rtt", "20ms",
				"-clients", "4", "-seconds", "0.05", "-warm-up", "0", "-rounds", "1", "-dir", t.TempDir()},
				&out, io.Discard)
		}
		if err != nil || !strings.Contains(out.String(), "injected delay") ||
			strings.Count(out.String(), valP99) != 6 {
			t.Errorf("%s: %v:\n%s", part, err, &out)
		}
	}
}

func TestSlowRejectsMissingDelay(t *testing.T) {
	instant := slowLoad{do: func(context.Context) error { return nil }, latencyMin: time.Hour}
	if instant.call(t.Context()) == nil {
		t.Error("accepted a response that was faster than the delay")
	}
	part := slowPart{fsync: [serverMembers]time.Duration{1: time.Millisecond}}
	if _, err := part.injected([]*serverProcess{{}, {}, {}}); err == nil {
		t.Error("accepted a slow follower that called no fsync")
	}
}

// TestSlowRejectsDirectConnection: this process is n1, and connects to the client port or the peer port of n2.
func TestSlowRejectsDirectConnection(t *testing.T) {
	needLinux(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	n1 := &serverProcess{name: "n1", link: &slowLink{}, cmd: &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}}
	port := l.Addr().(*net.TCPAddr).Port
	for _, n2 := range []*serverProcess{{port: port, peerPort: 1}, {port: 1, peerPort: port}} {
		err := checkProxied([]*serverProcess{n1, n2})
		if err == nil || !strings.Contains(err.Error(), "n1 bypasses") {
			t.Errorf("client port %d, peer port %d: got %v", n2.port, n2.peerPort, err)
		}
	}
}

func TestSlowRejectsUnequalDelays(t *testing.T) {
	for delay, want := range map[float64]bool{85: false, 95: true, 105: true, 115: false} {
		for _, metric := range []string{valRTT, valFsync} {
			var results report
			results.addAll(section{}, "etcd", figures{metric: 100, valOps: 1})
			results.addAll(section{}, "balsa", figures{metric: delay, valOps: 2})
			if err := checkEqualDelays(results.Rows); (err == nil) != want {
				t.Errorf("%s: %v against 100: got %v", metric, delay, err)
			}
		}
	}
}
