// Package clitest has the test helpers that several packages of the program share.
package clitest

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
)

// Timeout is how long a test waits for something that takes at most a second on an idle host.
const Timeout = 30 * time.Second

func NewApp(environ []string) *cli.App {
	return &cli.App{
		Version: buildinfo.DevVersion, Program: "balsa", Stdin: strings.NewReader(""),
		Stdout: io.Discard, Stderr: io.Discard,
		Getenv: func(name string) string {
			for _, pair := range environ {
				if variable, value, _ := strings.Cut(pair, "="); variable == name {
					return value
				}
			}
			return ""
		},
		Environ:    func() []string { return environ },
		IsTerminal: func(io.Writer) bool { return false },
	}
}

// NoTemporaryFiles fails the test if dir has leftover temporary files.
func NoTemporaryFiles(t *testing.T, dir string) {
	t.Helper()
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-temporary-*")); len(left) > 0 {
		t.Errorf("leftover temporary files: %v", left)
	}
}
