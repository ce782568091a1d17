package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// TestRestoreLiveCopy: a put arrives while "cp -r" is between the WAL and its summary.
func TestRestoreLiveCopy(t *testing.T) {
	r := newRunbook(t)
	r.start(t)
	r.awaitReady(t)
	r.balsa("--endpoints", r.Client, "put", "k", "before")
	r.sh("cp -r m0 copy || true") // a temporary file may vanish
	r.balsa("--endpoints", r.Client, "put", "k", "during")
	r.sh("cp m0/member/wal-summary copy/member; ln -s " + binary(t) + " etcdutl")
	for i, c := range []struct {
		source   string
		revision int
	}{{"copy", 2}, {"copy/member/snap/db", 2}, {"m0/member/snap/db", 3}} {
		for j, program := range []string{binary(t), "./etcdutl --timeout 1ms"} {
			r.sh(fmt.Sprintf("%s snapshot restore %s --data-dir new%d%d 2>out || ! cat out; "+
				"grep 'restored revision %d of' out", program, c.source, i, j, c.revision))
		}
	}
	noError(t, r.Stop())

	r.sh("rm -r m0; cp -r copy m0")
	r.fails(cli.ExitCorrupt, "balsa snapshot restore")
	r.sh("mv m0 rejected")
	r.restore("rejected", "m0")
	r.run("before", "after")

	r.sh("rm copy/member/wal/wal-*")
	got := try(t, "", "snapshot", "restore", r.path("copy"), "--data-dir", r.path("none"))
	if got.code == cli.ExitOK || !strings.Contains(got.err, "data salvage") {
		t.Errorf("a copy without its WAL: %+v", got)
	}
	r.sh("[ ! -e none ]")
}

func TestRestoreInterruptedAtItsEnd(t *testing.T) {
	r := newRunbook(t)
	r.run("", "a")
	isComplete := func() bool {
		got := try(t, "", "snapshot", "restore", r.path("a.db"), "--data-dir", r.Dir)
		return got.code == cli.ExitInput && strings.Contains(got.err, "a complete restore of revision 2")
	}
	for _, interruption := range []string{
		"true",
		"mkdir -p auto-restore/manual",
		"mkdir -p auto-restore/manual auto-restore/committed",
		"mkdir -p auto-restore/manual auto-restore/committed; mv identity mirror auto-restore/committed",
	} {
		r.sh("rm -r m0")
		r.restore("a.db", "m0")
		r.sh("cd m0/member; rm -r snap placeholder-stamp wal/placeholder.wal; " + interruption)
		if !isComplete() {
			t.Errorf("after %q, a second restore does not say that the first is complete", interruption)
		}
		r.run("a", "b")
	}
	if isComplete() {
		t.Error("a directory that has run counts as an unused restore")
	}
}
