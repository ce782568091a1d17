package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
)

const etcdutlProgram = "etcdutl-3.7"

// backupSet is a member with some megabytes of keys, and its backups.
type backupSet struct {
	*backupBench
	size int // megabytes
	dir  string
}

func (s backupSet) file() string    { return filepath.Join(s.dir, "db") }
func (s backupSet) archive() string { return filepath.Join(s.dir, "archive") }

// restores measures backups and restores of each size.
func (b *backupBench) restores(ctx context.Context) (err error) {
	if b.etcdutl == "" {
		b.etcdutl, err = buildEtcd(ctx, etcdutlProgram)
	}
	if err != nil {
		return err
	}
	for _, megabytes := range b.megabytes {
		err := b.inDirectory(func(dir string) error { return backupSet{b, megabytes, dir}.measure(ctx) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (s backupSet) measure(ctx context.Context) error {
	keys := uint64(s.size) * 1e6 / uint64(cluster.KeyBytes+s.restoreSize)
	fmt.Fprintf(s.progress, "writing %d keys\n", keys)
	err := s.withMember(ctx, s.server, func(c *cluster.Cluster) error {
		return c.Client.Fill(ctx, cluster.Fill{Puts: keys, Size: s.restoreSize, Order: cluster.Scattered(keys)})
	})
	if err != nil {
		return err
	}
	err = inRounds(s.runner, []string{"snapshot", "archive"}, func(kind string, _ int) error {
		return s.backUp(ctx, kind)
	})
	if err != nil {
		return err
	}
	return s.restore(ctx)
}

func (s backupSet) withMember(ctx context.Context, server cluster.Server, use func(*cluster.Cluster) error) error {
	server = server.With("--quota-backend-bytes", fmt.Sprint(int64(s.size+1000)<<22))
	return cluster.Run(ctx, cluster.Spec{Server: server, Dir: s.dir, Members: 1}, syscall.SIGTERM, use)
}

// backUp replaces a backup. It restarts the member, which resets its peak memory.
func (s backupSet) backUp(ctx context.Context, kind string) error {
	at := report.At("backup", s.size, "MB")
	backupURL, target := "none", s.file() // or the member would inherit the archive of the previous round
	if kind == "archive" {
		backupURL, target = s.archive(), s.archive()
	}
	server := s.server.With("--backup-url", backupURL)
	if err := os.RemoveAll(target); err != nil {
		return err
	}
	return s.withMember(ctx, server, func(c *cluster.Cluster) (err error) {
		member := c.Members[0]
		if kind == "archive" {
			err = s.awaitFullBackup(ctx, at)
		} else {
			err = s.command(ctx, at, kind, server.Program, "snapshot", "save", target, "--endpoints", member.Address())
		}
		s.results.Add(at, "server's peak memory, MiB", kind, member.MiB(cluster.PeakResident))
		return err
	})
}

func (s backupSet) awaitFullBackup(ctx context.Context, at report.Section) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	for started := time.Now(); ctx.Err() == nil; load.Sleep(ctx, time.Second/10) {
		revision, _ := archivedRevision(ctx, s.archive())
		if revision > 1 {
			s.results.Add(at, report.Seconds, "archive", time.Since(started).Seconds())
			return nil
		}
	}
	return errors.New("the full backup did not complete")
}

func (s backupSet) restore(ctx context.Context) error {
	target := filepath.Join(s.dir, "target")
	commands := map[string][]string{
		"etcdutl":  {s.etcdutl, "snapshot", "restore", s.file(), "--data-dir", target},
		"snapshot": {s.server.Program, "snapshot", "restore", s.file(), "--data-dir", target},
		"archive":  {s.server.Program, "backup", "restore", s.archive(), "--data-dir", target},
	}
	names := []string{"etcdutl", "snapshot", "archive"}
	if s.etcdutl == "none" {
		names = names[1:]
	}
	return inRounds(s.runner, names, func(name string, _ int) error {
		err := s.command(ctx, report.At("restore", s.size, "MB"), name, commands[name]...)
		return errors.Join(err, os.RemoveAll(target))
	})
}

// command measures a process. It polls the peak memory, because getrusage would include that of this process.
func (b *backupBench) command(ctx context.Context, at report.Section, name string, command ...string) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	started := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	running, ended := context.WithCancelCause(context.Background())
	go func() { ended(cmd.Wait()) }()
	peak := 0.0
	for ; running.Err() == nil; load.Sleep(running, 20*time.Millisecond) {
		peak = max(peak, cluster.ProcessMiB(cmd.Process.Pid, cluster.PeakResident))
	}
	if !cmd.ProcessState.Success() {
		return fmt.Errorf("%v: %w: %s", command, context.Cause(running), &stderr)
	}
	b.results.Add(at, "time, s", name, time.Since(started).Seconds())
	b.results.Add(at, "CPU, s", name, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
	b.results.Add(at, "peak memory, MiB", name, peak)
	return nil
}
