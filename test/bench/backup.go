package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const putClients = 256

// backupBench measures continuous backup to a directory, and restores.
type backupBench struct {
	*runner
	server      cluster.Server
	etcdutl     string
	megabytes   []int
	restoreSize int
}

func runBackup(ctx context.Context, r *runner, args []string) error {
	b := &backupBench{runner: r}
	fs := flag.NewFlagSet("backup", flag.ContinueOnError)
	names := fs.String("parts", "archive,restore", "a `list` of archive (throughput, lag) and restore (time, memory)")
	sizes := fs.String("megabytes", "500,1000", "a `list` of sizes to restore")
	fs.IntVar(&b.restoreSize, "size", 1024, "`bytes` of a restored value")
	program := fs.String("balsa", "", "the `path` of balsa (default: build the working tree)")
	fs.StringVar(&b.etcdutl, "etcdutl", "", "the `path` of etcdutl, or none (default: build it from Go modules, once)")
	defaults := map[string]string{"seconds": "8", "warm-up": "1"}
	if err := r.parse(fs, "Measure continuous backup, and restores.", defaults, args); err != nil {
		return err
	}
	parts, partsErr := choose("part", *names, []string{"archive", "restore"})
	var err error
	b.megabytes, err = numbers("-megabytes", *sizes)
	if err := cmp.Or(partsErr, err, within("-size", b.restoreSize, 1, mib/2)); err != nil {
		return err
	}
	return r.run(func() (err error) {
		b.server, err = r.balsaServer(ctx, *program)
		if err == nil && slices.Contains(parts, "archive") {
			err = inRounds(r, []string{"no archive", "archive"}, func(name string, _ int) error {
				return r.inDirectory(func(dir string) error { return b.puts(ctx, name, dir) })
			})
		}
		if err == nil && slices.Contains(parts, "restore") {
			err = b.restores(ctx)
		}
		return err
	})
}

func (b *backupBench) puts(ctx context.Context, name, dir string) error {
	spec := cluster.Spec{Server: b.server, Dir: dir, Members: serverMembers}
	archive := filepath.Join(dir, "archive")
	hasArchive := name == "archive"
	if hasArchive {
		spec.Server = spec.With("--backup-url", archive)
	}
	return cluster.Run(ctx, spec, syscall.SIGKILL, func(c *cluster.Cluster) error {
		puts := load.Load{Op: c.Client.PutAny(10_000, valueBytes), Clients: putClients}
		puts.Length = b.warmUp
		puts.Run(ctx)
		cpu := c.Members.CPU()
		result, err := puts.For(ctx, b.length)
		if err != nil {
			return err
		}
		result.CPUusPerOp = result.PerOp(load.Micros(c.Members.CPU() - cpu))
		at := report.At("put with an archive", putClients, "clients")
		b.results.AddAll(at, name, report.FiguresOf(result))
		if !hasArchive {
			return nil
		}
		// Polling the archive takes CPU, so the lag is measured separately from the throughput.
		stop := puts.Start(ctx)
		lag, err := b.longestLag(ctx, c, archive)
		stop()
		b.results.Add(at, "longest time until archived, s", name, lag.Seconds())
		return err
	})
}

// longestLag returns the longest time from a write's acknowledgement until the archive can restore it.
func (b *backupBench) longestLag(ctx context.Context, c *cluster.Cluster, archive string) (time.Duration, error) {
	type probe struct {
		revision int64
		acked    time.Time
	}
	var pending []probe
	var longest time.Duration
	started := time.Now()
	for ; time.Since(started) < b.length || len(pending) > 0; load.Sleep(ctx, 50*time.Millisecond) {
		if time.Since(started) < b.length {
			r, err := c.Client.KV().Put(ctx, &pb.PutRequest{Key: []byte("probe")})
			if err != nil {
				return 0, err
			}
			pending = append(pending, probe{r.Header.Revision, time.Now()})
		}
		archived, err := archivedRevision(ctx, archive)
		if ctx.Err() != nil || time.Since(started) > b.length+time.Minute {
			return 0, errors.Join(errors.New("the archive did not catch up"), err, ctx.Err())
		}
		for ; len(pending) > 0 && pending[0].revision <= archived; pending = pending[1:] {
			longest = max(longest, time.Since(pending[0].acked))
		}
	}
	return longest, nil
}

func archivedRevision(ctx context.Context, dir string) (revision int64, err error) {
	ranges, err := (&balsa.Archive{Store: balsa.DirStore(dir)}).Ranges(ctx, 0)
	for _, r := range ranges {
		revision = max(revision, r.To.Revision)
	}
	return revision, err
}
