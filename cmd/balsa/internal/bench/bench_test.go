package bench

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestBenchProgress(t *testing.T) {
	var recent stats
	for range 500 {
		recent.add(sample{took: 2 * time.Millisecond})
	}
	recent.add(sample{err: errors.New("no")})
	var w bytes.Buffer
	p := &progress{ProgressLine: cli.ProgressLine{W: &w}, terminal: true, prefix: "writing: "}
	p.tick(12*time.Second, 500*time.Millisecond, recent)
	p.Clear()
	line := "writing: 12s  1,000 ops/s  p99 2 ms  errors 1"
	if want := "\r" + line + "\r" + strings.Repeat(" ", len(line)) + "\r"; w.String() != want {
		t.Errorf("got %q, want %q", &w, want)
	}
	w.Reset()
	p = &progress{ProgressLine: cli.ProgressLine{W: &w}}
	for i := range 25 {
		p.tick(time.Duration(i+1)*time.Second, time.Second, stats{})
	}
	p.Clear()
	if want := "10s  0 ops/s  p99 0 us  errors 0\n20s  0 ops/s  p99 0 us  errors 0\n"; w.String() != want {
		t.Errorf("got %q, want %q", &w, want)
	}
}

// TestBenchErrors: errors are counted by kind, and the number of kinds is limited.
func TestBenchErrors(t *testing.T) {
	var seen stats
	for range 3 {
		seen.add(sample{err: status.Error(codes.Unavailable, "etcdserver: no leader")})
	}
	for range 100 {
		seen.add(sample{err: status.Error(codes.Unknown, strings.Repeat("x", 1+rand.IntN(500)))})
	}
	if seen.failed != 103 || seen.errors["Unavailable: etcdserver: no leader"] != 3 ||
		len(seen.errors) > benchErrorsMax+1 || seen.errors["others"] == 0 {
		t.Errorf("%d: %v", seen.failed, seen.errors)
	}
}

func TestLatencyText(t *testing.T) {
	for _, test := range []struct {
		d    time.Duration
		want string
	}{
		{0, "0 us"}, {1500, "1.50 us"}, {99_900, "99.9 us"}, {123_456, "123 us"}, {999_600, "1.00 ms"},
		{5 * time.Millisecond, "5 ms"},
		{12_345 * time.Microsecond, "12.3 ms"}, {999_600 * time.Microsecond, "1.00 s"}, {75 * time.Second, "75 s"},
	} {
		if got := latencyText(test.d); got != test.want {
			t.Errorf("%v: got %q, want %q", test.d, got, test.want)
		}
	}
}
