package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/base/suggest"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// doctor is "balsa doctor" with its flags.
type doctor struct {
	*cli.App
	client  client.Client
	options diagnosis.Options
	bundle  string
}

// DoctorCommand returns "balsa doctor".
func DoctorCommand(a *cli.App) *cobra.Command {
	d := &doctor{App: a}
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose the cluster, and say what to do",
		Long: `Check the cluster and all its members. Each finding says what is wrong, the
evidence, and what to do next, worst first. The command changes nothing, and
needs no quorum. Pass all endpoints that clients use, so that it notices if they
are not one cluster. For an application on the library, pass the URL of its
admin handler, as in --endpoints http://HOST:PORT/balsa.

Exit codes: 0 there is no finding, or only notices; 1 something needs an
operator; 2 no endpoint is reachable.`,
		Args: cli.ArgCount(0, 0, "doctor [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return d.run(cmd.Context(), cmd.Flags(), examine)
		},
	}
	client.AddFlags(a, cmd, &d.client)
	client.AddTextFormat(a, cmd, &d.client)
	client.ForApplications(cmd, &d.client, func(ctx context.Context, _ []string) error {
		return d.run(ctx, cmd.Flags(), examineApplication)
	})
	format := cmd.Flags().Lookup("write-out")
	format.Usage, format.DefValue, d.client.Format = "output format: text or json", "text", "text"
	cmd.Flags().StringVar(&d.bundle, "bundle", "",
		"also write what a bug report needs to this .tar.gz `FILE` (-: stdout); it has no keys, values or secrets")
	cmd.Flags().StringSliceVar(&d.options.Ignore, "ignore", nil, "names of checks to skip, such as insecure")
	return cmd
}

func (d *doctor) run(
	ctx context.Context, flags *pflag.FlagSet, examine func(context.Context, *client.Client) *examination,
) error {
	d.options.Flags = connectionFlags(flags, &d.client)
	if err := checkNames(d.options.Ignore); err != nil {
		return err
	}
	if d.bundle == "-" && d.IsTerminal(d.Stdout) {
		return cli.InputError(`a terminal would corrupt the bundle: redirect the output, and omit -t from "exec"`)
	}
	e := examine(ctx, &d.client)
	switch {
	case ctx.Err() != nil:
		return interrupt.ErrNothingDone
	case errors.Is(e.err, client.ErrApplication):
		return e.err // the command continues as for an application
	case e.hasNoReports() && e.err != nil && e.wasDenied():
		return e.err // a wrong password says nothing about the cluster
	case slices.ContainsFunc(e.members, func(m *memberStatus) bool { return m.isNoUser }):
		// Without the surveys, most checks would be skipped, and the cluster would pass as healthy.
		return errors.New("the client certificate names no user: pass --user, or add a user with its common name")
	}
	result := diagnosis.Diagnose(e.survey, d.options)
	p := client.NewPrinter(d.App, &d.client)
	if d.bundle == "-" {
		p.W = d.Stderr
	}
	if p.Format != "json" {
		printDiagnosis(p, result)
	} else if err := p.JSON(result); err != nil {
		return err
	}
	if d.bundle != "" {
		if err := d.writeBundle(ctx, e); err != nil {
			return fmt.Errorf("write the bundle: %w", err)
		}
	}
	switch {
	case e.hasNoReports() && !e.survey.HasResponse():
		return &cli.CommandExitError{Code: cli.ExitConnect}
	case !result.Healthy:
		return &cli.CommandExitError{Code: cli.ExitFailure}
	}
	return nil
}

// wasDenied reports whether a given endpoint has rejected the credentials.
func (e *examination) wasDenied() bool {
	if e.survey.Application {
		isDenied := func(o diagnosis.Observation) bool { return o.Failure == diagnosis.Denied }
		return slices.ContainsFunc(e.survey.Observations, isDenied)
	}
	return slices.ContainsFunc(e.others, func(m *memberStatus) bool { return m.failure == diagnosis.Denied })
}

func checkNames(given []string) error {
	var names []string
	for _, check := range diagnosis.Checks {
		names = append(names, check.Name)
	}
	for i, name := range given {
		if given[i] = strings.ToLower(strings.TrimSpace(name)); !slices.Contains(names, given[i]) {
			return cli.InputError("--ignore: there is no check %q%s; the checks are %s", name,
				suggest.DidYouMean(given[i], names, ""), strings.Join(names, ", "))
		}
	}
	return nil
}

// printDiagnosis writes all findings in full.
func printDiagnosis(p *client.Printer, d diagnosis.Diagnosis) {
	p.Paragraph("", d.Summary)
	for i, f := range d.Findings {
		fmt.Fprintln(p.W)
		p.Paragraph(fmt.Sprintf("%d. ", i+1), fmt.Sprintf("%s [%s] %s", strings.ToUpper(string(f.Severity)),
			f.Check, f.Problem))
		for _, text := range f.Evidence {
			p.Paragraph("   - ", text)
		}
		printAdvice(p, f)
		fmt.Fprintln(p.W, "   See", manual.URL(f.Docs))
	}
	printReplicas(p, d)
	if len(d.Notes) > 0 {
		fmt.Fprintln(p.W, "\nNotes:")
	}
	for _, note := range d.Notes {
		p.Paragraph("- ", note)
	}
	if len(d.NotChecked) > 0 {
		fmt.Fprintln(p.W, "\nNot checked:")
	}
	for _, o := range d.NotChecked {
		p.Paragraph("- ", fmt.Sprintf("%s (%s)", o.What, o.Reason))
	}
	if id := d.Cluster; id.ID != 0 {
		fmt.Fprintln(p.W)
		name := id.ID.String()
		if id.Name != "" {
			name = fmt.Sprintf("%s (%s)", id.Name, id.ID)
		}
		p.Paragraph("", strings.TrimSuffix(fmt.Sprintf("Cluster %s, version %s", name,
			strings.Join(id.Versions, ", ")), ", version ")+".")
	}
}

var stepNumber = lazyregexp.New(`^\d+\. `)

// printAdvice wraps prose and steps, but not commands, which could then not be copied.
func printAdvice(p *client.Printer, f diagnosis.Finding) {
	for line := range strings.SplitSeq("What to do: "+f.Advice, "\n") {
		if command, ok := strings.CutPrefix(line, shell.Indent); ok {
			p.Linef("       %s", command)
			continue
		}
		number := stepNumber().FindString(line)
		p.Paragraph("   "+number, line[len(number):])
	}
	isInAdvice := func(command string) bool { return strings.Contains(f.Advice, "\n"+shell.Indent+command) }
	commands := slices.DeleteFunc(slices.Clone(f.Commands), isInAdvice)
	if len(commands) > 0 && strings.Contains(f.Advice, "\n1. ") { // they would seem to belong to the last step
		fmt.Fprintln(p.W, "   Start with:")
	}
	for _, command := range commands {
		p.Linef("       %s", command)
	}
}

// printProblems writes the summary, and one line for each finding.
func printProblems(p *client.Printer, d diagnosis.Diagnosis) {
	p.Paragraph("", d.Summary)
	for _, f := range d.Findings {
		p.Paragraph("- ", f.Problem)
	}
	if len(d.Findings) > 0 {
		p.Paragraph("", `Run "balsa doctor" for the evidence, and for what to do.`)
	}
}
