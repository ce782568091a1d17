package e2e

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// resumeMax is the longest failover that a cluster may need. A stalled host can exceed it, but not resumeTries times in
// a row.
const (
	resumeMax   = 2 * time.Second
	resumeTries = 4
)

// realBinary makes the tests build the program. Otherwise the test binary stands in for it, which saves a link: see
// TestMain. The long tests measure the memory of processes, and the race detector would slow the servers down.
var realBinary = os.Getenv("LONG_TESTS") != "" || os.Getenv(proctest.BinaryVariable) != ""

// binary returns the path of the program.
func binary(t *testing.T) string {
	t.Helper()
	if realBinary {
		return proctest.Balsa(t)
	}
	self, err := os.Executable()
	noError(t, err)
	path := filepath.Join(t.TempDir(), "balsa")
	noError(t, os.Symlink(self, path))
	return path
}

func TestMain(m *testing.M) {
	if name := filepath.Base(os.Args[0]); name == "balsa" || name == "etcdutl" || name == "etcdctl" {
		os.Exit(root.Main(buildinfo.DevVersion))
	}
	debug.SetGCPercent(400)      // the live heap is small, and each command builds the whole command tree
	os.Unsetenv("NOTIFY_SOCKET") // if systemd started the tests, their servers must not notify it
	long.Overlap()
	defer proctest.Cleanup()
	m.Run()
}

// load writes keys, each of them once, and remembers which writes were acknowledged.
type load struct {
	cluster *testCluster
	stop    context.CancelFunc
	wait    sync.WaitGroup

	mu    sync.Mutex
	acked map[string]string
	// first is when the first write that started after mark was acknowledged.
	mark, first time.Time
	failed      map[string]int // by error
}

// startLoad starts closed-loop writers, and an open-loop one that starts a write every 10 ms.
func startLoad(c *testCluster, writers int) *load {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{cluster: c, stop: stop, acked: map[string]string{}, failed: map[string]int{}}
	for w := range writers {
		l.wait.Add(1)
		go func() {
			defer l.wait.Done()
			for i, failures := 0, 0; ctx.Err() == nil; i++ {
				if l.put(w+i, fmt.Sprintf("writer/%02d/%06d", w, i)) {
					failures = 0
					continue
				}
				// Back off, or the writers take the CPU from members that are starting.
				failures++
				time.Sleep(time.Duration(min(failures, 10)) * 5 * time.Millisecond)
			}
		}()
	}
	l.wait.Add(1)
	go func() {
		defer l.wait.Done()
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			l.wait.Add(1)
			go func() {
				defer l.wait.Done()
				l.put(i, fmt.Sprintf("probe/%06d", i))
			}()
			<-tick.C
		}
	}()
	return l
}

// put writes one key at one member, and never again: if the outcome is unknown, the write may still happen. It
// reports whether the write was acknowledged.
func (l *load) put(member int, key string) bool {
	value := key + strings.Repeat("-", 200)
	start := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	_, err := pb.NewKVClient(l.cluster.conn(member)).Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(value)})
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failed[err.Error()]++
		return false
	}
	l.acked[key] = value
	if l.first.IsZero() && start.After(l.mark) {
		l.first = time.Now()
	}
	return true
}

// from sets the mark. The returned function waits until a write that started after the mark is acknowledged, and
// returns the time from the mark until then.
func (l *load) from(t *testing.T) func() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mark, l.first = time.Now(), time.Time{}
	return func() (took time.Duration) {
		t.Helper()
		await(t, "writes to resume", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			took = l.first.Sub(l.mark)
			return !l.first.IsZero()
		})
		return took
	}
}

func (l *load) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// awaitMore waits until n more writes are acknowledged.
func (l *load) awaitMore(t *testing.T, n int) {
	t.Helper()
	target := l.count() + n
	await(t, "writes", func() bool { return l.count() >= target })
}

// soon repeats a failover up to resumeTries times, and fails the test if writes never resume within limit.
func (l *load) soon(t *testing.T, limit time.Duration, after string, try func() time.Duration) {
	t.Helper()
	for tries := 1; ; tries++ {
		took := try()
		t.Logf("writes resumed %v after %s", took, after)
		if took <= limit {
			return
		}
		if tries == resumeTries {
			t.Fatalf("writes never resumed within %v after %s", limit, after)
		}
	}
}

// TestProcesses kills the leader of a cluster under load, and then all members, without warning.
func TestProcesses(t *testing.T) { killProcesses(t, time.Hour) }

// TestProcessesRespondInTime adds the time limits, which only an idle machine can meet.
func TestProcessesRespondInTime(t *testing.T) {
	long.Test(t)
	killProcesses(t, resumeMax)
	stopProcess(t, 2*time.Second)
}

func killProcesses(t *testing.T, limit time.Duration) {
	proctest.Require(t)
	c := startCluster(t)
	l := startLoad(c, 16)
	defer l.wait.Wait()
	defer l.stop()
	l.awaitMore(t, 500)

	l.soon(t, limit, "the leader was killed", func() time.Duration {
		victim := c.processes[c.leader(t)]
		victim.Kill()
		resumed := l.from(t) // not earlier, or a write that the old leader accepted would count
		took := resumed()
		l.awaitMore(t, 500)
		victim.start(t)
		victim.awaitReady(t)
		l.awaitMore(t, 500)
		return took
	})
	l.soon(t, limit, "all were started again", func() time.Duration {
		for _, p := range c.processes {
			p.Signal(os.Kill) // kill all of them before waiting for the first
		}
		for _, p := range c.processes {
			p.Kill()
		}
		for _, p := range c.processes {
			p.start(t)
		}
		resumed := l.from(t)
		took := resumed()
		c.awaitReady(t)
		l.awaitMore(t, 500)
		return took
	})
	l.stop()
	l.wait.Wait()
	t.Logf("%d acknowledged; failed: %v", len(l.acked), l.failed)
	c.verify(t, l.acked)
}

// verify checks that every acknowledged write is there, and that all members have the same keys at the same
// revisions.
func (c *testCluster) verify(t *testing.T, acked map[string]string) {
	t.Helper()
	all := func(member int, serializable bool) (_ map[string]string, revision int64) {
		ctx, cancel := context.WithTimeout(context.Background(), clitest.Timeout)
		defer cancel()
		everything := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Serializable: serializable}
		r, err := pb.NewKVClient(c.conns[member]).Range(ctx, everything, grpc.MaxCallRecvMsgSize(1<<30))
		if err != nil {
			t.Fatalf("%s: %v", c.processes[member].Name, err)
		}
		got := map[string]string{}
		for _, kv := range r.Kvs {
			got[string(kv.Key)] = fmt.Sprintf("%d %d %d %s", kv.CreateRevision, kv.ModRevision, kv.Version, kv.Value)
		}
		return got, r.Header.Revision
	}
	want, revision := all(0, false)
	expectAcknowledged(t, want, acked)
	for i := range c.conns {
		await(t, c.processes[i].Name+" to have what the first has", func() bool {
			got, at := all(i, true)
			if at > revision { // a put that its client has canceled may commit after the first read
				want, revision = all(0, false)
				expectAcknowledged(t, want, acked)
			}
			return maps.Equal(got, want)
		})
	}
}

func expectAcknowledged(t *testing.T, keys, acked map[string]string) {
	t.Helper()
	lost := 0
	for _, key := range slices.Sorted(maps.Keys(acked)) {
		got, ok := keys[key]
		if !ok || !strings.HasSuffix(got, " "+acked[key]) {
			if lost++; lost <= 5 {
				t.Errorf("the acknowledged write %s is lost: got %q", key, got)
			}
		}
	}
	if lost > 0 {
		t.Errorf("%d of %d acknowledged writes are lost", lost, len(acked))
	}
}

// TestProcessStops: SIGTERM and SIGINT stop a server cleanly. A second server on the same data directory or
// port is rejected.
func TestProcessStops(t *testing.T) {
	proctest.Require(t)
	t.Parallel()
	stopProcess(t, time.Hour)
}

func stopProcess(t *testing.T, limit time.Duration) {
	p := &process{newTestCluster(t).servers.AddInitial(t, "default")[0]}
	dir := p.Dir
	signals := []os.Signal{syscall.SIGTERM, syscall.SIGINT}
	for tries := 1; len(signals) > 0; tries++ {
		signal := signals[0]
		p.start(t)
		p.awaitReady(t)
		for dir, want := range map[string]string{dir: dir + " is in use", dir + "2": "is in use by another process"} {
			second := exec.Command(p.Binary, append(p.Args, "--data-dir", dir)...)
			said, err := second.CombinedOutput()
			if second.ProcessState.ExitCode() != cli.ExitFailure || !strings.Contains(string(said), want) {
				t.Errorf("a second server: %v %s", err, said)
			}
		}
		start := time.Now()
		p.Signal(signal)
		if err := p.Wait(); err != nil {
			t.Errorf("%v: %v\n%s", signal, err, p.Log)
		}
		if took := time.Since(start); took <= limit {
			signals, tries = signals[1:], 0
			// The host may have stalled, but not every time.
		} else if t.Logf("%v: took %v", signal, took); tries == 4 {
			t.Fatalf("%v: took more than %v each time", signal, limit)
		}
		if got := p.Log.String(); !strings.HasSuffix(strings.TrimSpace(got), `"msg":"stopped"}`) {
			t.Errorf("%v: %s", signal, got)
		}
		l, err := net.Listen("tcp", p.Client)
		if err != nil {
			t.Errorf("the port is not free: %v", err)
			continue
		}
		l.Close()
	}
}
