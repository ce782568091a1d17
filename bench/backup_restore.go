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
)

const etcdutlProgram = "etcdutl-3.7"

// restores measures backups and restores of each size.
func (b *backupBench) restores(ctx context.Context) (err error) {
	if b.etcdutl == "" {
		if b.etcdutl, err = buildEtcd(ctx, etcdutlProgram); err != nil {
			return err
		}
	}
	dir := filepath.Join(b.work, "restore")
	file, archive, target := filepath.Join(dir, "db"), filepath.Join(dir, "archive"), filepath.Join(dir, "target")
	commands := map[string][]string{
		"etcdutl":  {b.etcdutl, "snapshot", "restore", file, "--data-dir", target},
		"snapshot": {b.balsa, "snapshot", "restore", file, "--data-dir", target},
		"archive":  {b.balsa, "backup", "restore", archive, "--data-dir", target},
	}
	systems := []string{"etcdutl", "snapshot", "archive"}
	if b.etcdutl == "none" {
		systems = systems[1:]
	}
	for _, megabytes := range b.megabytes {
		if err := errors.Join(os.RemoveAll(dir), b.backUp(ctx, megabytes, dir, file, archive)); err != nil {
			return err
		}
		if err := inRounds(b.runner, systems, func(system string, _ int) error {
			err := b.command(ctx, section{"restore", float64(megabytes), "MB"}, system, commands[system]...)
			return errors.Join(err, os.RemoveAll(target))
		}); err != nil {
			return err
		}
	}
	return nil
}

// backUp fills a member in scattered key order. It restarts the member for each kind of backup, which resets its peak
// memory.
func (b *backupBench) backUp(ctx context.Context, megabytes int, dir, file, archive string) error {
	section := section{"backup", float64(megabytes), "MB"}
	keys := uint64(megabytes) * 1e6 / uint64(keyBytes+b.restoreSize)
	fmt.Fprintf(b.progress, "writing %d keys\n", keys)
	ports, err := freePorts(2)
	step := func(system string, args []string, do func(*serverCluster) error) {
		args = append([]string{"server", "--quota-backend-bytes", fmt.Sprint(int64(megabytes+1000) << 22)}, args...)
		var c *serverCluster
		if err == nil {
			c, err = startServers(ctx, engine{name: "balsa", program: b.balsa, args: args}, dir, ports)
		}
		if err != nil {
			return
		}
		if err = do(c); system != "" {
			b.results.add(section, "server's peak memory, MiB", system, peakMiB(c.members[0].cmd))
		}
		err = errors.Join(err, c.stop(syscall.SIGTERM))
	}
	step("", nil, func(c *serverCluster) error {
		return c.client.putAll(ctx, keys, b.restoreSize, txnOps, fillClients, scattered(keys))
	})
	step("snapshot", nil, func(c *serverCluster) error {
		endpoint := c.members[0].address()
		return b.command(ctx, section, "snapshot", b.balsa, "snapshot", "save", file, "--endpoints", endpoint)
	})
	step("archive", []string{"--backup-url", archive}, func(*serverCluster) error {
		for started := time.Now(); ctx.Err() == nil && time.Since(started) < serverTimeout; sleep(ctx, time.Second/10) {
			if revision, _ := archivedRevision(ctx, archive); revision > 1 {
				b.results.add(section, "time, s", "archive", time.Since(started).Seconds())
				return nil
			}
		}
		return errors.New("the full backup did not complete")
	})
	return err
}

// command measures a process. It polls the peak memory, because getrusage would include that of this process.
func (b *backupBench) command(ctx context.Context, section section, system string, command ...string) error {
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
	for ; running.Err() == nil; sleep(running, 20*time.Millisecond) {
		peak = max(peak, peakMiB(cmd))
	}
	if !cmd.ProcessState.Success() {
		return fmt.Errorf("%v: %w: %s", command, context.Cause(running), &stderr)
	}
	b.results.add(section, "time, s", system, time.Since(started).Seconds())
	b.results.add(section, "CPU, s", system, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
	b.results.add(section, "peak memory, MiB", system, peak)
	return nil
}

func peakMiB(cmd *exec.Cmd) float64 { return procField(cmd.Process.Pid, "status", "VmHWM:") / 1024 }
