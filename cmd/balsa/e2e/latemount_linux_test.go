package e2e

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/vfs"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

func TestLateWALDisks(t *testing.T) {
	long.Test(t)
	m := newMounts(t)
	m.restartToggled("member/wal", m.all...)
	for _, p := range m.all {
		m.awaitReadyz(p, condition.NoWAL)
	}
	m.awaitOutput(m.all[0], "Mount the disk", "doctor")
	m.toggle(m.all[0], "member/wal")
	m.awaitOutput(m.all[0], "There is no quorum", "doctor")
	for _, p := range m.all[1:] {
		m.toggle(p, "member/wal")
	}
	m.awaitKey(m.all...)
}

// TestReturnedWALIsSalvaged: the disk is mounted after a repair has started, and that repair's peer is lost.
func TestReturnedWALIsSalvaged(t *testing.T) {
	long.Test(t)
	m := newMounts(t)
	p, dir := m.all[0], filepath.Join(m.dir, m.all[0].Name, "member")
	for _, p := range m.all {
		p.Kill()
	}
	m.toggle(p, "member/wal")
	id, err := host.ReadIdentity(vfs.OS(), dir)
	noError(t, err)
	h, err := host.Open(host.Config{
		FS: vfs.OS(), Dir: dir, ID: id.Member, ClusterID: id.ClusterID, Rand: rand.New(rand.NewPCG(1, 1)),
	})
	noError(t, err)
	noError(t, errors.Join(h.Close(), os.RemoveAll(filepath.Join(dir, "store"))))
	m.toggle(p, "member/wal")
	r := try(t, "", "data", "salvage", dir, filepath.Join(m.dir, "salvaged.db"), "-w", "json")
	if !strings.Contains(r.out, `"keys":1,`) {
		t.Errorf("%+v", r)
	}
}

func TestSecondClusterKeepsBoth(t *testing.T) {
	long.Test(t)
	m := newMounts(t, "--auto-replace")
	m.restartToggled("", m.all...)
	for _, p := range m.all {
		m.awaitReadyz(p, "")
	}
	m.restartToggled("", m.all[0])
	await(t, "the advice", func() bool { return strings.Contains(m.all[0].Log.String(), "Keep all data directories") })
	if out := m.awaitOutput(m.all[1], "separate histories", "doctor"); strings.Contains(out, "firewall") {
		t.Errorf("doctor blames the network:\n%s", out)
	}
	m.restartToggled("", m.all[1:]...)
	m.awaitKey(m.all...)
}

// TestOnlyCopyLacksItsWAL: the other members have bootstrapped again, and know the first only as one that is down.
func TestOnlyCopyLacksItsWAL(t *testing.T) {
	long.Test(t)
	m := newMounts(t, "--unsafe-bootstrap")
	p := m.all[0]
	noError(t, p.Stop())
	m.restartToggled("", m.all[1:]...)
	m.awaitReadyz(m.all[1], "")
	m.restartToggled("member/wal", p)
	await(t, "the advice", func() bool { return strings.Contains(p.Log.String(), "the only copy of your data") })
	m.awaitReadyz(p, condition.NoWAL)
	out := try(t, "", "doctor", "--endpoints", p.Client+","+m.all[1].Client+","+m.all[2].Client).out
	if !strings.Contains(out, "bootstrapped") || strings.Contains(out, "members re") {
		t.Errorf("the doctor does not keep the only copy:\n%s", out)
	}
}

// TestUnmountDoesNotBootstrap: members that lose their volumes while they run wait for them.
func TestUnmountDoesNotBootstrap(t *testing.T) {
	long.Test(t)
	m := newMounts(t, "--auto-replace")
	for _, p := range m.all {
		m.toggle(p, "")
	}
	for _, p := range m.all {
		await(t, p.Name+" to wait", func() bool { return strings.Contains(p.Log.String(), "waiting to replace") })
	}
	for _, p := range m.all {
		p.Pause(t)
	}
	for _, p := range m.all {
		m.toggle(p, "")
	}
	for _, p := range m.all {
		p.Cmd.Process.Signal(syscall.SIGCONT)
	}
	m.awaitKey(m.all...)
}

func TestCloneReplacesNoMember(t *testing.T) {
	long.Test(t)
	m := newMounts(t, "--auto-replace")
	original, clone := m.all[0], m.all[2]
	original.Kill()
	clone.Kill()
	dir := filepath.Join(m.dir, clone.Name)
	os.RemoveAll(dir)
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(m.dir, original.Name))); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"member/wal", "member/wal-summary"} { // so it is to be replaced
		os.RemoveAll(filepath.Join(dir, name))
	}
	if clone.start(t); clone.ExitCode() != cli.ExitReplaced ||
		!strings.Contains(clone.Log.String(), "was not replaced") {
		t.Errorf("the clone logs:\n%s", clone.Log)
	}
	original.start(t)
	m.awaitKey(original)
}
