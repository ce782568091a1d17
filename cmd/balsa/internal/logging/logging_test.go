package logging

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
)

// TestLogKeys: programs that read etcd's log find the time, the level and the caller where etcd has them.
func TestLogKeys(t *testing.T) {
	var out strings.Builder
	serverlog.New(&out, slog.LevelInfo, "json").Warn("connected to peer", "member-id", "cba48311f94c89ab")
	for _, want := range []string{
		`{"ts":"20`, `"level":"warn"`, `"caller":"logging/logging_test.go:`, `"member-id":"cba48311f94c89ab"`,
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %s in %s", want, &out)
		}
	}
}

// TestExit: the last error is logged once, and keeps its exit code.
func TestExit(t *testing.T) {
	var out strings.Builder
	level, _ := loader.ParseLogLevel("fatal")
	log := serverlog.New(&out, level, "json")
	cause := cli.InputError("no such flag")
	if err := Exit(log, Exit(log, cause, false), false); !errors.Is(err, cause) || Exit(log, nil, false) != nil {
		t.Errorf("got %v", err)
	}
	if strings.Count(out.String(), `"level":"error"`) != 1 || !strings.Contains(out.String(), "no such flag") {
		t.Errorf("log: %s", &out)
	}
}

// TestOnlyARemovalIsFatalAtStartup: Bitnami's entrypoint deletes the data directory after such a line.
func TestOnlyARemovalIsFatalAtStartup(t *testing.T) {
	kinds := []condition.Kind{
		"", "a later kind", condition.Invalid, condition.Unreachable, condition.Fenced, condition.RecoveryInterrupted,
		condition.Lost, condition.Corrupt, condition.LostWrite, condition.Removed,
	}
	for _, kind := range kinds {
		for _, wasReady := range []bool{false, true} {
			var out strings.Builder
			Exit(serverlog.New(&out, slog.LevelInfo, "json"), cli.WithExitCode(condition.Sentinel(kind, "x")), wasReady)
			isFatal, isRemoved := strings.Contains(out.String(), `"level":"fatal"`), kind == condition.Removed
			if isFatal != (wasReady || isRemoved) || strings.Contains(out.String(), "removed from") != isRemoved {
				t.Errorf("%q, was ready: %v: %s", kind, wasReady, &out)
			}
			if strings.Contains(out.String(), `"condition":"`+string(kind)+`"`) != (kind != "") {
				t.Errorf("the log does not name the condition %q: %s", kind, &out)
			}
		}
	}
}

// blockedOutput writes nothing before it is closed.
type blockedOutput chan struct{}

func (o blockedOutput) Write(b []byte) (int, error) {
	<-o
	return len(b), nil
}

// TestExitWithBlockedStderr: a server exits, and its last error reaches the other outputs.
func TestExitWithBlockedStderr(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stderr := make(blockedOutput)
		defer close(stderr)
		var stdout strings.Builder
		a := &cli.App{Stdout: &stdout, Stderr: stderr}
		log, closeLog, err := Open(a, []string{"stderr", "stdout"}, slog.LevelInfo, "json")
		if err != nil {
			t.Fatal(err)
		}
		err = Exit(log, errors.New("the cause"), true)
		closeLog()
		PrintError(stderr, err)
		if !strings.Contains(stdout.String(), "the cause") {
			t.Errorf("stdout: %s", &stdout)
		}
	})
}
