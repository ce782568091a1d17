package serverflags

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

// showGroups makes the help of a command show its flags in the groups of the table of settings.
func showGroups(cmd *cobra.Command) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var text strings.Builder
		fmt.Fprintf(&text, "Usage:\n  %s\n", cmd.UseLine())
		var titles []string
		groupOf := map[string]string{}
		for _, f := range loader.Flags() {
			titles, groupOf[f.Name] = append(titles, f.Group), f.Group
		}
		for _, title := range slices.Compact(titles) {
			flags := pflag.NewFlagSet("", pflag.ContinueOnError)
			flags.SortFlags = title == ""
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if groupOf[f.Name] == title {
					flags.AddFlag(f)
				}
			})
			fmt.Fprintf(&text, "\n%s:\n%s", cmp.Or(title, "Other flags"), cli.FlagHelp(flags))
		}
		_, err := fmt.Fprint(cmd.OutOrStderr(), text.String())
		return err
	})
}

// addCompletions lets a shell complete the values of settings.
func addCompletions(cmd *cobra.Command) {
	for _, s := range loader.Flags() {
		if s.Group == "" {
			continue
		}
		values, directive := s.Words, cobra.ShellCompDirectiveNoFileComp
		switch s.Name {
		case "data-dir":
			directive = cobra.ShellCompDirectiveFilterDirs
		case "log-outputs":
			values, directive = []string{"stderr", "stdout", "systemd/journal"}, cobra.ShellCompDirectiveDefault
		}
		if s.Kind == "bool" {
			values = []string{"true", "false"}
		}
		must.Be(cmd.RegisterFlagCompletionFunc(s.Name, cobra.FixedCompletions(values, directive)) == nil,
			"%s is a flag, and was not completed before", s.Name)
	}
	must.Be(cmd.MarkFlagFilename("config-file", "yml", "yaml", "json") == nil, "--config-file is a flag")
}
