package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

func TestConfigCheck(t *testing.T) {
	file := filepath.Join(t.TempDir(), "balsa.yml")
	if err := os.WriteFile(file, []byte("name: n1\nquota-backend-bytes: 8GB\nsnapshot-count: 5\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := tryWith(t, []string{"ETCD_LOG_LEVEL=Debug"}, "", "config", "check", file, "--max-learners", "2")
	if got.code != cli.ExitOK || got.err != "Warning: "+file+
		" line 3: snapshot-count has no effect in Balsa: ignored\n" {
		t.Errorf("%+v", got)
	}
	var lines []string
	for line := range strings.Lines(got.out) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	for _, line := range []string{
		"name n1 " + file + " line 1", "data-dir n1.balsa default",
		"quota-backend-bytes 8000000000 " + file + " line 2", "log-level debug ETCD_LOG_LEVEL",
		"max-learners 2 --max-learners", "advertise-client-urls http://localhost:2379 default",
	} {
		if !slices.Contains(lines, line) {
			t.Errorf("%q is missing in\n%s", line, got.out)
		}
	}
	if len(lines) != len(loader.All) {
		t.Errorf("%d lines for %d settings", len(lines), len(loader.All))
	}
}

// TestConfigCheckWrong: all mistakes are reported at once, and the exit code is that of the server.
func TestConfigCheckWrong(t *testing.T) {
	args := []string{"--proxy", "on", "--heartbeat-interval", "soon"}
	got := try(t, "", append([]string{"config", "check", "-w", "json"}, args...)...)
	var out struct {
		Settings []loader.UsedSetting
		Errors   []string
	}
	if err := json.Unmarshal([]byte(got.out), &out); err != nil {
		t.Fatal(err)
	}
	if got.code != cli.ExitInput || len(out.Errors) != 2 || len(out.Settings) != len(loader.All) {
		t.Errorf("%+v", got)
	}
	if server := try(t, "", append([]string{"server"}, args...)...); server.code != got.code ||
		!strings.Contains(got.err, strings.TrimSpace(server.err)) {
		t.Errorf("the server says %+v, the check %+v", server, got)
	}
	for _, args := range [][]string{{"--data-dir", etcdDataDir(t)}, {"--force-new-cluster", "--data-dir", t.TempDir()},
		{"-w", "xml"}, {"a", "--config-file", "b"}, {"/none"}} {
		if got := try(t, "", append([]string{"config", "check"}, args...)...); got.code != cli.ExitInput ||
			got.err == "" {
			t.Errorf("%v: %+v", args, got)
		}
	}
}

func TestConfigCheckRejectsEmptyPath(t *testing.T) {
	for _, args := range [][]string{{""}, {"--config-file", ""}} {
		if got := try(t, "", append([]string{"config", "check"}, args...)...); got.code != cli.ExitInput {
			t.Errorf("%q: %+v", args, got)
		}
	}
	if got := try(t, "", "config", "check"); got.code != cli.ExitOK {
		t.Errorf("%+v", got)
	}
}
