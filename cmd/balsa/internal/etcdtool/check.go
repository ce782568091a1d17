package etcdtool

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// workload is a value of --load.
type workload struct {
	short, long     string
	clients         int
	writesPerSecond int // of "check perf"
	keys            int // of "check datascale"
}

var workloads = []workload{
	{"s", "small", 50, 150, 10_000},
	{"m", "medium", 200, 1000, 100_000},
	{"l", "large", 500, 8000, 1_000_000},
	{"xl", "xLarge", 1000, 15_000, 3_000_000},
}

const (
	perfDuration   = time.Minute
	cleanupTimeout = 30 * time.Second
	metricsBytes   = 16 << 20
)

// loadTest writes random keys under a prefix, and deletes them afterwards.
type loadTest struct {
	workload
	out             io.Writer
	client          *client.Client
	prefix          string
	compact, defrag bool

	mu       sync.Mutex
	failures map[string]int // by the error's text
	// Of the successful writes, in seconds:
	count, sum, squares, slowest float64
}

// checkCommand returns a subcommand of "check". quote surrounds the command in its advice.
func checkCommand(a *cli.App, name, short, quote string, run func(*loadTest, context.Context) error) *cobra.Command {
	t, load := &loadTest{out: a.Stdout, failures: map[string]int{}}, ""
	cmd := clientCommand(a, name, short, func(ctx context.Context, c *client.Client, _ []string) error {
		i := slices.IndexFunc(workloads, func(w workload) bool { return load == w.short || load == w.long })
		if i < 0 {
			return fail(exitBadFeature, "unknown load option %s", load)
		}
		t.workload, t.client = workloads[i], c
		key, end := prefixRange(t.prefix)
		r, err := call(ctx, c, repeatable, pb.NewKVClient, pb.KVClient.Range,
			&pb.RangeRequest{Key: key, RangeEnd: end, Limit: 1})
		if err != nil {
			return err
		}
		if len(r.Kvs) > 0 { // the cleanup would delete them
			return fail(cli.ExitInput, "prefix %q has keys. Delete with %setcdctl del --prefix %[1]s%[2]s first",
				t.prefix, quote)
		}
		return run(t, ctx)
	})
	fs := cmd.Flags()
	fs.StringVar(&load, "load", "s", "workload: s, m, l or xl")
	fs.StringVar(&t.prefix, "prefix", "/etcdctl-check-"+name+"/", "prefix of the keys, which must be unused")
	fs.BoolVar(&t.compact, "auto-compact", false, "compact the whole history afterwards")
	fs.BoolVar(&t.defrag, "auto-defrag", false, "defragment the endpoints afterwards")
	return cmd
}

func perfCommand(a *cli.App) *cobra.Command {
	return checkCommand(a, "perf", "Check the throughput and latency of writes for a minute", "'", (*loadTest).perf)
}

func datascaleCommand(a *cli.App) *cobra.Command {
	return checkCommand(a, "datascale", "Measure the first endpoint's memory for many keys", "", (*loadTest).datascale)
}

func (t *loadTest) perf(ctx context.Context) error {
	start := time.Now()
	err := t.write(ctx, 256, 1024, func(n int) bool {
		due := time.Duration(n) * time.Second / time.Duration(t.writesPerSecond)
		return max(due, time.Since(start)) < perfDuration && wakeup.Sleep(ctx, due-time.Since(start))
	})
	rate := t.count / time.Since(start).Seconds()
	if err := cmp.Or(err, t.cleanUp(ctx)); err != nil {
		return err
	}
	passed := t.reportFailures()
	verdict := func(ok bool, good, bad string, value any) {
		if !ok {
			good, passed = bad, false
		}
		fmt.Fprintf(t.out, good+"\n", value)
	}
	mean := t.sum / max(t.count, 1)
	deviation := math.Sqrt(max(t.squares/max(t.count, 1)-mean*mean, 0))
	verdict(rate > 0.9*float64(t.writesPerSecond), "PASS: Throughput is %d writes/s",
		"FAIL: Throughput too low: %d writes/s", int(rate)+1)
	verdict(t.slowest <= 0.5, "PASS: Slowest request took %fs", "Slowest request took too long: %fs", t.slowest)
	verdict(deviation <= 0.1, "PASS: Stddev is %fs", "Stddev too high: %fs", deviation)
	if !passed {
		fmt.Fprintln(t.out, "FAIL")
		return &cli.ToolError{Code: cli.ExitFailure}
	}
	fmt.Fprintln(t.out, "PASS")
	return nil
}

func (t *loadTest) datascale(ctx context.Context) error {
	before, err := t.residentBytes(ctx, "before")
	if err != nil {
		return err
	}
	fmt.Fprintf(t.out, "Start data scale check for work load [%d key-value pairs, 1024 bytes per key-value, %d "+
		"concurrent clients].\n", t.keys, t.clients)
	writeErr := t.write(ctx, 512, 512, func(n int) bool { return n < t.keys })
	after, err := t.residentBytes(ctx, "after")
	if err := cmp.Or(writeErr, err, t.cleanUp(ctx)); err != nil {
		return err
	}
	if !t.reportFailures() {
		return &cli.ToolError{Code: cli.ExitFailure}
	}
	fmt.Fprintf(t.out, "PASS: Approximate system memory used : %.2f MB.\n", (after-before)/(1<<20))
	return nil
}

func (t *loadTest) residentBytes(ctx context.Context, when string) (n float64, _ error) {
	const metric = "process_resident_memory_bytes"
	_, body, err := t.client.Get(ctx, t.client.Endpoints[0], "/metrics", metricsBytes)
	_, value, _ := strings.Cut(string(body), "\n"+metric+" ")
	if _, missing := fmt.Sscan(value, &n); missing != nil {
		fmt.Fprintf(t.out, "FAIL: Could not read %s %s the put operations.\n", metric, when)
		return 0, reword(err, cli.ExitFailure, "")
	}
	return n, nil
}

// write puts keys concurrently, as long as await returns true for the number of the next one.
func (t *loadTest) write(ctx context.Context, keyBytes, valueBytes int, await func(n int) bool) error {
	var next atomic.Int64
	value := make([]byte, valueBytes)
	err := t.client.Call(ctx, once, func(_ context.Context, conn *grpc.ClientConn) error {
		var writers sync.WaitGroup
		for range t.clients {
			writers.Go(func() {
				for ctx.Err() == nil && await(int(next.Add(1)-1)) {
					key, start := fmt.Appendf(nil, "%s%-*s", t.prefix, keyBytes, rand.Text()), time.Now()
					// A canceled write could be applied after the cleanup.
					put, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
					_, err := pb.NewKVClient(conn).Put(put, &pb.PutRequest{Key: key, Value: value})
					cancel()
					t.record(time.Since(start).Seconds(), err)
				}
			})
		}
		writers.Wait()
		return nil
	})
	return cmp.Or(err, ctx.Err())
}

func (t *loadTest) record(seconds float64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.failures[client.EtcdText(client.CallError(err, once))]++
		return
	}
	t.count, t.sum, t.squares, t.slowest = t.count+1, t.sum+seconds, t.squares+seconds*seconds, max(t.slowest, seconds)
}

func (t *loadTest) reportFailures() (none bool) {
	if len(t.failures) > 0 {
		fmt.Fprintln(t.out, "FAIL: too many errors")
	}
	for text, n := range t.failures {
		fmt.Fprintf(t.out, "FAIL: ERROR(%s) -> %d\n", text, n)
	}
	return len(t.failures) == 0
}

// cleanUp deletes the keys, even after an interrupt.
func (t *loadTest) cleanUp(ctx context.Context) error {
	deleting, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	key, end := prefixRange(t.prefix)
	r, err := call(deleting, t.client, repeatable, pb.NewKVClient, pb.KVClient.DeleteRange,
		&pb.DeleteRangeRequest{Key: key, RangeEnd: end})
	if err != nil || ctx.Err() != nil {
		return err
	}
	if revision := r.GetHeader().GetRevision(); t.compact {
		fmt.Fprintln(t.out, "Compacting with revision", revision)
		request := &pb.CompactionRequest{Revision: revision, Physical: true}
		if _, err := call(ctx, t.client, once, pb.NewKVClient, pb.KVClient.Compact, request); err != nil {
			return err
		}
		fmt.Fprintln(t.out, "Compacted with revision", revision)
	}
	if !t.defrag {
		return nil
	}
	for i, name := range t.client.RawEndpoints {
		fmt.Fprintf(t.out, "Defragmenting %q\n", name)
		_, err := call(ctx, onlyEndpoint(t.client, i), repeatable, pb.NewMaintenanceClient,
			pb.MaintenanceClient.Defragment, &pb.DefragmentRequest{})
		if err != nil {
			return err
		}
		fmt.Fprintf(t.out, "Defragmented %q\n", name)
	}
	return nil
}
