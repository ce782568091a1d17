package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// These tests give members the wrong data directories.

func TestDoctorLostDirectories(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorLostDirectories)
}

func testDoctorLostDirectories(t *testing.T) {
	m := mounts{T: t, dir: t.TempDir()}
	c := startClusterIn(t, m.dir, binary(t), "--auto-replace")
	m.all = c.processes
	doctor := c.doctor(t)
	doctor.awaitHealthy()

	m.restartToggled("", m.all[1:]...)
	f := doctor.first("data-directory", "waits for a quorum to replace it")
	if !strings.Contains(f.Advice, "If its volume is not mounted") {
		t.Errorf("%+v", f)
	}
	m.restartToggled("", m.all[1:]...)
	doctor.awaitHealthy()

	m.restartToggled("member/wal", m.all...)
	doctor.first("data-directory", "has no WAL")
	for _, p := range m.all {
		m.toggle(p, "member/wal")
	}
	doctor.awaitHealthy()
}

// TestDoctorRevertedCluster: all volumes are copied while the cluster is stopped, so no member is behind another.
func TestDoctorRevertedCluster(t *testing.T) {
	long.Test(t)
	m, archive := mounts{T: t, dir: t.TempDir()}, "file://"+t.TempDir()
	c := startClusterIn(t, m.dir, binary(t), "--backup-url", archive)
	doctor := c.doctor(t)
	doctor.awaitHealthy()
	for _, p := range c.processes {
		p.Kill()
	}
	for _, p := range c.processes {
		dir := filepath.Join(m.dir, p.Name)
		noError(t, os.CopyFS(dir+".volume", os.DirFS(dir)))
		p.start(t)
	}
	m.awaitOutput(c.processes[0], "OK", "put", "key", "later")
	written := regexp.MustCompile(`revisions \d+ to [2-9],`) // a retried put may be applied more than once
	await(t, "the write to be archived", func() bool {
		return written.MatchString(try(t, "", "backup", "list", archive).out)
	})
	doctor.awaitHealthy()

	m.restartToggled("", c.processes...)
	doctor.has("reverted-disk", "The cluster has started from older copies")
	for _, p := range c.processes {
		noError(t, p.Stop())
		p.start(t)
		p.awaitReady(t)
	}
	doctor.has("reverted-disk", "The cluster has started from older copies")
}

// TestDoctorSupersededDirectory: a member runs on the directory that it had before it was replaced.
func TestDoctorSupersededDirectory(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorSupersededDirectory)
}

func testDoctorSupersededDirectory(t *testing.T) {
	m := mounts{T: t, dir: t.TempDir()}
	c := startClusterIn(t, m.dir, binary(t), "--auto-replace")
	doctor, p := c.doctor(t), c.processes[2]
	doctor.awaitHealthy()
	m.restartToggled("", p)
	p.awaitReady(t)
	doctor.awaitHealthy()

	p.Args = append(p.Args, "--auto-replace=false")
	m.restartToggled("", p)
	if f := doctor.first("member-down", "m2 is unreachable", "m2"); !strings.HasPrefix(f.Advice, "Read the end") {
		t.Errorf("%+v", f)
	}
	p.AwaitLog(t, "start this server with --auto-replace")
	p.restart(t, "--auto-replace")
	doctor.awaitHealthy()
}
