package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/bench/internal/slowdisk"
)

// TestMain lets the test binary act as the process that bench starts for each system.
func TestMain(m *testing.M) {
	children := []string{"-only", childCommand, floorCommand, slowdisk.Command}
	if len(os.Args) > 1 && slices.Contains(children, os.Args[1]) {
		main()
		return
	}
	os.Exit(m.Run())
}

// errUnlucky marks a measurement that may have failed by chance: the host stalled during its 120 ms, or there was an
// election.
var errUnlucky = errors.New("unexpected result")

// TestSystems: every system starts, performs each operation that it supports, and applies all acknowledged writes on
// all members.
func TestSystems(t *testing.T) {
	w := workload{ops: operations, conc: []int{1, 32}, payload: 64, warmUp: 20 * time.Millisecond,
		length: 120 * time.Millisecond}
	for _, s := range systems {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for tries := 1; ; tries++ {
				runs := map[string]int{}
				err := measure(s, t.TempDir(), w, func(r Result) error {
					if r.Failed > 0 || r.done == 0 || r.P50us <= 0 || r.P99us < r.P50us || r.CPUusPerOp <= 0 ||
						r.AllocsPerOp <= 0 {
						return fmt.Errorf("%w: %+v", errUnlucky, r)
					}
					runs[r.Op]++
					return nil
				})
				if err == nil && (runs[opWrite] != 2 || runs[opRead] != 2 ||
					runs[opFollowerWrite] != 2 && s.name != "hashicorp") {
					t.Fatalf("ran %v", runs)
				}
				if err == nil {
					return
				}
				if !errors.Is(err, errUnlucky) || tries == 4 {
					t.Fatal(err)
				}
				t.Log(err)
			}
		})
	}
}

// TestLost: a system whose members do not apply its acknowledged writes is detected.
func TestLost(t *testing.T) {
	c := &cluster{applied: func() []uint64 { return []uint64{10, 9, 10} }}
	err := awaitApplied(c, 10, 20*time.Millisecond)
	if err == nil || !strings.Contains(err.Error(), "member 2 has applied 9") {
		t.Errorf("got %v", err)
	}
}

// TestCommand runs the whole command, with its child processes.
func TestCommand(t *testing.T) {
	dir := t.TempDir()
	output, results := filepath.Join(dir, "report.html"), filepath.Join(dir, "results.json")
	var out, progress bytes.Buffer
	err := run(context.Background(), []string{"-systems", "floor", "-ops", "write,read", "-conc", "1,8", "-rounds", "2",
		"-seconds", "0.05", "-warm-up", "0.01",
		"-dir", dir, "-output", output, "-json", results}, &out, &progress)
	if err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	for _, want := range []string{"write, 8 callers", "read, 1 caller ", "floor"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, page)
	if _, err := os.Stat(results); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-bench-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestScale runs all parts, with their child processes. Two runs produce one report.
func TestScale(t *testing.T) {
	for _, counts := range []*[]int{&callerCounts, &connectionCounts, &memberCounts, &commandSizes} {
		all := *counts
		*counts = all[:1]
		defer func() { *counts = all }()
	}
	dir := t.TempDir()
	output := filepath.Join(dir, "report.html")
	first, second := filepath.Join(dir, "first.json"), filepath.Join(dir, "second.json")
	for _, flags := range [][]string{
		{"-parts", "log,callers,members,memory", "-json", first},
		{"-parts", "connections,soak,large,follower", "-with", first, "-json", second},
	} {
		var out, progress bytes.Buffer
		args := append(flags, "-entries", "12000", "-writes", "5000", "-soak", "2s", "-state", "1", "-seconds", "0.3",
			"-warm-up", "0.01", "-dir", dir, "-output", output)
		if err := run(t.Context(), append([]string{"scale"}, args...), &out, &progress); err != nil {
			t.Fatalf("%v\n%s", err, &progress)
		}
	}
	checkReport(t, second, map[string]int{
		"length of the log": 2, "concurrency": 2, "1,000 clients put": 3, "cluster size": 1, "memory of a member": 30,
		"soak": 2, "soak over time": 2, "large commands": 2, "write by role": 6,
	})
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, page)
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// checkReport checks how many pairs of an X and a system each load has, and that their times and rates are positive.
func checkReport(t *testing.T, path string, want map[string]int) {
	t.Helper()
	results, err := readReport(path)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	for _, rows := range groupBy(results.Rows, bySection) {
		got[rows[0].Section.Title] += len(systemsOf(rows))
	}
	for title, n := range want {
		if got[title] != n {
			t.Errorf("%s: got %d points, want %d", title, got[title], n)
		}
	}
	for _, r := range results.Rows {
		for system, values := range r.Values {
			if slices.Contains([]string{valOps, valP50, valP99, valSeconds}, r.Metric) && slices.Min(values) <= 0 {
				t.Errorf("%s of %s in %s: %v", r.Metric, system, r.Section, values)
			}
		}
	}
}

func TestGroups(t *testing.T) {
	results := filepath.Join(t.TempDir(), "results.json")
	var progress bytes.Buffer
	args := strings.Fields("groups -idle 5 -active 3 -callers 4 -rounds 1 -seconds 0.3 -warm-up 0.01")
	if err := run(t.Context(), append(args, "-dir", t.TempDir(), "-json", results), io.Discard, &progress); err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	checkReport(t, results, map[string]int{"idle": 1, "groups": 3, "per group": 2})
}

// TestStore measures a store of very few keys, in two runs that produce one report. The second run reuses the store
// that the first one filled.
func TestStore(t *testing.T) {
	defer func(all string) { etcdProgram = all }(etcdProgram)
	etcdProgram = "" // it takes minutes to build
	dir := t.TempDir()
	output, results := filepath.Join(dir, "report.html"), filepath.Join(dir, "results.json")
	for _, flags := range []string{
		"-rows start,latency,memory,written -store memory=",
		"-rows puts,join,tail,page -others 1 -store memory= -store other=--max-txn-ops=200",
	} {
		var out, progress bytes.Buffer
		args := append(strings.Fields(flags), "-parts", "store", "-keys", "10000", "-soak", "1s", "-seconds", "0.05",
			"-warm-up", "0.01", "-dir", dir,
			"-filled", filepath.Join(dir, "filled"), "-output", output, "-json", results)
		if _, err := os.Stat(results); err == nil {
			args = append(args, "-with", results)
		}
		if err := run(t.Context(), append([]string{"scale"}, args...), &out, &progress); err != nil {
			t.Fatalf("%v\n%s", err, &progress)
		}
		t.Logf("%s\n%s", &progress, &out)
	}
	checkReport(t, results, map[string]int{
		"start after a clean stop, values of 256 bytes": 2, "start after kill -9, values of 256 bytes": 2,
		"3,000 puts per second": 2, "3,000 puts per second during a compaction": 1, "memory under load": 1,
		"overwritten": 2, "256 clients put": 2, "3,000 puts per second while a member joins": 2,
		"while it was filled": 2, "512 callers put": 2, "first page": 2, "next pages": 2,
	})
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, page)
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// sizes is a server that fails a put unless the value has the length encoded in the key.
type sizes struct{ pb.UnimplementedKVServer }

func (sizes) Put(_ context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if fmt.Sprint(len(r.Value)) != string(r.Key) {
		return nil, status.Errorf(codes.DataLoss, "%s: %d bytes", r.Key, len(r.Value))
	}
	return &pb.PutResponse{}, nil
}

// TestLean: requests of all sizes arrive, even beyond the flow control window, and errors are reported.
func TestLean(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	pb.RegisterKVServer(s, sizes{})
	go s.Serve(l)
	defer s.Stop()
	c, err := dialLean(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	put := func(key, size int) error {
		b, err := proto.Marshal(&pb.PutRequest{Key: fmt.Append(nil, key), Value: make([]byte, size)})
		if err != nil {
			return err
		}
		return c.call(t.Context(), methodPut, b)
	}
	var all sync.WaitGroup
	for i := range 64 {
		all.Go(func() {
			for size := i; size < leanBytesMax-20; size += 501 {
				if err := put(size, size); err != nil {
					t.Errorf("%d bytes: %v", size, err)
				}
			}
		})
	}
	all.Wait()
	if err := put(7, 8); status.Code(err) != codes.DataLoss || !strings.Contains(err.Error(), "7: 8 bytes") {
		t.Errorf("got %v", err)
	}
	if err := c.call(t.Context(), methodRange, nil); status.Code(err) != codes.Unimplemented {
		t.Errorf("got %v", err)
	}
	s.Stop()
	if err := put(1, 1); err == nil || status.Code(err) != codes.Unknown {
		t.Errorf("got %v after the end of the server", err)
	}
}

// TestLedger: a snapshot restores the commands before it, and is unaffected by later ones.
func TestLedger(t *testing.T) {
	l := newLedger(2 * ledgerChunk)
	put := func(commands ...string) {
		if err := l.Apply(func(yield func(balsa.Entry[[]byte, struct{}]) bool) {
			for _, c := range commands {
				if !yield(balsa.Entry[[]byte, struct{}]{Command: []byte(c)}) {
					return
				}
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
	put(strings.Repeat("a", ledgerChunk+1), "b")
	write, err := l.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	put(strings.Repeat("c", 2*ledgerChunk))
	var snapshot bytes.Buffer
	if err := write(&snapshot); err != nil {
		t.Fatal(err)
	}
	again := newLedger(2 * ledgerChunk)
	if err := again.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	if again.appliedCount() != 2 || again.at != ledgerChunk+2 || string(again.chunks[1][:3]) != "ab\x00" ||
		again.chunks[0][0] != 'a' || l.chunks[0][0] != 'c' {
		t.Errorf("%d commands, the next at %d, %q", again.appliedCount(), again.at, again.chunks[1][:3])
	}
}
