package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// backupBench measures continuous backup to a directory, and restores.
type backupBench struct {
	serverBench
	balsa, etcdutl string
	parts          []string
	megabytes      []int
	restoreSize    int
}

func runBackup(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	b := &backupBench{serverBench: serverBench{progress: stderr, keys: 10_000, size: valueBytes}}
	if err := b.parse(args); err != nil {
		return err
	}
	return b.within(func() (err error) {
		if b.balsa == "" {
			b.balsa = filepath.Join(b.work, "balsa")
			err = buildServer(ctx, checkout, b.balsa)
		}
		if err == nil && slices.Contains(b.parts, "archive") {
			err = b.archiving(ctx)
			b.results.write(stdout)
		}
		if err == nil && slices.Contains(b.parts, "restore") {
			b.results = ratioTable{}
			err = b.restores(ctx)
			b.results.write(stdout)
		}
		return err
	})
}

func (b *backupBench) parse(args []string) (err error) {
	fs := flag.NewFlagSet("backup", flag.ContinueOnError)
	fs.SetOutput(b.progress)
	parts := fs.String("parts", "archive,restore", "a `list` of archive (throughput, lag) and restore (time, memory)")
	sizes := fs.String("megabytes", "500,1000", "a `list` of sizes to restore")
	seconds := fs.Float64("seconds", 8, "how long the puts are measured")
	fs.IntVar(&b.restoreSize, "size", 1024, "`bytes` of a restored value")
	fs.IntVar(&b.rounds, "rounds", 3, "how many times each system is measured")
	fs.StringVar(&b.dir, "dir", os.TempDir(), "the `directory` for temporary data; it must be on a disk")
	fs.StringVar(&b.balsa, "balsa", "", "the `path` of balsa (default: build the working tree)")
	fs.StringVar(&b.etcdutl, "etcdutl", "", "the `path` of etcdutl, or none (default: build it from Go modules, once)")
	if err := fs.Parse(args); err != nil {
		return err
	}
	b.parts, b.length, b.clients, b.connections = list(*parts), secondsOf(*seconds), []int{256}, storeConnections
	if slices.ContainsFunc(b.parts, func(p string) bool { return p != "archive" && p != "restore" }) {
		return fmt.Errorf("-parts %q: choose archive, restore or both", *parts)
	}
	if b.restoreSize < 1 || b.restoreSize > mib/2 {
		return fmt.Errorf("-size must be within 1..%d", mib/2)
	}
	b.megabytes, err = concurrencies("-megabytes", *sizes)
	return errors.Join(err, b.check(fs.Args()))
}

// archiving measures puts without and with an archive.
func (b *backupBench) archiving(ctx context.Context) error {
	for round := 1; round <= b.rounds; round++ {
		for _, system := range inTurns([]string{"no archive", "archive"}, round) {
			fmt.Fprintf(b.progress, "round %d: puts, %s\n", round, system)
			if err := b.puts(ctx, system); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *backupBench) puts(ctx context.Context, system string) (err error) {
	dir := filepath.Join(b.work, "puts")
	defer os.RemoveAll(dir)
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
	load := storeLoad{do: c.client.putAny(uint64(b.keys), b.size), clients: b.clients[0]}
	run := func(d time.Duration) Result {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return load.until(ctx)
	}
	run(b.length / 8)
	cpu := c.cpu()
	r := run(b.length)
	if r.done == 0 || r.Failed > 0 {
		return fmt.Errorf("%d puts failed: %s", r.Failed, r.FirstError)
	}
	section := fmt.Sprintf("put, %d clients", load.clients)
	b.results.addResult(section, system, r, us(c.cpu()-cpu)/float64(r.done))
	if system != "archive" {
		return nil
	}
	// Polling the archive takes CPU, so the lag is measured apart from the throughput.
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
	for began := time.Now(); time.Since(began) < b.length || len(pending) > 0; sleep(ctx, 50*time.Millisecond) {
		if time.Since(began) < b.length {
			r, err := c.client.kv().Put(ctx, &pb.PutRequest{Key: []byte("probe")})
			if err != nil {
				return 0, err
			}
			pending = append(pending, probe{r.Header.Revision, time.Now()})
		}
		archived, err := archivedRevision(ctx, archive)
		if ctx.Err() != nil || time.Since(began) > b.length+time.Minute {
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
