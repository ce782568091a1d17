package e2e

import (
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/spf13/cobra"
)

// TestEveryCommandIsDescribed: every command has a summary for the list of commands.
func TestEveryCommandIsDescribed(t *testing.T) {
	var check func(*cobra.Command)
	check = func(cmd *cobra.Command) {
		if cmd.Short == "" {
			t.Errorf("%s has no Short", cmd.CommandPath())
		}
		for _, c := range cmd.Commands() {
			check(c)
		}
	}
	check(root.Command(clitest.NewApp(nil)))
}
