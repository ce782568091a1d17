package serverflags

import (
	"encoding/json"
	"fmt"
	"text/tabwriter"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Command returns "balsa config".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Validate the settings of a server",
		Args:  cli.UnknownCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(configCheckCommand(a))
	return cmd
}

func configCheckCommand(a *cli.App) *cobra.Command {
	write := "simple"
	cmd := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Validate and print the effective settings of a server",
		Long: `Print the settings that "balsa server" would use with the configuration file
FILE, the current environment and the same flags, each with its source. Nothing
is started or written.

Exit codes: 0 the settings are valid, 3 the server would not start.`,
		Args: cli.ArgCount(0, 1, "config check [FILE] [flags of balsa server]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := cmd.Flag("config-file").Value.String()
			switch {
			case write != "simple" && write != "json":
				return cli.InputError("--write-out %q: choose simple or json", write)
			case path != "" && len(args) > 0:
				return cli.InputError("both %s and --config-file %s are given: a server reads only one configuration "+
					"file", args[0], path)
			}
			in := Input(a, cmd)
			if len(args) > 0 {
				in.Flags["config-file"] = args[0]
			}
			return printReport(a, starter.Check(in), write)
		},
	}
	cmd.Flags().StringVarP(&write, "write-out", "w", write, "output format: simple or json")
	AddFlags(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Name != "write-out" })
	return cmd
}

func printReport(a *cli.App, r loader.Report, format string) error {
	out := struct {
		Settings []loader.UsedSetting `json:"settings"`
		Warnings []string             `json:"warnings"`
		Errors   []string             `json:"errors"`
	}{r.Settings, append([]string{}, r.Warnings...), []string{}}
	for _, err := range r.Errors {
		out.Errors = append(out.Errors, err.Error())
	}
	if format == "json" {
		if err := json.NewEncoder(a.Stdout).Encode(out); err != nil {
			return err
		}
	} else {
		w := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', 0)
		for _, s := range out.Settings {
			fmt.Fprintf(w, "%s\t%s\t%s\n", s.Name, escape.Cell(s.Value), escape.Cell(s.From))
		}
		if err := w.Flush(); err != nil {
			return err
		}
		for _, text := range out.Warnings {
			cli.Warnf(a.Stderr, "%s", text)
		}
	}
	if len(r.Errors) == 0 {
		return nil
	}
	last := len(r.Errors) - 1
	for _, err := range r.Errors[:last] {
		cli.PrintError(a.Stderr, err)
	}
	return cli.WithExitCode(r.Errors[last]) // the program itself prints this one
}
