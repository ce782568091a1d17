package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// TestDirectoryIsSwappedWhileRunning: if the server exited, a service manager would start an empty one.
func TestDirectoryIsSwappedWhileRunning(t *testing.T) {
	r := newRunbook(t)
	r.run("", "a")
	r.run("a", "b")
	r.restore("a.db", "restored")
	r.start(t)
	r.awaitReady(t)
	r.sh("mv m0 old")
	r.AwaitLog(t, "waiting for the data directory to return")
	if got := try(t, "", "--endpoints", r.Client, "doctor"); !strings.Contains(got.out, "has lost its data") {
		t.Errorf("the doctor: %+v", got)
	}
	r.sh("[ ! -e m0 ]; mv restored m0")
	r.awaitReady(t)
	noError(t, r.Stop())
	r.run("a", "c")
}

// TestBootstrapBesideUnwrittenMember: Debian's package starts a member in a subdirectory of the usual --data-dir.
func TestBootstrapBesideUnwrittenMember(t *testing.T) {
	for _, test := range []struct {
		name, command, script string
		bootstraps            bool
	}{
		{"only read", "get k", "", true},
		{"key", "put k v", "", false},
		{"lease", "lease grant 600", "", false},
		{"role", "role add r", "", false},
		{"key without its WAL", "put k v", "rm m0/default/member/wal/*", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRunbook(t)
			r.start(t)
			r.awaitReady(t)
			r.at(t, strings.Fields(test.command)...)
			noError(t, r.Stop())
			r.sh("mkdir m0/default; mv m0/member m0/default; " + test.script)
			if test.bootstraps {
				r.run("", "a")
				return
			}
			r.fails(cli.ExitInput, "m0/default has a member's data")
		})
	}
}

// TestDoctorFindsMovedBackups: at the end of a migration, 0.6.0 moved an operator's snapshots/ into member/.
func TestDoctorFindsMovedBackups(t *testing.T) {
	long.Test(t)
	r := newRunbook(t)
	r.run("", "a")
	r.run("a", "b")
	r.sh("mkdir -p m0/member/snapshots m0/member/copies; cp a.db m0/member/snapshots; cp b.db m0/member/copies")
	r.start(t)
	r.awaitReady(t)
	got := try(t, "", "--endpoints", r.Client, "doctor")
	for _, want := range []string{"m0/member/snapshots/a.db", "m0/member/copies/b.db"} {
		if got.code == cli.ExitOK || !strings.Contains(got.out, want) {
			t.Errorf("the doctor does not report %s: %+v", want, got)
		}
	}
}

// TestFlatDirectoryAfterForcedCluster: etcd's runbook deletes member/, which does not wipe a flat directory.
func TestFlatDirectoryAfterForcedCluster(t *testing.T) {
	long.Test(t)
	t.Parallel()
	f := released.Named(t, "0.5.0").Fixture(t, "voter")
	p := released.Program{Binary: binary(t), Dir: f.Unpack(t)}
	if !p.AwaitReady(t, "m1", p.Start(t, "server --force-new-cluster "+f.Flags["m1"])) {
		t.Fatal("the survivor has exited")
	}
	p.Run(t, "--endpoints unix://m1:2379 member add m0 --peer-urls unix://m0:2380")
	rejoin, dir := released.Start{Flags: "--initial-cluster-state=existing"}, filepath.Join(p.Dir, "m0")
	noError(t, os.RemoveAll(filepath.Join(dir, "member")))
	got := f.Try(t, p, rejoin)
	if got.Exit != cli.ExitInput || !strings.Contains(got.Error, "has added this server as a new member") {
		t.Fatalf("with the old files: %+v", got)
	}
	noError(t, os.Rename(dir, dir+".old"))
	if got := f.Try(t, p, rejoin); got.Exit != cli.ExitOK || len(got.Lost) > 0 {
		t.Errorf("without them: %+v", got)
	}
}

// TestFlatDirectoryOfThisRelease is the same for a member that has stayed flat during a start with this release.
func TestFlatDirectoryOfThisRelease(t *testing.T) {
	long.Test(t)
	t.Parallel()
	c := startCluster(t)
	for _, p := range c.processes {
		p.Kill()
	}
	flat, survivor := c.processes[0], c.processes[1].withFlags("--force-new-cluster")
	for _, name := range datadir.Entries() {
		os.Rename(filepath.Join(flat.Dir, "member", name), filepath.Join(flat.Dir, name)) // most do not exist
	}
	noError(t, os.RemoveAll(filepath.Join(flat.Dir, "member")))
	survivor.start(t)
	survivor.awaitReady(t)
	if got := try(t, "", "members", "add", flat.Peer, "--endpoints", survivor.Client); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	flat.SetFlag("--initial-cluster-state", "existing")
	flat.start(t)
	flat.AwaitLog(t, "has added this server as a new member")
}

// TestRestoreWarnsOfUncertainLog: the log of such a copy may end later, or earlier, than its operator assumes.
func TestRestoreWarnsOfUncertainLog(t *testing.T) {
	r := newRunbook(t)
	r.SetFlag("--wal-dir", r.path("disk"))
	r.run("", "a")
	r.sh("cp -r m0 linked; mkdir whole; tar -C m0 -ch member | tar -C whole -x")
	r.sh("cp -r whole partial; rm partial/member/wal-summary")
	for name, want := range map[string]string{"linked": "only links to", "partial": "lacks the file", "whole": ""} {
		got := try(t, "", "snapshot", "restore", r.path(name), "--data-dir", r.path(name+".new"))
		warns := strings.Contains(got.err, "Warning")
		if got.code != cli.ExitOK || !strings.Contains(got.err, want) || warns != (want != "") {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
