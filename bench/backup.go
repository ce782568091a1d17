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
)

// backupBench measures continuous backup to a directory, and restores.
type backupBench struct {
	*runner
	balsa, etcdutl string
	megabytes      []int
	restoreSize    int
}

func runBackup(ctx context.Context, r *runner, args []string) error {
	b := &backupBench{runner: r}
	fs := flag.NewFlagSet("backup", flag.ContinueOnError)
	names := fs.String("parts", "archive,restore", "a `list` of archive (throughput, lag) and restore (time, memory)")
	sizes := fs.String("megabytes", "500,1000", "a `list` of sizes to restore")
	fs.IntVar(&b.restoreSize, "size", 1024, "`bytes` of a restored value")
	fs.StringVar(&b.balsa, "balsa", "", "the `path` of balsa (default: build the working tree)")
	fs.StringVar(&b.etcdutl, "etcdutl", "", "the `path` of etcdutl, or none (default: build it from Go modules, once)")
	defaults := map[string]string{"seconds": "8", "warm-up": "1"}
	if err := r.parse(fs, "Measure continuous backup, and restores.", defaults, args); err != nil {
		return err
	}
	parts, partsErr := choose("part", *names, []string{"archive", "restore"})
	var err error
	b.megabytes, err = numbers("-megabytes", *sizes)
	if err = cmp.Or(partsErr, err, within("-size", b.restoreSize, 1, mib/2)); err != nil {
		return err
	}
	return r.run(func() (err error) {
		if b.balsa == "" {
			b.balsa, err = r.buildTree(ctx)
		}
		if err == nil && slices.Contains(parts, "archive") {
			err = inRounds(r, []string{"no archive", "archive"}, func(system string, _ int) error {
				return r.inDirectory(func(dir string) error { return b.puts(ctx, system, dir) })
			})
		}
		if err == nil && slices.Contains(parts, "restore") {
			err = b.restores(ctx)
		}
		return err
	})
}

func (b *backupBench) puts(ctx context.Context, system, dir string) (err error) {
	e, archive := engine{name: system, program: b.balsa, args: []string{"server"}}, filepath.Join(dir, "archive")
	if system == "archive" {
		e.args = append(e.args, "--backup-url", archive)
	}
	ports, err := freePorts(2 * serverMembers)
	if err != nil {
		return err
	}
	c, err := startServers(ctx, e, dir, ports)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stop(syscall.SIGKILL)) }()
	load := storeLoad{do: c.client.putAny(10_000, valueBytes), clients: putClients}
	run := func(d time.Duration) Result {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return load.until(ctx)
	}
	run(b.warmUp)
	cpu := c.cpu()
	r := run(b.length)
	if err := cmp.Or(r.err(), ctx.Err()); err != nil {
		return err
	}
	section := section{"put with an archive", putClients, "clients"}
	r.CPUusPerOp = us(c.cpu()-cpu) / float64(max(r.done, 1))
	b.results.addAll(section, system, r.figures())
	if system != "archive" {
		return nil
	}
	// Polling the archive takes CPU, so the lag is measured separately from the throughput.
	loading, stop := context.WithCancel(ctx)
	stopped := make(chan Result)
	go func() { stopped <- load.until(loading) }()
	lag, err := b.longestLag(ctx, c, archive)
	stop()
	<-stopped
	b.results.add(section, "longest time until archived, s", system, lag.Seconds())
	return err
}

// longestLag returns the longest time from a write's acknowledgement until the archive can restore it.
func (b *backupBench) longestLag(ctx context.Context, c *serverCluster, archive string) (time.Duration, error) {
	type probe struct {
		revision int64
		acked    time.Time
	}
	var pending []probe
	var longest time.Duration
	for started := time.Now(); time.Since(started) < b.length || len(pending) > 0; sleep(ctx, 50*time.Millisecond) {
		if time.Since(started) < b.length {
			r, err := c.client.kv().Put(ctx, &pb.PutRequest{Key: []byte("probe")})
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
