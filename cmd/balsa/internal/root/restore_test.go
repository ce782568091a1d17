package root

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// chdirToSnapshot changes to a new directory with the file s.db.
func chdirToSnapshot(t *testing.T) {
	proctest.RequireRepository(t)
	packed, err := os.ReadFile("../../../../internal/server/offline/backup/testdata/3.7.3-snapshot.gz")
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
		warns           bool
	}{
		{env: "ETCD_DATA_DIR=data", dir: "default.etcd", warns: true},
		{env: "ETCD_DATA_DIR=./data/", flags: "--data-dir data", dir: "data"},
		{env: "BALSA_DATA_DIR=own", flags: "--bump-revision 5 --mark-compacted", dir: "own"},
	} {
		t.Run(test.dir, func(t *testing.T) {
			chdirToSnapshot(t)
			a, log := clitest.NewApp([]string{test.env}), new(strings.Builder)
			a.Stderr = log
			tool := newTool(cli.Etcdutl, a)
			code := tool.Run(t.Context(), strings.Fields("snapshot restore s.db "+test.flags))
			has := func(text string) bool { return strings.Contains(log.String(), text) }
			if code != cli.ExitOK || !has("restored snapshot into "+test.dir) || has("ETCD_DATA_DIR") != test.warns {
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
	expect(cli.ExitInput, "config check --data-dir data")
	expect(cli.ExitOK, "config check --initial-cluster-state existing")
	expect(cli.ExitOK, "snapshot restore s.db")
	expect(cli.ExitOK, "config check")
}

// runTool runs etcdutl or etcdctl, and returns its exit code and standard error.
func runTool(t *testing.T, env []string, line string) (code int, log string) {
	a, stderr := clitest.NewApp(env), new(strings.Builder)
	a.Stderr = stderr
	words := strings.Fields(line)
	return newTool(words[0], a).Run(t.Context(), words[1:]), stderr.String()
}

// TestNoEmptyStartAfterIgnoredDataDir: the server has neither the restore's variables nor its working directory.
func TestNoEmptyStartAfterIgnoredDataDir(t *testing.T) {
	chdirToSnapshot(t)
	work, _ := os.Getwd()
	data := filepath.Join(t.TempDir(), "data")
	env := []string{"ETCD_DATA_DIR=" + data + "/"}
	check := func(dir string, want int, text string) {
		t.Helper()
		t.Chdir(dir)
		defer t.Chdir(work)
		a, log := clitest.NewApp(nil), new(strings.Builder)
		a.Stdout, a.Stderr = log, log
		code := Run(t.Context(), a, []string{"config", "check", "--data-dir", data})
		if code != want || !strings.Contains(log.String(), text) {
			t.Errorf("in %s: got exit code %d, want %d and %q: %s", dir, code, want, text, log)
		}
	}
	runTool(t, env, "etcdutl snapshot restore s.db --data-dir for-a-test")
	check(t.TempDir(), cli.ExitOK, "")
	runTool(t, nil, "etcdutl snapshot restore s.db")
	check(work, cli.ExitInput, "default.etcd has a restored snapshot")

	if err := os.RemoveAll("default.etcd"); err != nil {
		t.Fatal(err)
	}
	runTool(t, env, "etcdutl snapshot restore s.db")
	check(t.TempDir(), cli.ExitInput, filepath.Join(work, "default.etcd")+" has a restored snapshot")
	if err := os.Rename("default.etcd", data); err != nil { // as runbooks for etcd do
		t.Fatal(err)
	}
	check(t.TempDir(), cli.ExitOK, "")
}

// TestToolRestoresWhatBalsaAccepts: etcdutl rejects these lines, so they run as balsa.
func TestToolRestoresWhatBalsaAccepts(t *testing.T) {
	const peer = "http://127.0.0.1:1"
	for flags, want := range map[string]int{
		"--name x":                              cli.ExitOK,
		"--bump-revision 5":                     cli.ExitOK,
		"--mark-compacted":                      cli.ExitOK,
		"--initial-advertise-peer-urls " + peer: cli.ExitOK,
		"--wal-dir .":                           cli.ExitOK,
		"--name x --initial-cluster y=" + peer:  cli.ExitFailure,
	} {
		t.Run(flags, func(t *testing.T) {
			chdirToSnapshot(t)
			code, log := runTool(t, nil, "etcdutl snapshot restore s.db --data-dir data "+flags)
			if _, err := os.Stat("data/member"); code != want || (err == nil) != (want == cli.ExitOK) {
				t.Errorf("exit code %d, %v: %s", code, err, log)
			}
		})
	}
}

func TestToolWarnsOfOtherResults(t *testing.T) {
	chdirToSnapshot(t)
	env := []string{"ETCD_INITIAL_CLUSTER_TOKEN=t", "ETCD_NAME=default"}
	_, log := runTool(t, env, "etcdutl snapshot restore s.db")
	for text, want := range map[string]bool{
		"ignored ETCD_INITIAL_CLUSTER_TOKEN": true, "ignored ETCD_NAME": false,
	} {
		if got := regexp.MustCompile(`"warn".*` + text).MatchString(log); got != want {
			t.Errorf("warns %q: %v: %s", text, got, log)
		}
	}
}

// writeFaultyInputs adds to s.db the sources and the data directories that a restore rejects.
func writeFaultyInputs(t *testing.T) {
	snapshot, err := os.ReadFile("s.db")
	if err != nil {
		t.Fatal(err)
	}
	bare := snapshot[:len(snapshot)-sha256.Size]
	for path, content := range map[string][]byte{
		"bare.db":      bare,
		"wrong.db":     slices.Concat(bare, make([]byte, sha256.Size)),
		"truncated.db": snapshot[:1000],
		"full/file":    nil,
	} {
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.MkdirAll("empty/member", 0o700), os.MkdirAll("locked/member", 0o700)); err != nil {
		t.Fatal(err)
	}
	lock, err := datadir.Lock(vfs.OS(), "locked/member")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lock.Close() })
	if code, log := runTool(t, nil, "etcdutl snapshot restore s.db --data-dir restored"); code != cli.ExitOK {
		t.Fatal(log)
	}
}

// TestRestoreErrors: each command has its own text and exit code for a cause.
func TestRestoreErrors(t *testing.T) {
	chdirToSnapshot(t)
	writeFaultyInputs(t)
	const missingHash, wrongHash = "snapshot missing hash but --skip-hash-check=false", "expected sha256 [0 0 0 "
	for _, test := range []struct {
		env, args      string
		etcdutl, balsa string
		balsaCode      int
	}{
		{"", "none.db --data-dir new", "open none.db: ", "backup: read none.db", cli.ExitFailure},
		{"", "bare.db --data-dir new", missingHash, "bare.db has no checksum", cli.ExitInput},
		{"", "truncated.db --data-dir new", missingHash, "1000 bytes is not a valid size", cli.ExitFailure},
		{"", "truncated.db --data-dir new --skip-hash-check", "backup: read", "not a valid size", cli.ExitFailure},
		{"", "wrong.db --data-dir new", wrongHash, "sha256 mismatch (stored 0000", cli.ExitFailure},
		{"", "none.db --data-dir full", `data-dir "full" not empty`, `full contains "file"`, cli.ExitInput},
		{"", "s.db --data-dir restored", `data-dir "restored" not empty`, "is already the data", cli.ExitInput},
		{"", "s.db --data-dir locked", `data-dir "locked" not empty`, "is in use", cli.ExitFailure},
		{"", "s.db --data-dir bare.db", "open bare.db", "open bare.db", cli.ExitFailure},
		{"BALSA_DATA_DIR=full", "s.db", `full contains "file"`, `full contains "file"`, cli.ExitInput},
		// The cause is not what a second look at the files would suggest.
		{"", "wrong.db --data-dir empty", wrongHash, "sha256 mismatch", cli.ExitFailure},
		{"BALSA_STORE=tape", "bare.db --data-dir new", "BALSA_STORE", "BALSA_STORE", cli.ExitInput},
	} {
		env := strings.Fields(test.env)
		code, log := runTool(t, env, "etcdutl --timeout 1ms snapshot restore "+test.args)
		if code != cli.ExitFailure || !strings.Contains(log, "Error: "+test.etcdutl) {
			t.Errorf("etcdutl %s: got exit code %d, want 1 and %q: %s", test.args, code, test.etcdutl, log)
		}

		a, stderr := clitest.NewApp(env), new(strings.Builder)
		a.Stderr = stderr
		code = Run(t.Context(), a, strings.Fields("snapshot restore "+test.args))
		if code != test.balsaCode || !strings.Contains(stderr.String(), test.balsa) {
			t.Errorf("balsa %s: got exit code %d, want %d and %q: %s",
				test.args, code, test.balsaCode, test.balsa, stderr)
		}
	}
}

func TestToolSkipsWrongChecksum(t *testing.T) {
	chdirToSnapshot(t)
	writeFaultyInputs(t)
	for _, dir := range []string{"new", "empty"} {
		code, log := runTool(t, nil, "etcdutl snapshot restore wrong.db --skip-hash-check --data-dir "+dir)
		if code != cli.ExitOK || !strings.Contains(log, "restoring a snapshot with a wrong checksum") {
			t.Errorf("%s: exit code %d: %s", dir, code, log)
		}
	}
}

func TestToolLogLevels(t *testing.T) {
	chdirToSnapshot(t)
	writeFaultyInputs(t)
	_, log := runTool(t, nil, "etcdutl snapshot restore restored --data-dir new --wal-dir full")
	for _, line := range []string{`"warn".*"Warning: --wal-dir .*full is not empty`, `"info".*"Restored revision`} {
		if !regexp.MustCompile(line).MatchString(log) {
			t.Errorf("no line matches %s: %s", line, log)
		}
	}
}
