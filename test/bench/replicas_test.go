package main

import (
	"io"
	"runtime"
	"strings"
	"testing"
)

func testReplicas(t *testing.T, program string) {
	if runtime.GOOS != "linux" {
		t.Skip("it needs /proc")
	}
	var out strings.Builder
	err := run(t.Context(), []string{"replicas", "-balsa", program, "-replicas", "2", "-watchers", "4", "-rounds", "1",
		"-seconds", "0.1", "-warm-up", "0.1", "-rtt", "2ms", "-dir", t.TempDir()}, &out, io.Discard)
	for _, want := range []string{"2 replicas", "each replica", "longest pause"} {
		if err != nil || !strings.Contains(out.String(), want) {
			t.Fatalf("error %v, want %q in:\n%s", err, want, &out)
		}
	}
}
