package root

import (
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
)

func TestTableHasTheNamesOfEachCommand(t *testing.T) {
	for _, c := range topCommands {
		cmd := c.build(clitest.NewApp(nil))
		if want := append([]string{cmd.Name()}, cmd.Aliases...); !slices.Equal(c.names, want) {
			t.Errorf("the table has %q, want %q", c.names, want)
		}
	}
}

func TestTreeHasOnlyTheNamedCommand(t *testing.T) {
	all := len(topCommands)
	for line, want := range map[string]int{
		"get k": 1, "member list": 1, "--endpoints put get k": 1, "--hex get k": 1, "--name get": 1,
		"": all, "gte k": all, "help get": all, "--help get": all, "__complete g": all,
	} {
		tree, args := commandLine(clitest.NewApp(nil), strings.Fields(line))
		if got := len(tree.Commands()); got != want {
			t.Errorf("%q: the tree has %d commands, want %d", line, got, want)
		}
		got, _, _ := tree.Find(args)
		inWhole, _, _ := Command(clitest.NewApp(nil)).Find(args)
		if got.CommandPath() != inWhole.CommandPath() {
			t.Errorf("%q runs %q, want %q", line, got.CommandPath(), inWhole.CommandPath())
		}
	}
}
