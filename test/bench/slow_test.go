package main

import (
	"context"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

func needLinux(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
}

// testSlow runs the command, which itself fails if a delay has no effect. It shares TestServer's binary.
func testSlow(t *testing.T, program string) {
	needLinux(t)
	for part, want := range map[string]struct {
		text string
		p99s int
	}{
		"links": {"injected delay", 6}, "disks": {"injected delay", 6}, "catch-up": {"injected delay", 1},
		"leader-stop": {valPause, 0},
	} {
		var out strings.Builder
		err := errLeaderChanged // a loaded host can cause an election
		for attempt := 0; attempt < 5 && errors.Is(err, errLeaderChanged); attempt++ {
			err = run(t.Context(), []string{"slow", "-systems", "balsa=" + program, "-parts", part, "-rtt", "20ms",
				"-clients", "4", "-seconds", "0.05", "-warm-up", "0", "-rounds", "1", "-dir", t.TempDir()},
				&out, io.Discard)
		}
		if err != nil || !strings.Contains(out.String(), want.text) ||
			strings.Count(out.String(), report.P99) != want.p99s {
			t.Errorf("%s: %v:\n%s", part, err, &out)
		}
	}
}

func TestSlowRejectsMissingDelay(t *testing.T) {
	instant := slowLoad{op: func(context.Context, load.Call) error { return nil }, latencyMin: time.Hour}
	if instant.call(t.Context(), load.Call{}) == nil {
		t.Error("accepted a response that was faster than the delay")
	}
	if (slowPart{link: cluster.Link{BitsPerSecond: 100e6}}).checkTransfer(time.Second/2) == nil {
		t.Error("accepted a catch-up that was faster than the link")
	}
	part := slowPart{fsync: [serverMembers]time.Duration{1: time.Millisecond}}
	if _, err := part.injected(cluster.Members{{}, {}, {}}); err == nil {
		t.Error("accepted a slow follower that called no fsync")
	}
}

func TestSlowRejectsUnequalDelays(t *testing.T) {
	for delay, want := range map[float64]bool{85: false, 95: true, 105: true, 115: false} {
		for _, metric := range []string{valRTT, valFsync} {
			var results report.Report
			results.AddAll(report.Section{}, "etcd", report.Figures{metric: 100, report.Ops: 1})
			results.AddAll(report.Section{}, "balsa", report.Figures{metric: delay, report.Ops: 2})
			if err := checkEqualDelays(results.Rows); (err == nil) != want {
				t.Errorf("%s: %v against 100: got %v", metric, delay, err)
			}
		}
	}
}
