package e2e

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestNoEmptyStartBesideEtcd: where etcd would find its data with the same settings, Balsa does not start empty.
func TestNoEmptyStartBesideEtcd(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"n0.etcd/member/snap/db": "", "default.etcd/member/snap/db": "", "old/member/snap/db": "",
		"wal/0000000000000000-0000000000000000.wal": "", "name.yml": "name: n0", "dir.yml": "data-dir: old",
		"wal.yml": "name: n1\nwal-dir: wal",
	} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		args, env, names string
		code             int
	}{
		{"--name n0", "", "n0.etcd", cli.ExitOK}, // it is converted
		{"", "", "default.etcd", cli.ExitOK},
		{"", "ETCD_NAME=n0", "n0.etcd", cli.ExitOK},
		{"", "BALSA_NAME=n0", "n0.etcd", cli.ExitOK},
		{"", "BALSA_NAME=n1", "default.etcd", cli.ExitInput},
		{"", "ETCD_CONFIG_FILE=name.yml", "n0.etcd", cli.ExitOK},
		{"--config-file name.yml", "ETCD_NAME=n1 ETCD_DATA_DIR=new", "n0.etcd", cli.ExitInput},
		{"--config-file dir.yml --data-dir new", "", "old", cli.ExitInput},
		{"", "ETCD_DATA_DIR=old BALSA_DATA_DIR=new", "old", cli.ExitInput},
		{"--name n1 --wal-dir wal", "", "wal contains", cli.ExitInput},
		{"--config-file wal.yml", "", "wal contains", cli.ExitInput},
		{"--name n0 --initial-cluster-state existing", "", "n0.etcd", cli.ExitOK},
		{"--name n0 --data-dir new", "", "", cli.ExitOK},
		{"--name n1 --wal-dir none", "", "", cli.ExitOK},
	} {
		got := tryWith(t, strings.Fields(test.env), "", strings.Fields("config check "+test.args)...)
		if got.code != test.code || !strings.Contains(got.out+got.err, test.names) {
			t.Errorf("%s %s: exit code %d: %s", test.env, test.args, got.code, got.err)
		}
	}
	if t.Failed() {
		return // the server below would run until its timeout
	}
	peer := "http://" + loopback.Address(t)
	got := try(t, "", "server", "--name", "n0", "--listen-client-urls", "http://"+loopback.Address(t),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer)
	if _, err := os.Stat("n0.balsa"); got.code != cli.ExitInput || err == nil {
		t.Errorf("%+v, n0.balsa: %v", got, err)
	}
}

// TestStartAfterRestoreBesideEtcd: restored data starts beside etcd's, and is not overlooked under etcd's name.
func TestStartAfterRestoreBesideEtcd(t *testing.T) {
	proctest.RequireRepository(t)
	packed, err := os.ReadFile("../../../internal/server/offline/backup/testdata/3.7.3-snapshot.gz")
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
	if err := os.MkdirAll("n0.etcd/member", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ restore, check, dir string }{
		{"--name n0", "--name n0", "n0.balsa"}, {"--name n1 --data-dir n1.etcd", "--name n1", "n1.etcd"},
	} {
		if got := try(t, "", strings.Fields("snapshot restore s.db "+test.restore)...); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		got := try(t, "", strings.Fields("config check "+test.check)...)
		if got.code != cli.ExitOK || !strings.Contains(got.out, test.dir) {
			t.Errorf("%s: %+v", test.restore, got)
		}
	}
}
