package main

import (
	"bytes"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/test/bench/internal/cgroup"
)

func testLarge(t *testing.T, program string) {
	filled := t.TempDir()
	large := func(systems string, args ...string) (string, error) {
		var out bytes.Buffer
		err := run(t.Context(), append([]string{"large", "-systems", systems, "-megabytes", "1", "-nodes", "200",
			"-interval", "1s", "-clients", "2", "-seconds", "0.2", "-warm-up", "0", "-rounds", "1", "-memory", "0",
			"-read-delay", "0", "-dir", t.TempDir(), "-filled", filled}, args...), &out, &out)
		return out.String(), err
	}
	out, err := large("balsa=" + program)
	for _, want := range []string{"filling", "pods: response to event", "relative to before", "after kill -9, s"} {
		if err != nil || !strings.Contains(out, want) || strings.Contains(out, "OVERLOADED") {
			t.Fatalf("want %q, got %v:\n%s", want, err, out)
		}
	}
	out, err = large("broken=false,balsa="+program, "-clients", "0")
	if err == nil || strings.Count(out, "filling") != 1 || !strings.Contains(out, "after kill -9, s") {
		t.Errorf("want one failure, and the figures of the reused store, got %v:\n%s", err, out)
	}
	t.Run("out of memory", func(t *testing.T) {
		needLoopDevice(t)
		group, err := cgroup.New("")
		if err != nil {
			t.Skip(err)
		}
		group.Remove()
		out, err := large("balsa="+program, "-memory", "2")
		if err != nil || !strings.Contains(out, "round 1: out of memory") {
			t.Errorf("%v:\n%s", err, out)
		}
	})
	t.Run("read delay", func(t *testing.T) {
		needLoopDevice(t)
		out, err := large("balsa="+program, "-read-delay", "5ms", "-clients", "0")
		if err != nil || !strings.Contains(out, "disk reads per operation") {
			t.Errorf("%v:\n%s", err, out)
		}
	})
	if mounts, _ := os.ReadFile("/proc/self/mounts"); bytes.Contains(mounts, []byte(filled)) {
		t.Errorf("%s is still mounted:\n%s", filled, mounts)
	}
}

func needLoopDevice(t *testing.T) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("needs Linux and root")
	}
	for _, device := range []string{"/dev/fuse", "/dev/loop-control"} {
		if _, err := os.Stat(device); err != nil {
			t.Skip(err)
		}
	}
}
