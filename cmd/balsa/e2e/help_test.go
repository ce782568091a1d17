package e2e

import (
	"cmp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/spf13/cobra"
)

// TestHelpFits: no line of the help is so long that a terminal would wrap it in the middle of a word.
func TestHelpFits(t *testing.T) {
	commands := 0
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		commands++
		verb := strings.TrimPrefix(cmd.CommandPath(), "balsa")
		got := try(t, "", append(strings.Fields(verb), "--help")...)
		if got.code != cli.ExitOK || !strings.Contains(got.out, "balsa"+verb) {
			t.Errorf("%s: %+v", verb, got)
		}
		for line := range strings.Lines(got.out) {
			if utf8.RuneCountInString(line) > cli.TerminalColumns+1 {
				t.Errorf("%s --help: %d columns: %s", verb, len(line), line)
			}
		}
		for _, c := range cmd.Commands() {
			check(c)
		}
	}
	check(root.Command(clitest.NewApp(nil)))
	if commands < 50 {
		t.Errorf("there are %d commands", commands)
	}
}

// TestHelpDescriptions: long flags do not squeeze the descriptions into a narrow column.
func TestHelpDescriptions(t *testing.T) {
	const indentMax = 28
	for _, verb := range []string{"server", "get", "backup restore", "dev"} {
		got := try(t, "", append(strings.Fields(verb), "--help")...)
		_, flags, _ := strings.Cut(got.out, "Usage:")
		if !strings.Contains(flags, " --") {
			t.Errorf("%s --help has no flags: %+v", verb, got)
		}
		for line := range strings.Lines(flags) {
			if indent := len(line) - len(strings.TrimLeft(line, " ")); indent > indentMax {
				t.Errorf("%s --help: a description starts in column %d: %s", verb, indent, line)
			}
		}
	}
}

func TestHelpLeadsToRestore(t *testing.T) {
	_, group, _ := strings.Cut(try(t, "", "--help").out, "Recover from failures:\n")
	group, _, _ = strings.Cut(group, "\n\n")
	for _, want := range []string{"  backup      Restore ", "  snapshot    Restore "} {
		if !strings.Contains(group, want) {
			t.Errorf("%q is missing from:\n%s", want, group)
		}
	}
}

// TestSettingsHelp: the help shows each setting once, on a terminal of 80 columns. A shell can complete the words
// that settings accept.
func TestSettingsHelp(t *testing.T) {
	for _, verb := range []string{"server", "config", "config check"} {
		got := try(t, "", append(strings.Fields(verb), "--help")...)
		for line := range strings.Lines(got.out) {
			if utf8.RuneCountInString(line) > cli.TerminalColumns+1 {
				t.Errorf("%s --help: %d columns: %s", verb, len(line), line)
			}
		}
		for _, s := range loader.All {
			if n := strings.Count(got.out, " --"+s.Name+" "); verb == "server" && n != 1 {
				t.Errorf("--%s is in the help %d times", s.Name, n)
			}
		}
	}
	for line, want := range map[string]string{
		"server --log-level": "debug info warn error", "config check --initial-cluster-state": "new existing",
		"server --name": "",
	} {
		got := try(t, "", append([]string{"__complete"}, append(strings.Fields(line), "")...)...)
		values, _, _ := strings.Cut(got.out, ":")
		if strings.Join(strings.Fields(values), " ") != want {
			t.Errorf("%s: %q, want %q", line, got.out, cmp.Or(want, "nothing"))
		}
	}
}
