package main

import (
	"bytes"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/balsa-raft/balsa/bench/internal/cgroup"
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

func TestLargeVerifiesEvents(t *testing.T) {
	type events = []*mvccpb.Event
	for name, change := range map[string]func(events) events{
		"correct":              func(e events) events { return e[:3] },
		"skipped":              func(e events) events { return e[1:3] },
		"repeated":             func(e events) events { return events{e[0], e[0]} },
		"reordered":            func(e events) events { return events{e[1], e[0]} },
		"never written":        func(e events) events { return e },
		"wrong value":          func(e events) events { e[0].Kv.Value = e[0].PrevKv.Value; return e[:3] },
		"wrong previous value": func(e events) events { e[0].PrevKv.Value = e[0].Kv.Value; return e[:3] },
		"no previous value":    func(e events) events { e[0].PrevKv = nil; return e[:3] },
	} {
		s := &resource{key: objectKey, size: podBytes, text: objectText(), objects: make([]objectState, 4)}
		s.watches = []*resourceWatch{{resource: s, versions: []int64{1, 1, 1, 1}}}
		s.writes.all = []timing{{revision: 10}, {revision: 11}, {revision: 12}}
		var all events
		for i := range s.objects {
			all = append(all, &mvccpb.Event{
				Kv:     &mvccpb.KeyValue{Key: s.key(i), Version: 2, Value: s.value(i, 2), ModRevision: int64(10 + i)},
				PrevKv: &mvccpb.KeyValue{Key: s.key(i), Version: 1, Value: s.value(i, 1)},
			})
		}
		err := s.watches[0].receive(&pb.WatchResponse{Events: change(all)}, time.Now())
		if err = errors.Join(err, s.verifyEvents()); errors.Is(err, errWrongResult) == (name == "correct") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
