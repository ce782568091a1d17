package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// runbook is a single server whose directory is changed between its runs.
type runbook struct {
	t *testing.T
	*process
}

func newRunbook(t *testing.T) runbook {
	t.Parallel()
	p := newTestCluster(t).make("--unsafe-no-fsync")
	p.SetFlag("--initial-advertise-peer-urls", p.Peer)
	return runbook{t, p}
}

func (r runbook) path(name string) string { return filepath.Join(filepath.Dir(r.Dir), name) }

// sh runs a script beside the data directory, which is m0.
func (r runbook) sh(script string) {
	r.t.Helper()
	cmd := exec.Command("sh", "-exc", script)
	cmd.Dir = r.path("")
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
}

func (r runbook) balsa(args ...string) string {
	r.t.Helper()
	got := try(r.t, "", args...)
	if got.code != cli.ExitOK {
		r.t.Fatalf("%q: %+v", args, got)
	}
	return strings.TrimSpace(got.out)
}

// run starts the server, expects a value, writes the next, saves the snapshot NEXT.db, and stops the server.
func (r runbook) run(want, next string) {
	r.t.Helper()
	r.start(r.t)
	r.awaitReady(r.t)
	if got := r.balsa("--endpoints", r.Client, "get", "k", "--print-value-only"); got != want {
		r.t.Fatalf("got the value %q, want %q", got, want)
	}
	r.balsa("--endpoints", r.Client, "put", "k", next)
	r.balsa("--endpoints", r.Client, "snapshot", "save", r.path(next+".db"))
	noError(r.t, r.Stop())
}

func (r runbook) fails(code int, text string) {
	r.t.Helper()
	if got := r.end(r.t); got != code || !strings.Contains(r.Log.String(), text) {
		r.t.Fatalf("got exit code %d, want %d and %q:\n%s", got, code, text, r.Log.Tail())
	}
}

func (r runbook) restore(from, to string, more ...string) {
	r.t.Helper()
	r.balsa(append([]string{"snapshot", "restore", r.path(from), "--data-dir", r.path(to), "--name", r.Name,
		"--initial-advertise-peer-urls", r.Peer}, more...)...)
}

const looksLikeEtcd = `[ "$(ls -A m0)" = member ]; [ -d m0/member/snap ]; [ -f m0/member/wal/*.wal ]`

func TestMemberDirIsTheMember(t *testing.T) {
	r := newRunbook(t)
	r.run("", "a")
	r.sh(looksLikeEtcd + "; mv m0/member a")
	r.run("", "b")
	r.sh("rm -r m0/member; cp -r a m0/member")
	r.run("a", "c")
	r.restore("b.db", "new")
	r.restore("m0/member", "from-dir")
	r.sh("rm -r m0/member; mv new/member m0;" + looksLikeEtcd)
	r.run("b", "d")
	r.sh("rm -r m0/member/*; mv from-dir/member/* m0/member")
	r.run("c", "e")
}

func TestPlaceholderIsNoBackup(t *testing.T) {
	r := newRunbook(t)
	r.Args = append(r.Args, "--placeholder-db=true")
	r.run("", "a")
	r.start(t)
	r.awaitReady(t)
	r.sh("cp m0/member/snap/db copy")
	noError(t, r.Stop())
	if got := try(t, "", "snapshot", "status", r.path("copy")); !strings.Contains(got.err, "has no data") {
		t.Errorf("the status of a placeholder: %+v", got)
	}
	r.Args = append(r.Args, "--placeholder-db=false")
	r.run("a", "a")
	r.sh("[ ! -e m0/member/snap/db ]; cp -r m0/member/snap snap; cp copy m0/member/snap/db")
	r.fails(cli.ExitInput, "nothing was restored")
	if got := try(t, "", "snapshot", "status", r.Dir); !strings.Contains(got.err, "nothing was restored") {
		t.Errorf("the status of its directory: %+v", got)
	}
	r.sh("cp a.db m0/member/snap/db")
	r.fails(cli.ExitInput, "a db of etcd")
	r.sh("cmp a.db m0/member/snap/db; rm m0/member/snap/db")
	r.run("a", "b")
	r.sh(looksLikeEtcd + "; cp -r snap m0/member")
	r.fails(cli.ExitInput, "nothing was restored")
	r.sh("rm -r m0/member/*; cp -r snap m0/member")
	r.fails(cli.ExitInput, "not the member's data")
	r.sh("rm m0/member/snap/*; cp copy m0/member/snap/db")
	r.fails(cli.ExitInput, "not the member's data")
	r.sh("mv m0/member/snap m0/member/wal; mv m0/member/wal/db m0/member/wal/placeholder.wal")
	r.fails(cli.ExitInput, "not the member's data")
}

// TestEveryPathIsOrdinary: programs that follow links, or that read or chown each path, succeed on a data directory.
func TestEveryPathIsOrdinary(t *testing.T) {
	r := newRunbook(t)
	const copyAll = `[ -z "$(find m0 ! -type d ! -type f -o ! -perm -600 -o -name '*[!a-zA-Z0-9._-]*')" ]
		find m0 -exec chown "$(id -u)" {} +; cp -rL m0 copy; rm -r m0; mv copy m0; find m0 -type d -empty -delete
		`
	const hasNoDB = "[ -d m0/member/snap ]; [ ! -e m0/member/snap/db ]"
	r.run("", "a")
	r.sh(copyAll + hasNoDB)
	r.Args = append(r.Args, "--placeholder-db=true")
	r.run("a", "b")
	r.sh(copyAll + "[ -f m0/member/snap/db ]")
	r.restore("a.db", "with", "--placeholder-db")
	r.restore("a.db", "new")
	r.sh("[ -f with/member/snap/db ]; cp -r new/. m0")
	r.run("a", "c")
	r.sh(copyAll + "[ -f m0/member/snap/db ]; rm -r m0; mv new m0;" + copyAll + hasNoDB)
	r.Args = append(r.Args, "--placeholder-db=false")
	r.run("a", "d")
}

// TestRestoreCopiedOverMember: kwok restores with "docker cp".
func TestRestoreCopiedOverMember(t *testing.T) {
	r := newRunbook(t)
	r.run("", "a")
	r.run("a", "b")
	r.restore("a.db", "new")
	r.sh("cp new/member/restored-files new/member/identity m0/member")
	r.fails(cli.ExitInput, "only a part of a restore")
	r.sh("cp -r new/. m0")
	r.run("a", "c")
	r.sh("ls m0/replaced-*/wal/wal-0* m0/replaced-*/store")
	r.run("c", "d")

	r.sh("cp -r new/. m0")
	r.fails(cli.ExitInput, "has already run here")
	r.sh("rm m0/member/restored-files")
	r.run("d", "e")

	r.sh("rm -r m0 new/member/snapshots new/member/restored-files; mv new m0")
	r.fails(22, "without its snapshot")
}

func TestWALDir(t *testing.T) {
	r := newRunbook(t)
	r.SetFlag("--wal-dir", r.path("disk/wal"))
	r.run("", "a")
	r.sh(`ls disk/wal/wal-0*; [ -z "$(find m0 -name 'wal-0*')" ]; mv disk other`)
	r.SetFlag("--wal-dir", r.path("other/wal"))
	r.run("a", "b")
	r.balsa("data", "check", r.Dir)
	r.sh("rm -r m0/member")
	r.fails(22, "no identity")
	r.restore("a.db", "new", "--wal-dir", r.path("new-wal"))
	r.sh("mv new/member m0")
	r.sh("mv other/wal old-wal; mv new-wal other/wal")
	r.run("a", "c")
	r.sh("cp -a m0 copy")
	r.SetFlag("--data-dir", r.path("copy"))
	runbook{t, r.withFlags("--force-new-cluster")}.fails(cli.ExitInput, "its own WAL")
	r.run("c", "d")
}

// TestRestoreBesideOldWAL: the runbook replaces only the data directory.
func TestRestoreBesideOldWAL(t *testing.T) {
	r := newRunbook(t)
	r.SetFlag("--wal-dir", r.path("wal"))
	r.run("", "a")
	r.run("a", "b")
	r.sh("mv m0 old")
	r.restore("a.db", "m0", "--wal-dir", r.path("wal"))
	r.sh("cp -a m0 unstarted")
	r.run("a", "c")
	r.run("c", "d")

	// This copy looks like a new restore, but the WAL is its own.
	r.sh("rm -r m0; mv unstarted m0")
	r.run("d", "e")

	r.sh("rm -r m0 wal/wal-*; mv wal/replaced-*/* wal; mv old m0")
	r.run("b", "f")
}

// TestRestoreBesideItsOriginal: the old data directory stays in place, and keeps its WAL.
func TestRestoreBesideItsOriginal(t *testing.T) {
	r := newRunbook(t)
	r.SetFlag("--wal-dir", r.path("wal"))
	r.run("", "a")
	r.run("a", "b")
	if !strings.Contains(r.Log.String(), "a copy of the data directory alone does not start") {
		t.Errorf("no warning about cold copies:\n%s", r.Log.Tail())
	}
	r.restore("a.db", "new")
	r.SetFlag("--data-dir", r.path("new"))
	r.run("a", "c")
	r.run("c", "d")
	if !strings.Contains(r.Log.String(), "has another WAL") {
		t.Errorf("no warning about --wal-dir:\n%s", r.Log.Tail())
	}
	r.SetFlag("--data-dir", r.path("m0"))
	r.run("b", "e")
}

// TestCopyWithoutItsWAL: as with etcd, the newer WAL wins.
func TestCopyWithoutItsWAL(t *testing.T) {
	r := newRunbook(t)
	r.SetFlag("--wal-dir", r.path("wal"))
	warns := func() bool { return strings.Contains(r.Log.String(), "the data directory is an older copy") }
	r.run("", "a")
	r.sh("cp -a m0 copy")
	r.run("a", "b")
	if warns() {
		t.Errorf("a plain restart warns:\n%s", r.Log.Tail())
	}
	r.sh("rm -r m0; mv copy m0")
	r.run("b", "c")
	if !warns() {
		t.Errorf("no warning:\n%s", r.Log.Tail())
	}
}

// TestFlatDirectory moves the files of a flat directory, whose WAL is on another disk. The latest release opens the
// result.
func TestFlatDirectory(t *testing.T) {
	long.Test(t)
	r := newRunbook(t)
	old, today := released.BuildLatest(t, "./cmd/balsa"), r.Binary
	flat := released.MemberDir(released.Named(t, "0.6.0").Fixture(t, "flat").Unpack(t))
	noError(t, os.RemoveAll(filepath.Join(flat, "member.pre-balsa"))) // left by its migration from etcd
	r.sh("cp -r " + flat + " flat; cp -r flat/member stale; cp -r flat m0; mv m0/wal disk; ln -s ../disk m0/wal")
	r.run("", "b")
	r.sh(`[ "$(echo m0/*)" = "m0/member m0/wal" ]; ls disk/wal-0*`)
	r.Binary = old
	r.run("b", "c")
	r.Binary = today
	r.run("c", "d")

	r.sh("rm -r m0; mkdir m0; cp -r stale m0/member")
	r.fails(cli.ExitInput, "not the member's data")
	r.restore("c.db", "new")
	r.sh("rm -r m0 flat/member; mv flat m0; mv new/member m0")
	r.run("c", "f")
	r.sh("mv m0/replaced-* old;" + looksLikeEtcd)
	r.balsa("data", "check", r.path("old"))
}

// TestFlatDirectoryWithIgnoredWALDir: a flat directory ignores a --wal-dir that member/ would use, or fail on.
func TestFlatDirectoryWithIgnoredWALDir(t *testing.T) {
	for name, prepare := range map[string]string{
		"a copy":                 "mkdir given; cp m0/wal/wal-* given",
		"a copy of a linked WAL": "mkdir given; cp m0/wal/wal-* given; mv m0/wal disk; ln -s ../disk m0/wal",
		"a file":                 "touch given",
	} {
		t.Run(name, func(t *testing.T) {
			r := newRunbook(t)
			flat := released.MemberDir(released.Named(t, "0.6.0").Fixture(t, "flat").Unpack(t))
			r.sh("cp -r " + flat + " m0; rm -r m0/member.pre-balsa;" + prepare + "; cp -a m0 before")
			r.SetFlag("--wal-dir", r.path("given"))
			r.fails(cli.ExitInput, "remove --wal-dir")
			r.sh("diff -r before m0; rm -r given")
			r.run("", "a")
		})
	}
}

// TestReplacedFlatDirectory: the new member is in member/.
func TestReplacedFlatDirectory(t *testing.T) {
	long.Test(t)
	t.Parallel()
	f := released.Named(t, "0.5.0").Fixture(t, "voter")
	p := released.Program{Binary: binary(t), Dir: f.Unpack(t)}
	noError(t, os.Remove(filepath.Join(p.Dir, "m0/identity")))
	noError(t, os.RemoveAll(filepath.Join(p.Dir, "m0/mirror")))
	got := f.Try(t, p, released.Start{Peers: []string{"m1", "m2"}, Flags: "--auto-replace",
		After: []released.Marker{"/member/identity", "/member/corrupt/replaced/wal/wal-0*", "!/[^m]*", "!/mirror"}})
	if got.Exit != cli.ExitOK || len(got.Lost) > 0 {
		t.Errorf("%+v", got)
	}
}

// TestMarkMoved: only a copy that the operator has marked keeps the revision.
func TestMarkMoved(t *testing.T) {
	r := newRunbook(t)
	if osfile.IDOf(r.path(".")) == (osfile.FileID{}) {
		t.Skip("this file system cannot prove a copy")
	}
	r.run("", "a")
	for _, step := range []struct {
		script, says string // of the command, if it is run
		raises       bool
	}{
		{"mv m0 new; mv new m0", "needs no mark", false},
		{"cp -a m0 new; rm -r m0; mv new m0", "Marked", false},
		{"tar -cf all.tar m0; rm -r m0; tar -xf all.tar", "", true},
		{`chown -R "$(id -u)" m0`, "", false},
	} {
		if r.sh(step.script); step.says != "" {
			if got := r.balsa("data", "mark-moved", r.path("m0")); !strings.Contains(got, step.says) {
				t.Errorf("%s: the command says %q", step.script, got)
			}
		}
		r.run("a", "a")
		if strings.Contains(r.Log.String(), "started a new history") != step.raises {
			t.Errorf("%s:\n%s", step.script, r.Log.Tail())
		}
	}
}
