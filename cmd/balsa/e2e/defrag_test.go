package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// TestDefrag: scripts that defragment etcd keep working, and get the same output.
func TestDefrag(t *testing.T) {
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	dead := deadAddress(t)
	line := regexp.MustCompile(`^Finished defragmenting etcd member\[(http://)?127\.0\.0\.1:\d+\]\. took \S+\n$`)
	for _, args := range []string{"", "--cluster"} {
		got := try(t, "", append([]string{"defrag", "--endpoints", d.endpoints()}, strings.Fields(args)...)...)
		if got.code != cli.ExitOK || !line.MatchString(got.out) || got.err != "" {
			t.Errorf("defrag %s: %+v", args, got)
		}
	}
	got := try(t, "", "defrag", "--endpoints", dead+","+d.endpoints())
	if got.code == cli.ExitOK || !line.MatchString(got.out) || !strings.Contains(got.err, dead) {
		t.Errorf("one of two is down: %+v", got)
	}
}

// TestTooLarge: whichever limit a request exceeds, the error is the same, and has the request's size and the limit.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	d := startDev(t, filepath.Join(t.TempDir(), "data"), 1, nil, "--nodes", "1")
	for size, words := range map[int]string{1_600_000: "1600", 20_000_000: "200000"} {
		got := try(t, strings.Repeat("x", size), "put", "k", "--endpoints", d.endpoints())
		if got.code != cli.ExitFailure || !strings.Contains(got.err, "too large: it has "+words) ||
			!strings.Contains(got.err, "bytes, and may have 1572864.") {
			t.Errorf("%d bytes: %+v", size, got)
		}
	}
}
