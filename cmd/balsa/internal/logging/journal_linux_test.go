package logging

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// captureStderr replaces os.Stderr with a file, and returns a function that reads the file.
func captureStderr(t *testing.T) (read func() string) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	original := os.Stderr
	os.Stderr = file
	t.Cleanup(func() {
		os.Stderr = original
		file.Close()
	})
	return func() string {
		text, err := os.ReadFile(file.Name())
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
}

// stderrStream returns the value of JOURNAL_STREAM which says that stderr is connected to the journal.
func stderrStream(t *testing.T) string {
	var stat syscall.Stat_t
	if err := syscall.Fstat(syscall.Stderr, &stat); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

func TestJournalPriorities(t *testing.T) {
	const prefixed, plain = "LINE LINE <4>LINE <3>LINE <2>LINE", "LINE LINE LINE LINE LINE"
	logLine := regexp.MustCompile(`(\{"ts":|ts=).*\n`)
	for _, c := range []struct{ stream, output, format, want string }{
		{stderrStream(t), "default", "json", prefixed},
		{stderrStream(t), "default", "console", prefixed},
		{stderrStream(t), "systemd/journal", "json", prefixed},
		{stderrStream(t), "stderr", "json", plain},
		{"0:0", "default", "json", plain}, // a script under a unit has redirected stderr
		{"", "default", "json", plain},
	} {
		t.Setenv("JOURNAL_STREAM", c.stream)
		read := captureStderr(t)
		log, closeLog, err := Open(&cli.App{Stderr: os.Stderr}, []string{c.output}, slog.LevelDebug, c.format)
		if err != nil {
			t.Fatal(err)
		}
		log.Debug("detail")
		log.Info("level=error")
		log.Warn("slow")
		log.Error("failed")
		Exit(log, errors.New("the cause"), true)
		closeLog()
		if got := logLine.ReplaceAllString(read(), "LINE "); strings.TrimSpace(got) != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// TestJournalPriorityOfExitError: an invalid setting stops the server before it has a logger.
func TestJournalPriorityOfExitError(t *testing.T) {
	for stream, want := range map[string]string{
		stderrStream(t): "<3>Error: cause\n<3>remedy\n",
		"":              "Error: cause\nremedy\n",
	} {
		t.Setenv("JOURNAL_STREAM", stream)
		read := captureStderr(t)
		PrintError(os.Stderr, errors.New("cause\nremedy"))
		if got := read(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
