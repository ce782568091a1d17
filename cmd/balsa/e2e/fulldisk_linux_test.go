package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// ownMounts is proctest.OwnMounts, without a second build of the binary.
func ownMounts(t *testing.T) bool {
	t.Helper()
	return proctest.OwnMounts(t, proctest.BinaryVariable+"="+binary(t))
}

// smallDisk mounts an empty file system of size MiB.
func smallDisk(t *testing.T, dir string, size int) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", size)); err != nil {
		t.Skipf("this system mounts no file system in a namespace: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
}

// fillDisk writes a file until the disk is full. The function that it returns removes the file.
func fillDisk(t *testing.T, dir string) (empty func()) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for mib := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(mib)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	return func() {
		if err := os.Remove(f.Name()); err != nil {
			t.Fatal(err)
		}
	}
}

// say runs a command at all members, and checks its exit code and a part of what it prints.
func (c *testCluster) say(t *testing.T, code int, want string, args ...string) {
	t.Helper()
	var endpoints []string
	for _, p := range c.processes {
		endpoints = append(endpoints, p.Client)
	}
	r := try(t, "", append([]string{"--endpoints", strings.Join(endpoints, ",")}, args...)...)
	if r.code != code || !strings.Contains(strings.Join(strings.Fields(r.out), " "), want) {
		t.Errorf("%v: %+v", args, r)
	}
}

// TestFullDisk: two of three members have small disks, and clients write all the time.
func TestFullDisk(t *testing.T) {
	long.Test(t)
	if !ownMounts(t) {
		return
	}
	dir := t.TempDir()
	small := filepath.Join(dir, "m2")
	smallDisk(t, small, 256)
	smallDisk(t, filepath.Join(dir, "m1"), 256)
	c := startClusterIn(t, dir, binary(t))
	m := c.processes[2]
	defer func() {
		if t.Failed() {
			t.Logf("%s:\n%s", m.Name, m.Log)
		}
	}()
	l := startLoad(c, 4)
	defer l.wait.Wait()
	defer l.stop()
	l.awaitMore(t, 500)

	// Another program nearly fills the leader's disk. All members continue.
	c.say(t, cli.ExitOK, "m2", "move-leader", m.Name)
	log := filepath.Join(small, "other.log")
	noError(t, os.WriteFile(log, make([]byte, int(m.gauge("balsa_disk_free_bytes"))-28<<20), 0o600))
	await(t, "the transfer", func() bool { return strings.Contains(m.Log.String(), "transferred leadership") })
	if _, err := pb.NewLeaseClient(c.conn(2)).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 5}); err != nil {
		t.Errorf("a write through the member: %v", err)
	}
	c.doctor(t).first("space", "writes continue", "m2")
	if strings.Contains(m.Log.String(), "the disk of this member is nearly full: the cluster rejects") {
		t.Error("the member has raised an alarm")
	}
	noError(t, os.Remove(log))

	// Another program fills its disk. The member stops, and the others continue.
	empty := fillDisk(t, small)
	await(t, "the member to wait for free space", func() bool {
		return strings.Contains(m.answer("/readyz"), "the disk is full: ")
	})
	l.awaitMore(t, 500)
	c.say(t, cli.ExitFailure, "m2 is unreachable: the disk is full", "status", "-w", "text")
	c.doctor(t).first("space", "the disk is full", "m2")
	if got := m.answer("/livez"); got != "ok\n" {
		t.Errorf("/livez returns %s", got)
	}
	empty()
	await(t, "the member to come back", func() bool { return m.answer("/readyz") == "ok\n" })
	l.awaitMore(t, 500)

	// The clients themselves fill both. No member stops, and deletes and a compaction free space.
	value := make([]byte, 1<<20)
	rand.Read(value) // random bytes are incompressible
	put := func(i int) error {
		ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
		defer cancel()
		_, err := pb.NewKVClient(c.conn(0)).Put(ctx,
			&pb.PutRequest{Key: fmt.Append(nil, "large/", i), Value: value})
		return err
	}
	isFull := func(err error) bool { return err != nil && err.Error() == rpctypes.ErrGRPCNoSpace.Error() }
	n := 0
	await(t, "the disk to be full of data", func() bool { n++; return isFull(put(n)) })
	t.Logf("full after %d MiB", n)
	await(t, "both alarms", func() bool {
		return strings.Count(try(t, "", "alarm", "list", "--endpoints", m.Client).out, "NOSPACE") == 2
	})
	c.say(t, cli.ExitOK, "m1 and m2 are out of space", "status", "-w", "text")
	if f := c.doctor(t).first("space", "NOSPACE", "m1", "m2"); !strings.Contains(f.Commands[0], "df -h "+dir) {
		t.Errorf("%+v", f)
	}
	r, err := pb.NewKVClient(c.conn(1)).DeleteRange(t.Context(),
		&pb.DeleteRangeRequest{Key: []byte("large/"), RangeEnd: []byte("large0")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pb.NewKVClient(c.conn(1)).Compact(t.Context(),
		&pb.CompactionRequest{Revision: r.Header.Revision}); err != nil {
		t.Fatal(err)
	}
	await(t, "writes after the compaction", func() bool { return put(0) == nil })
	l.awaitMore(t, 500)
	l.stop()
	l.wait.Wait()
	l.acked["large/0"] = string(value)
	c.verify(t, l.acked)
	for _, p := range c.processes {
		if err := p.Cmd.Process.Signal(syscall.Signal(0)); err != nil {
			t.Errorf("%s has exited: %v", p.Name, err)
		}
	}
}

// TestFullLogs: all members share one disk, which another program has filled. None can stop without losing the quorum,
// so deletes continue until the WALs run out of space. Then the members wait, and come back with every acknowledged
// write.
func TestFullLogs(t *testing.T) {
	long.Test(t)
	if !ownMounts(t) {
		return
	}
	dir := t.TempDir()
	shared := filepath.Join(dir, "shared")
	smallDisk(t, shared, 256)
	c := startClusterIn(t, shared, binary(t))
	l := startLoad(c, 4)
	l.awaitMore(t, 2000)
	l.stop()
	l.wait.Wait()
	empty := fillDisk(t, shared)
	waiting := func() (n int) {
		for _, p := range c.processes {
			if strings.Contains(p.answer("/readyz"), "the disk is full: ") {
				n++
			}
		}
		return n
	}
	deleted := 0
	remove := func(member int, key string) (n int64, err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		r, err := pb.NewKVClient(c.conn(member)).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(key)})
		return r.GetDeleted(), err
	}
	for i, key := range slices.Sorted(maps.Keys(l.acked)) {
		n, err := remove(i, key)
		delete(l.acked, key) // also if the outcome is unknown
		if err == nil {
			deleted++
		}
		if err == nil && n != 1 {
			t.Errorf("%s was acknowledged, and a delete finds %d keys", key, n)
		}
		// The key does not exist, but its name takes space in the log.
		if _, err := remove(i, strings.Repeat("long", 1<<18)); err != nil && waiting() > 1 {
			break
		}
	}
	if waiting() < 2 {
		t.Fatalf("%d deletes did not fill the logs", deleted)
	}
	t.Logf("%d deletes, and %d keys are left", deleted, len(l.acked))
	empty()
	await(t, "all members to come back", func() bool {
		return !slices.ContainsFunc(c.processes, func(p *process) bool { return p.answer("/readyz") != "ok\n" })
	})
	c.verify(t, l.acked)
}

// TestExhaustedInodes: the doctor names them before the member stops, and while it waits.
func TestExhaustedInodes(t *testing.T) {
	long.Test(t)
	if !ownMounts(t) {
		return
	}
	dir := t.TempDir()
	small, others := filepath.Join(dir, "m2"), filepath.Join(dir, "m2", "others")
	smallDisk(t, small, 1024)
	noError(t, syscall.Mount("", small, "", syscall.MS_REMOUNT, "nr_inodes=200"))
	c := startClusterIn(t, dir, binary(t))
	m := c.processes[2]
	c.say(t, cli.ExitOK, "m2", "move-leader", m.Name)
	noError(t, os.Mkdir(others, 0o700))
	files := 0
	exhaust := func() {
		for os.WriteFile(filepath.Join(others, fmt.Sprint(files)), nil, 0o600) == nil {
			files++
		}
	}
	expectFinding := func(problem string) {
		await(t, problem, func() bool { // the member may be in a retry
			exhaust()
			out := try(t, "", "doctor", "-w", "json", "--endpoints", c.processes[0].Client+","+m.Client).out
			return strings.Contains(out, problem) && strings.Contains(out, "df -i "+small)
		})
	}
	await(t, "the metric", func() bool {
		exhaust()
		return strings.Contains(m.answer("/metrics"), "balsa_disk_free_inodes 0")
	})
	expectFinding("out of inodes")
	await(t, "the member to wait for inodes", func() bool {
		exhaust()
		pb.NewKVClient(c.conn(0)).Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Value: make([]byte, 1<<20)})
		return strings.Contains(m.answer("/readyz"), "inodes free")
	})
	expectFinding("out of inodes, so it has suspended itself")
	noError(t, os.RemoveAll(others))
	await(t, "the member to come back", func() bool { return m.answer("/readyz") == "ok\n" })
}
