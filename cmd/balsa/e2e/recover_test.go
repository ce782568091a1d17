package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestRecover follows docs/operate/disaster-recovery.md. The two members that were declared dead then come back.
func TestRecover(t *testing.T) {
	long.Test(t)
	inEverySecurity(t, testRecover)
}

func testRecover(t *testing.T) {
	dir := t.TempDir()
	c := startClusterIn(t, dir, binary(t))
	survivor, old := c.processes[0], c.processes[1:]
	data, report, plan := filepath.Join(dir, "m0"), filepath.Join(dir, "m0.json"), filepath.Join(dir, "plan.json")
	expect := func(code int, text string, args ...string) string {
		t.Helper()
		got := try(t, "", args...)
		if got.code != code || !strings.Contains(got.out+got.err, text) {
			t.Fatalf("%v: exit code %d, want %d and %q:\n%s%s", args, got.code, code, text, got.out, got.err)
		}
		return got.out
	}
	eventually := func(p *process, text string, args ...string) {
		t.Helper()
		await(t, text, func() bool {
			got := try(t, "", append(args, "--endpoints", p.Client)...)
			return strings.Contains(got.out+got.err, text)
		})
	}
	c.awaitVoters(3)
	eventually(survivor, "OK", "put", "key", "precious")
	expect(cli.ExitInput, "in use", "data", "check", data)
	survivor.Kill()
	expect(cli.ExitOK, `"problems":[]`, "data", "check", data, "-w", "json")
	expect(cli.ExitOK, "has 1 key", "data", "salvage", data, filepath.Join(dir, "salvaged.db"))
	expect(cli.ExitOK, "keys: 1", "recover", "report", data, report)
	expect(cli.ExitInput, "--dead m2", "recover", "plan", report, "--dead", "m1", "-o", plan)
	expect(cli.ExitOK, "data of m0", "recover", "plan", report, "--dead", "m1,m2", "-o", plan)
	expect(cli.ExitFailure, "stop it", "recover", "apply", plan, data)
	for _, p := range old {
		p.Kill()
	}
	next := expect(cli.ExitOK, "only member", "recover", "apply", plan, data)
	survivor.start(t)
	eventually(survivor, "has been compacted", "get", "key", "--rev", "1000000")
	for _, p := range old {
		p.start(t)
	}
	for _, p := range old {
		if code := p.ExitCode(); code != cli.ExitRemoved {
			t.Fatalf("%s returned, and exited with %d:\n%s", p.Name, code, p.Log)
		}
	}
	survivor.Kill()
	if code := old[0].end(t); code != cli.ExitRemoved {
		t.Fatalf("restart of a fenced member: exit code %d:\n%s", code, old[0].Log)
	}
	survivor.start(t)
	if !containsURL(t, next, "--join http://"+survivor.Client) || strings.Contains(next, "balsa server") {
		t.Fatalf("want --join, and no command that lacks the usual configuration:\n%s", next)
	}
	old[0].rejoin(t, survivor)
	eventually(old[0], "precious", "get", "key")
}
