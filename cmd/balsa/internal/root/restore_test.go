package root

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/etcdtool"
)

// chdirToSnapshot changes to a new directory with the file s.db.
func chdirToSnapshot(t *testing.T) {
	packed, err := os.ReadFile("../../../../backup/testdata/3.7.3-snapshot.gz")
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	snapshot, _ := io.ReadAll(r) // the restore verifies it
	t.Chdir(t.TempDir())
	if err := os.WriteFile("s.db", snapshot, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestToolLogsItsRestore(t *testing.T) {
	for _, test := range []struct {
		env, flags, dir string
		warns, bumps    bool
	}{
		{env: "ETCD_DATA_DIR=data", dir: "default.etcd", warns: true},
		{env: "ETCD_DATA_DIR=./data/", flags: "--data-dir data", dir: "data"},
		{env: "BALSA_DATA_DIR=own", flags: "--bump-revision 5 --mark-compacted", dir: "own", bumps: true},
	} {
		t.Run(test.dir, func(t *testing.T) {
			chdirToSnapshot(t)
			a, log := clitest.NewApp([]string{test.env}), new(strings.Builder)
			a.Stderr = log
			tool := etcdtool.Tool{Name: cli.Etcdutl, App: a, Balsa: Command}
			code := tool.Run(t.Context(), strings.Fields("snapshot restore s.db "+test.flags))
			has := func(text string) bool { return strings.Contains(log.String(), text) }
			if code != cli.ExitOK || !has("restored snapshot into "+test.dir) || has("ETCD_DATA_DIR") != test.warns ||
				has("not bumped") == test.bumps {
				t.Errorf("exit code %d: %s", code, log)
			}
		})
	}
}

// TestNoEmptyStartBesideRestore: etcdutl ignores ETCD_DATA_DIR, and the server does not.
func TestNoEmptyStartBesideRestore(t *testing.T) {
	chdirToSnapshot(t)
	expect := func(want int, line string) {
		t.Helper()
		a, log := clitest.NewApp([]string{"ETCD_DATA_DIR=data"}), new(strings.Builder)
		a.Stderr = log
		code := Run(t.Context(), a, strings.Fields(line))
		if code != want || code != cli.ExitOK && !strings.Contains(log.String(), "has never run") {
			t.Errorf("%s: exit code %d: %s", line, code, log)
		}
	}
	expect(cli.ExitOK, "snapshot restore s.db --data-dir n.etcd")
	expect(cli.ExitInput, "config check --name n")
	expect(cli.ExitOK, "config check")
	if err := os.WriteFile("n.etcd/member/epoch", nil, 0o600); err != nil { // a start creates it
		t.Fatal(err)
	}
	expect(cli.ExitOK, "config check --name n")
	expect(cli.ExitOK, "snapshot restore s.db --data-dir default.etcd")
	expect(cli.ExitInput, "config check --name n")
	expect(cli.ExitOK, "config check --data-dir data")
	expect(cli.ExitOK, "config check --initial-cluster-state existing")
	expect(cli.ExitOK, "snapshot restore s.db")
	expect(cli.ExitOK, "config check")
}
