package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/must"
)

// showGroups makes the help of a command show its flags in the groups of the table of settings.
func showGroups(cmd *cobra.Command) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var text strings.Builder
		fmt.Fprintf(&text, "Usage:\n  %s\n", cmd.UseLine())
		for _, g := range groups {
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			flags.SortFlags = false
			for _, s := range g.settings {
				flags.AddFlag(cmd.Flag(s.Name))
			}
			fmt.Fprintf(&text, "\n%s:\n%s", g.title, flags.FlagUsagesWrapped(cli.TerminalColumns))
		}
		others := pflag.NewFlagSet("", pflag.ContinueOnError)
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !slices.ContainsFunc(All, func(s Setting) bool { return s.Name == f.Name }) {
				others.AddFlag(f)
			}
		})
		fmt.Fprintf(&text, "\nOther flags:\n%s", others.FlagUsagesWrapped(cli.TerminalColumns))
		_, err := fmt.Fprint(cmd.OutOrStderr(), text.String())
		return err
	})
}

// addCompletions lets a shell complete the values of settings.
func addCompletions(cmd *cobra.Command) {
	for _, s := range All {
		values, directive := s.words, cobra.ShellCompDirectiveNoFileComp
		switch s.Name {
		case "data-dir":
			directive = cobra.ShellCompDirectiveFilterDirs
		case "log-outputs":
			values, directive = []string{"stderr", "stdout", "systemd/journal"}, cobra.ShellCompDirectiveDefault
		}
		if s.kind.name == kindBool.name {
			values = []string{"true", "false"}
		}
		must.Be(cmd.RegisterFlagCompletionFunc(s.Name, cobra.FixedCompletions(values, directive)) == nil,
			"%s is a flag, and was not completed before", s.Name)
	}
	must.Be(cmd.MarkFlagFilename("config-file", "yml", "yaml", "json") == nil, "--config-file is a flag")
}
