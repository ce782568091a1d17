package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/test/bench/internal/cgroup"
	"github.com/balsa-raft/balsa/test/bench/internal/cluster"
	"github.com/balsa-raft/balsa/test/bench/internal/kube"
	"github.com/balsa-raft/balsa/test/bench/internal/load"
	"github.com/balsa-raft/balsa/test/bench/internal/report"
	"github.com/balsa-raft/balsa/test/bench/internal/slowdisk"
)

// largeRun is one round of one system.
type largeRun struct {
	*largeBench
	server cluster.Server
	round  int

	spec    cluster.Spec
	disk    *slowdisk.Disk   // nil: a plain directory
	running *cluster.Cluster // nil while the members are stopped
}

func (r *largeRun) logf(format string, args ...any) {
	fmt.Fprintf(r.progress, "  %s %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (r *largeRun) record(title string, values report.Figures) {
	r.results.AddAll(report.At("large: "+title, r.megabytes, "MB"), r.server.Name, values)
}

// tolerate reports an overload, and returns any other error.
func (r *largeRun) tolerate(err error) error {
	o, ok := errors.AsType[overload](err)
	if !ok {
		return err
	}
	r.logf("OVERLOADED: %v", err)
	r.record("OVERLOADED", report.Figures{fmt.Sprintf("round %d: %s", r.round, o): 1})
	return nil
}

// needsImage is also true for a memory limit alone. The files of a plain directory may be cached at the expense of
// another cgroup.
func (r *largeRun) needsImage() bool { return r.readDelay > 0 || r.memoryMB > 0 }

// path returns a path in the store's directory, whose name has all settings that a reused store must match.
func (r *largeRun) path(name string) string {
	dir := fmt.Sprintf("large-%s-%dMB-random%d-nodes%d-members%d",
		r.server.Name, r.megabytes, r.randomPercent, r.nodes, r.members)
	if !r.needsImage() {
		dir += "-plain"
	}
	return filepath.Join(r.filled, dir, name)
}

// capacity leaves space for the history and the WAL of one member.
func (r *largeRun) capacity() int64 { return 3*int64(r.megabytes)*1e6 + 16e9 }

// measure sets up the cgroups and the disk, runs the load, and removes them.
func (r *largeRun) measure(ctx context.Context) (err error) {
	r.spec = cluster.Spec{Server: r.server, Dir: r.path("data"), Members: r.members}
	cleanUp := func(undo func() error) { err = errors.Join(err, undo()) }
	if err := cmp.Or(os.MkdirAll(r.path(""), 0o700), r.choosePorts()); err != nil {
		return err
	}
	for i := 0; r.memoryMB > 0 && i < r.members; i++ {
		group, err := cgroup.New(r.cgroup)
		if err != nil {
			return fmt.Errorf("create a cgroup: %w: run as root, with cgroups v2 set -cgroup to one that has memory "+
				"in its cgroup.subtree_control, or pass -memory 0", err)
		}
		defer cleanUp(group.Remove)
		r.spec.Cgroups = append(r.spec.Cgroups, group)
	}
	if r.needsImage() {
		r.disk, err = slowdisk.Mount(r.path("image"), r.path("data"), int64(r.members)*r.capacity())
		if err != nil {
			return fmt.Errorf("%w: run as root on Linux, or pass -read-delay 0 -memory 0", err)
		}
		defer cleanUp(r.disk.Close)
	}
	if r.server.IsEtcd { // pprof is for releaseGarbage
		r.spec.Server = r.server.With(fmt.Sprintf("--quota-backend-bytes=%d", r.capacity()), "--enable-pprof=true")
	}
	err = r.runStages(ctx)
	err = errors.Join(err, r.stop(syscall.SIGKILL))
	if !errors.Is(err, kube.ErrWrongResult) && slices.ContainsFunc(r.spec.Cgroups, (*cgroup.Group).OOMKilled) {
		err = errOutOfMemory // the other errors are its consequences
	}
	return r.tolerate(err)
}

// choosePorts keeps the ports of a reused store with several members, because its membership has them.
func (r *largeRun) choosePorts() (err error) {
	r.spec.Port = r.port
	kept, readErr := os.ReadFile(r.path("port"))
	if readErr == nil && r.members > 1 {
		r.spec.Port, err = strconv.Atoi(string(kept))
	} else if r.port == 0 {
		r.spec.Port, err = cluster.FreePort(r.members)
	}
	if err != nil {
		return err
	}
	if err := cluster.CheckPorts(r.spec.Port, r.members); err != nil { // otherwise the load could reach another server
		return fmt.Errorf("%w: stop the process that uses the port", err)
	}
	return os.WriteFile(r.path("port"), []byte(strconv.Itoa(r.spec.Port)), 0o600)
}

func (r *largeRun) runStages(ctx context.Context) error {
	if err := r.fill(ctx); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	// Balsa sizes its caches by the limit at its start. etcd does not, and would read its whole store page by page.
	if !r.server.IsEtcd {
		if err := r.limitMemory(); err != nil {
			return err
		}
	}
	r.logf("starting")
	if err := r.start(ctx); err != nil {
		return err
	}
	if err := r.withLoad(ctx, (*largeLoad).run); err != nil {
		return err
	}
	return r.measureRestart(ctx)
}

// fill creates the objects that the store lacks, so an interrupted fill resumes.
func (r *largeRun) fill(ctx context.Context) error {
	marker := r.path("data/filled")
	if _, err := os.Stat(marker); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	r.logf("filling %s", r.path(""))
	if err := r.start(ctx); err != nil {
		return err
	}
	if err := r.withLoad(ctx, (*largeLoad).createObjects); err != nil {
		return err
	}
	if err := r.stop(syscall.SIGTERM); err != nil {
		return err
	}
	return os.WriteFile(marker, nil, 0o600)
}

func (r *largeRun) start(ctx context.Context) (err error) {
	start := time.Now()
	r.running, err = cluster.Start(ctx, r.spec)
	if err != nil && time.Since(start) >= cluster.Timeout {
		return errSlowStart
	}
	return err
}

func (r *largeRun) stop(signal syscall.Signal) error {
	c := r.running
	r.running = nil
	if c == nil {
		return nil
	}
	return c.Stop(signal)
}

func (r *largeRun) limitMemory() error {
	for _, group := range r.spec.Cgroups {
		if err := group.Limit(int64(r.memoryMB) * 1e6); errors.Is(err, syscall.EBUSY) {
			return fmt.Errorf("%w: the idle member has %.0f MiB of anonymous memory", errOutOfMemory, r.anonymousMiB())
		} else if err != nil {
			return err
		}
	}
	return nil
}

// releaseGarbage makes members that have run without a limit collect their garbage, until they take half of the limit
// or stop shrinking. Otherwise the garbage of the preparation would count against them.
func (r *largeRun) releaseGarbage(ctx context.Context) error {
	const patience = 5 * time.Second
	lowest, shrunk := r.anonymousMiB(), time.Now()
	for lowest*mib > float64(r.memoryMB)*1e6/2 && time.Since(shrunk) < patience {
		for _, m := range r.running.Members {
			if _, err := m.Profile(ctx, "", "heap?gc=1"); err != nil {
				return err
			}
		}
		load.Sleep(ctx, time.Second)
		now := r.anonymousMiB()
		if now < lowest-1 {
			lowest, shrunk = now, time.Now()
		}
	}
	return nil
}

// anonymousMiB returns the anonymous memory of the member that has the most.
func (r *largeRun) anonymousMiB() (most float64) {
	for _, m := range r.running.Members {
		most = max(most, m.MiB(cluster.Anonymous))
	}
	return most
}

const largePollInterval = 50 * time.Millisecond

// await reports whether a condition holds within -timeout.
func (r *largeRun) await(ctx context.Context, condition func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	for ; ctx.Err() == nil; load.Sleep(ctx, largePollInterval) {
		if condition() {
			return true
		}
	}
	return false
}

func (r *largeRun) measureRestart(ctx context.Context) error {
	r.logf("restarting after kill -9")
	if err := r.stop(syscall.SIGKILL); err != nil {
		return err
	}
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	if err := r.start(ctx); err != nil {
		if time.Since(start) >= r.timeout {
			return errSlowStart
		}
		return err
	}
	r.record("member", report.Figures{"start after kill -9, s": time.Since(start).Seconds()})
	return r.stop(syscall.SIGKILL)
}

// recordSize reports the size of the first member's files, including its WAL.
func (r *largeRun) recordSize() {
	megabytes := 0.0
	filepath.Walk(r.running.Members[0].Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // the member deletes files meanwhile
			megabytes += float64(info.Size()) / 1e6
		}
		return nil
	})
	values := report.Figures{"size on disk, MB": megabytes}
	if r.memoryMB > 0 {
		values["size on disk / memory limit"] = megabytes / float64(r.memoryMB)
	}
	r.record("member", values)
}
