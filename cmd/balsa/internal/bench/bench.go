// Package bench implements "balsa bench", a load generator for the etcd API.
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

const (
	benchClientsMax     = 10_000
	benchConnectionsMax = 1_000
	benchKeysMax        = 100_000_000
	benchValueMax       = 64 << 20 // more than servers accept, so that rejections can be measured too
)

// options holds the flags of "balsa bench".
type options struct {
	client      *client.Client
	workload    string
	clients     int
	connections int
	keys        int
	valueSize   int
	duration    time.Duration // zero: no limit
	total       int64         // zero: no limit
	rate        float64       // requests per second; zero: unlimited
	reads       float64       // fraction of gets in the mixed workload
	consistency string
	prefix      string
	trace       bool
}

// benchWorkloads names the operations of each workload.
var benchWorkloads = map[string][]string{"put": {"put"}, "get": {"get"}, "mixed": {"put", "get"}, "txn": {"txn"}}

const benchUsage = "bench [flags] put|get|mixed|txn"

// Command returns "balsa bench".
func Command(a *cli.App) *cobra.Command {
	b := &options{client: &client.Client{}}
	cmd := &cobra.Command{
		Use:   benchUsage,
		Short: "Measure the throughput and latency of a cluster",
		Long: `Measure the throughput and latency of a running Balsa or etcd cluster through
the etcd API. Workloads:

  put    write a key
  get    read a key
  mixed  puts and gets; see --reads
  txn    compare a key's version, write it and read it, in one transaction

Each client sends one request at a time, for a random key out of --keys. get and
mixed first write the keys if they are missing. The keys stay in the cluster;
"balsa del --prefix balsa-bench/" deletes them. Connections are spread
round-robin over --endpoints, so list every member to load them all.

Ctrl-C stops the run and prints the results so far. With --rate, latency is
measured from the time a request was due, which avoids coordinated omission.

--trace does not use a running cluster. It starts three members in this process,
in a temporary directory (TMPDIR selects the disk), and breaks the latency of a
write down by step, from Propose to its return. It uses only --clients,
--duration and --value-size.`,
		Example: `  balsa bench put
  balsa bench get --consistency s --clients 256 --endpoints a:2379,b:2379
  balsa bench mixed --reads 0.9 --rate 2000 --duration 1m
  balsa bench txn --total 100000 --write-out json
  balsa bench --trace
  balsa bench --trace --clients 64`,
		Args: cli.ArgCount(0, 1, benchUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			b.workload = "put"
			if len(args) == 1 {
				b.workload = args[0]
			}
			if b.trace {
				b.traceDefaults(cmd.Flags().Changed)
			}
			if b.total > 0 && !cmd.Flags().Changed("duration") {
				b.duration = 0
			}
			if err := b.check(); err != nil {
				return err
			}
			if b.trace {
				return runTrace(cmd.Context(), a, b)
			}
			return runBench(cmd.Context(), a, b)
		},
	}
	b.register(cmd.Flags())
	client.AddFlags(a, cmd, b.client)
	cmd.Flags().Lookup("endpoints").Usage = "endpoints to load; all must be reachable"
	cmd.Flags().Lookup("write-out").Usage = "output format: simple, json or table"
	return cmd
}

func (b *options) register(fs *pflag.FlagSet) {
	fs.IntVar(&b.clients, "clients", 64, "number of concurrent requests")
	fs.IntVar(&b.connections, "connections", 8, "number of connections, at most one per client")
	fs.IntVar(&b.keys, "keys", 10_000, "number of distinct keys")
	fs.IntVar(&b.valueSize, "value-size", 256, "size of a value in bytes")
	fs.DurationVar(&b.duration, "duration", 10*time.Second, "length of the run; unlimited by default if --total is set")
	fs.Int64Var(&b.total, "total", 0, "stop after this many requests")
	fs.Float64Var(&b.rate, "rate", 0, "maximum requests per second (default: no limit)")
	fs.Float64Var(&b.reads, "reads", 0.9, "fraction of gets in the mixed workload, from 0 to 1")
	fs.StringVar(&b.consistency, "consistency", "l",
		"read consistency: l (linearizable) or s (serializable, may be stale)")
	fs.StringVar(&b.prefix, "prefix", "balsa-bench/", "key prefix")
	fs.BoolVar(&b.trace, "trace", false, "break write latency down by step, on a temporary cluster (defaults: "+
		"--clients 1 --duration 5s --value-size 128)")
}

func (b *options) check() error {
	switch {
	case benchWorkloads[b.workload] == nil:
		return cli.InputError("unknown workload %q: choose put, get, mixed or txn", b.workload)
	case b.clients < 1 || b.clients > benchClientsMax:
		return cli.InputError("--clients %d must be between 1 and %d", b.clients, benchClientsMax)
	case b.connections < 1 || b.connections > benchConnectionsMax:
		return cli.InputError("--connections %d must be between 1 and %d", b.connections, benchConnectionsMax)
	case b.keys < 1 || b.keys > benchKeysMax:
		return cli.InputError("--keys %d must be between 1 and %d", b.keys, benchKeysMax)
	case b.valueSize < 0 || b.valueSize > benchValueMax:
		return cli.InputError("--value-size %d must be between 0 and %d", b.valueSize, benchValueMax)
	case b.duration < 0 || b.total < 0 || b.duration == 0 && b.total == 0:
		return cli.InputError("--duration or --total must be greater than 0")
	case !(b.rate >= 0 && b.rate <= 1e9): // false for NaN, too
		return cli.InputError("--rate %v must be between 0 and 1e9", b.rate)
	case !(b.reads >= 0 && b.reads <= 1):
		return cli.InputError("--reads %v must be between 0 and 1", b.reads)
	case b.consistency != "l" && b.consistency != "s":
		return cli.InputError("--consistency %q: choose l or s", b.consistency)
	case b.client.Format == "fields":
		return cli.InputError("--write-out %q: choose simple, json or table", b.client.Format)
	case b.prefix == "":
		return cli.InputError("--prefix must not be empty: the benchmark's keys would mix with your data")
	}
	b.connections = min(b.connections, b.clients)
	return nil
}

func runBench(ctx context.Context, a *cli.App, b *options) error {
	conns, err := b.connect(ctx)
	defer func() {
		for _, conn := range conns {
			conn.Close()
		}
	}()
	if err != nil {
		return err
	}
	if err := fill(ctx, a, b, conns); err != nil {
		return err
	}
	l := newLoad(b, conns)
	l.run(ctx, newProgress(a, ""))
	r := l.report(ctx.Err() != nil)
	if err := printReport(&client.Printer{W: a.Stdout, Format: b.client.Format}, r); err != nil {
		return err
	}
	if r.succeeded() == 0 && len(l.failures()) > 0 {
		return errors.New("no request succeeded")
	}
	return nil
}

// connect opens the connections. All endpoints must be reachable, or the results would describe a different cluster.
func (b *options) connect(ctx context.Context) (conns []*grpc.ClientConn, err error) {
	for i := range b.connections {
		endpoint := b.client.Endpoints[i%len(b.client.Endpoints)]
		conn, err := b.client.Dial(ctx, endpoint)
		if err != nil {
			hint := cmp.Or(b.client.Hint, `is it running? "balsa dev" starts a local cluster, --endpoints selects `+
				`another`)
			return conns, &cli.ExitError{Code: cli.ExitConnect, Err: &client.UnreachableError{Failures: []error{err},
				Hint: hint}}
		}
		conns = append(conns, conn)
	}
	return conns, nil
}

// fill writes the keys that the workload reads, unless there are enough keys already.
func fill(ctx context.Context, a *cli.App, b *options, conns []*grpc.ClientConn) error {
	if !slices.Contains(benchWorkloads[b.workload], "get") {
		return nil
	}
	callCtx, cancel := context.WithTimeout(ctx, b.client.Timeout)
	defer cancel()
	there, err := pb.NewKVClient(conns[0]).Range(callCtx,
		&pb.RangeRequest{Key: []byte(b.prefix), RangeEnd: client.PrefixEnd([]byte(b.prefix)), CountOnly: true})
	if err != nil {
		return client.CallError(err, true)
	}
	if there.Count >= int64(b.keys) {
		return nil
	}
	puts := *b
	puts.workload, puts.duration, puts.total, puts.rate = "put", 0, int64(b.keys), 0
	l := newLoad(&puts, conns)
	l.inOrder = true
	l.run(ctx, newProgress(a, "writing the keys: "))
	if ctx.Err() != nil {
		return errors.New("interrupted before anything was measured")
	}
	if failed := l.failures(); len(failed) > 0 {
		return fmt.Errorf("failed to write the keys for the read workload: %s", strings.Join(failed, "; "))
	}
	return nil
}
