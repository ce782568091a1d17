package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// StatusCommand returns "balsa status".
func StatusCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster and its members",
		Long: `Show the health of the cluster: problems first, then the state of each member.
The command discovers the members through --endpoints and queries each one. The
exit code is 1 if a member does not respond, or if the endpoints are not one
cluster. "balsa doctor" explains each problem, and fails for any of them.

For an application on the library, pass the URL of its admin handler, as in
--endpoints http://HOST:PORT/balsa. The exit code is then also 1 if there is no
leader, or if a member has stopped or waits for its first start.`,
		Args: cli.ArgCount(0, 0, "status [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runStatus(cmd.Context(), a, c)
		},
	}
	client.AddFlags(a, cmd, c)
	client.AddTextFormat(a, cmd, c)
	client.ForApplications(cmd, c, func(ctx context.Context, _ []string) error {
		return runApplicationStatus(ctx, a, c)
	})
	return cmd
}

func runStatus(ctx context.Context, a *cli.App, c *client.Client) error {
	e := examine(ctx, c)
	d, p := diagnosis.Diagnose(e.survey, diagnosis.Options{}), client.NewPrinter(a, c)
	switch {
	case e.hasNoReports() && e.err != nil && (e.wasDenied() || !e.survey.HasResponse()):
		return e.err
	case c.Format == "text":
		printProblems(p, d)
	case c.Format == "table" && len(d.Findings) > 0: // scripts read the table on standard output
		printProblems(&client.Printer{W: a.Stderr}, d)
	}
	if client.TimedOut(e.err) { // its advice is to run this command
		printWithoutLogin(p, d)
		return errors.New(`the member list timed out, as it does with authentication and no leader: run "balsa doctor"`)
	}
	if e.err != nil {
		return e.err
	}
	if err := printStatus(p, e, d); err != nil {
		return err
	}
	runsBalsa := slices.ContainsFunc(e.members, func(m *memberStatus) bool { return m.version != "" })
	if c.Format == "table" && runsBalsa { // scripts may compare that column with etcd's versions
		cli.Linef(a.Stderr, "VERSION is that of the etcd API. Balsa version: %s.",
			strings.Join(d.Cluster.Versions, ", "))
	}
	if len(d.Foreign) > 0 {
		return fmt.Errorf("the endpoints are not one cluster: check %s", strings.Join(d.Foreign, ", "))
	}
	if e.wasDenied() { // it may belong to another cluster
		return errors.New("an endpoint has rejected the login: check --endpoints and --user")
	}
	return checkResponses(c, e.members)
}

// checkResponses returns an error if a member has not responded.
func checkResponses(c *client.Client, all []*memberStatus) error {
	var down []string
	for _, m := range all {
		if m.Error != "" && !m.unstarted {
			route := strings.TrimPrefix(m.Endpoint, escape.Line(m.Name)+" ") // that of a relay starts with the name
			down = append(down, escape.Line(strings.TrimSpace(m.Name+" "+route)))
		}
	}
	// Before the members have published their URLs, one that is down has a row for its endpoint and one for its ID.
	listed := slices.DeleteFunc(slices.Clone(all), func(m *memberStatus) bool { return m.member == nil })
	total := max(cmp.Or(len(listed), len(all)), len(down))
	if len(down) > 0 && c.Format == "text" { // the text output has the details
		return fmt.Errorf("%d of %d members did not respond", len(down), total)
	}
	if len(down) > 0 {
		return fmt.Errorf("%d of %d members did not respond: %s", len(down), total, strings.Join(down, ", "))
	}
	return nil
}

// rows returns the members, followed by the other given endpoints that keep selects.
func (e *examination) rows(keep func(*memberStatus) bool) []*memberStatus {
	all := slices.Clone(e.members)
	for _, m := range e.others {
		if keep(m) {
			all = append(all, m)
		}
	}
	return all
}

func printStatus(p *client.Printer, e *examination, d diagnosis.Diagnosis) error {
	all := e.rows(func(m *memberStatus) bool {
		return slices.Contains(d.Foreign, m.Endpoint) || p.Format == "text" && m.Status == nil
	})
	for _, m := range e.members {
		m.Replica = replicaState(d, cmp.Or(m.member.GetID(), m.Status.GetHeader().GetMemberId()))
	}
	for _, m := range all {
		if m.Name == "" && m.survey != nil { // a member that has not caught up serves no member list
			m.Name = m.survey.Observations[0].Report.Name
		}
	}
	switch p.Format {
	case "json":
		return p.JSON(all)
	case "fields":
		return printEndpointStatus(p, respondingStates(all))
	case "text":
		printStatusText(p, all, d)
		return nil
	}
	var rows [][]string
	for _, m := range all {
		if m.Status == nil {
			id := ""
			if m.unstarted {
				id = fmt.Sprintf("%x", m.member.ID)
			}
			rows = append(rows, []string{m.Endpoint, id, m.Name, "", "", "", m.learnerCell(all, id), "", "", "",
				m.Error})
			continue
		}
		s := m.Status
		rows = append(rows, []string{
			m.Endpoint, m.id(), m.Name, s.Version, client.BytesText(s.DbSize),
			fmt.Sprint(m.isLeader()), m.learnerCell(all, m.id()), fmt.Sprint(s.RaftTerm),
			fmt.Sprint(s.RaftIndex), fmt.Sprint(s.RaftAppliedIndex), strings.Join(s.Errors, ", "),
		})
	}
	header := []string{"endpoint", "id", "name", "version", "db size", "is leader", "is learner", "raft term",
		"raft index", "applied", "errors"}
	p.Rows(withLags(all, (*memberStatus).replicaState, "lag", header, rows))
	if pending := pending(all); pending != "" && p.Format == "table" {
		p.Linef("A membership change is pending: %s", pending)
	}
	if text := backupText(all); text != "" && p.Format == "table" {
		p.Linef("%s", text)
	}
	printTakeover(p, d.Takeover)
	return nil
}

func (m *memberStatus) id() string { return fmt.Sprintf("%x", m.Status.GetHeader().GetMemberId()) }
func (m *memberStatus) isLeader() bool {
	return m.Status.GetLeader() != 0 && m.Status.GetLeader() == m.Status.GetHeader().GetMemberId()
}

// learnerCell returns true, false, "replica" or "catching up".
func (m *memberStatus) learnerCell(all []*memberStatus, id string) string {
	switch {
	case isCatchingUp(all, id):
		return "catching up"
	case m.Replica != nil:
		return "replica"
	}
	return fmt.Sprint(m.Status.GetIsLearner())
}

// isCatchingUp reports whether any member says that a learner will be promoted.
func isCatchingUp(all []*memberStatus, id string) bool {
	return slices.ContainsFunc(all, func(m *memberStatus) bool { return slices.Contains(m.CatchingUp, id) })
}

// pending returns what a membership change waits for. The leader's view wins.
func pending(all []*memberStatus) (waits string) {
	for _, m := range all {
		if m.Pending != "" && (waits == "" || m.isLeader()) {
			waits = m.Pending
		}
	}
	return waits
}
