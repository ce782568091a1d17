package settings

import (
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/archiveurl"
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
			case len(args) > 0:
				path = args[0]
			}
			r := load(a, cmd.Flags(), path)
			r.checkDataDirState()
			if len(r.errs) == 0 {
				r.fail(r.settings.ConfigureBackup())
			}
			return printResult(a, r, write)
		},
	}
	cmd.Flags().StringVarP(&write, "write-out", "w", write, "output format: simple or json")
	AddFlags(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Name != "write-out" })
	return cmd
}

// checkDataDirState reports the problems with the data directory that a start would have.
func (r *loadResult) checkDataDirState() {
	c := r.settings
	if len(r.errs) > 0 {
		return // invalid settings may point to the wrong directory
	}
	warnings, err := c.CheckEtcdData()
	r.warnings = append(r.warnings, warnings...)
	r.fail(err)
	if c.ForceNew && !c.HasDataDir() {
		r.fail(cli.InputError("--force-new-cluster needs the data of a surviving member, and there is none in %s",
			c.Config.Dir))
	}
}

// UsedSetting is a line in the output of "balsa config check".
type UsedSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	From  string `json:"from"`
}

// used returns the settings as the server would use them.
func (r *loadResult) used() (all []UsedSetting) {
	for _, s := range All {
		g := r.values[s.Name]
		from := g.where
		switch g.origin {
		case fromDefault:
			from = "default"
		case fromFile:
			from = from[:strings.LastIndex(from, ": ")]
		}
		all = append(all, UsedSetting{s.Name, r.valueOf(s.Name), from})
	}
	return all
}

// valueOf returns the value of a setting. Some defaults depend on other settings.
func (r *loadResult) valueOf(name string) string {
	c, value := r.settings, r.values[name].value
	switch {
	case name == "backup-url":
		return archiveurl.Redact(c.Backup.URL)
	case archiveurl.HasPrivateKey(value):
		return "(invalid)"
	case value != "" || len(r.errs) > 0:
		return value
	case name == "data-dir":
		return c.Config.Dir
	case name == "advertise-client-urls":
		return strings.Join(c.advertise, ",")
	}
	return value
}

func printResult(a *cli.App, r *loadResult, format string) error {
	out := struct {
		Settings []UsedSetting `json:"settings"`
		Warnings []string      `json:"warnings"`
		Errors   []string      `json:"errors"`
	}{r.used(), append([]string{}, r.warnings...), []string{}}
	for _, err := range r.errs {
		out.Errors = append(out.Errors, err.Error())
	}
	if format == "json" {
		if err := json.NewEncoder(a.Stdout).Encode(out); err != nil {
			return err
		}
	} else {
		w := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', 0)
		for _, s := range out.Settings {
			fmt.Fprintf(w, "%s\t%s\t%s\n", s.Name, s.Value, s.From)
		}
		if err := w.Flush(); err != nil {
			return err
		}
		for _, text := range out.Warnings {
			fmt.Fprintf(a.Stderr, "Warning: %s\n", text)
		}
	}
	if len(r.errs) == 0 {
		return nil
	}
	last := len(r.errs) - 1
	for _, text := range out.Errors[:last] {
		fmt.Fprintf(a.Stderr, "Error: %s\n", text)
	}
	return r.errs[last] // the program itself prints this one
}
