package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func (a *app) configCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Check a server's settings",
		Args:  noSuchCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.configCheckCommand())
	return cmd
}

func (a *app) configCheckCommand() *cobra.Command {
	write := "simple"
	cmd := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Show the settings that a server would use",
		Long: `Show the settings that "balsa server" would use with the configuration file
FILE, this environment and the same flags: one a line, with where it comes
from. Nothing is started or written.

Exit codes: 0 the settings are right, 3 the server would not start with them.`,
		Args: argCount(0, 1, "config check [FILE] [flags of balsa server]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := cmd.Flag("config-file").Value.String()
			switch {
			case write != "simple" && write != "json":
				return inputError("--write-out %q: choose simple or json", write)
			case path != "" && len(args) > 0:
				return inputError("%s and --config-file %s: a server reads one configuration file", args[0], path)
			case len(args) > 0:
				path = args[0]
			}
			r := a.read(cmd.Flags(), path)
			r.checkFolder()
			return a.showReading(r, write)
		},
	}
	cmd.Flags().StringVarP(&write, "write-out", "w", write, "simple or json")
	addSettings(cmd.Flags())
	addText(cmd.Flags(), "config-file", "", "file", "")
	completeSettings(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Name != "write-out" })
	return cmd
}

// checkFolder looks for whatever would be wrong with the data folder at a start.
func (r *reading) checkFolder() {
	c := r.settings
	if len(r.errs) > 0 {
		return // the settings are wrong, and may lead to another folder
	}
	warnings, err := c.checkEtcdData()
	r.warnings = append(r.warnings, warnings...)
	r.fail(err)
	if c.forceNew && !c.hasFolder() {
		r.fail(inputError("--force-new-cluster goes on with the data of a member that has survived, and there is "+
			"none in %s", c.config.Dir))
	}
}

// usedSetting is a line in the output of "balsa config check".
type usedSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	From  string `json:"from"`
}

// used returns the settings as the server would use them.
func (r *reading) used() (all []usedSetting) {
	for _, s := range settings {
		g := r.values[s.name]
		from := g.where
		switch g.origin {
		case fromDefault:
			from = "default"
		case fromFile:
			from = from[:strings.LastIndex(from, ": ")]
		}
		all = append(all, usedSetting{s.name, r.valueOf(s.name), from})
	}
	return all
}

// valueOf returns the value of a setting. Some defaults depend on other settings.
func (r *reading) valueOf(name string) string {
	c, value := r.settings, r.values[name].value
	switch {
	case value != "" || len(r.errs) > 0:
		return value
	case name == "data-dir":
		return c.config.Dir
	case name == "advertise-client-urls":
		return strings.Join(c.advertise, ",")
	}
	return value
}

func (a *app) showReading(r *reading, format string) error {
	out := struct {
		Settings []usedSetting `json:"settings"`
		Warnings []string      `json:"warnings"`
		Errors   []string      `json:"errors"`
	}{r.used(), append([]string{}, r.warnings...), []string{}}
	for _, err := range r.errs {
		out.Errors = append(out.Errors, err.Error())
	}
	if format == "json" {
		if err := json.NewEncoder(a.stdout).Encode(out); err != nil {
			return err
		}
	} else {
		w := tabwriter.NewWriter(a.stdout, 0, 0, 2, ' ', 0)
		for _, s := range out.Settings {
			fmt.Fprintf(w, "%s\t%s\t%s\n", s.Name, s.Value, s.From)
		}
		if err := w.Flush(); err != nil {
			return err
		}
		for _, text := range out.Warnings {
			fmt.Fprintf(a.stderr, "Warning: %s\n", text)
		}
	}
	if len(r.errs) == 0 {
		return nil
	}
	last := len(r.errs) - 1
	for _, text := range out.Errors[:last] {
		fmt.Fprintf(a.stderr, "Error: %s\n", text)
	}
	return r.errs[last] // the program itself prints this one
}
