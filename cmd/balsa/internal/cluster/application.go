package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// The commands reach an application on the library through its admin handler: see package adminapi.

// examineApplication merges the surveys of all endpoints. Each endpoint's own report comes first.
func examineApplication(ctx context.Context, c *client.Client) *examination {
	urls := c.AdminURLs()
	surveys, errs := make([]diagnosis.Survey, len(urls)), make([]error, len(urls))
	var asked sync.WaitGroup
	for i, url := range urls {
		asked.Go(func() { errs[i] = c.CallAdmin(ctx, url, nil, &surveys[i]) })
	}
	asked.Wait()
	e := &examination{survey: diagnosis.Survey{Time: time.Now(), Application: true}}
	var peers []diagnosis.Observation
	for i, url := range urls {
		if errs[i] != nil {
			e.survey.Observations = append(e.survey.Observations, failedObservation(url, errs[i]))
			continue
		}
		for _, o := range surveys[i].Observations {
			if o.ID != surveys[i].ServedBy { // a host that lacks the group has no observation of itself
				peers = append(peers, o)
				continue
			}
			o.Endpoint = url
			e.survey.Observations = append(e.survey.Observations, o)
		}
	}
	e.survey.Observations = append(e.survey.Observations, peers...)
	if e.hasNoReports() {
		e.err = withoutSurvey(urls, errs)
	}
	return e
}

func failedObservation(url string, err error) diagnosis.Observation {
	o := diagnosis.Observation{Endpoint: url, Error: reason(err), Failure: diagnosis.Connected}
	if errors.As(err, new(*client.ConnectError)) {
		o.Failure = dialFailure(err)
	}
	if rejected, ok := errors.AsType[*client.AdminError](err); ok && rejected.Status == http.StatusUnauthorized {
		o.Failure = diagnosis.Denied
	}
	return o
}

// withoutSurvey prefers the error of an endpoint that has responded.
func withoutSurvey(urls []string, errs []error) error {
	hint := "is the application running?"
	for i, err := range errs {
		switch {
		case err == nil:
			return fmt.Errorf("%s has sent no report: try again", urls[i])
		case !errors.As(err, new(*client.ConnectError)):
			return fmt.Errorf("%s: %v", urls[i], err)
		case dialFailure(err) == diagnosis.BadTLS:
			hint = "check the URL's scheme, --cacert and --cert"
		}
	}
	return &cli.ExitError{Code: cli.ExitConnect, Err: &client.UnreachableError{Failures: errs, Hint: hint}}
}

// applicationMember is a row of "balsa status".
type applicationMember struct {
	ID       diagnosis.ID `json:"id"`
	Name     string       `json:"name,omitzero"`
	State    string       `json:"state"`
	Address  string       `json:"address,omitzero"`
	Term     uint64       `json:"term,omitzero"`
	Applied  uint64       `json:"applied,omitzero"`
	LogBytes int64        `json:"logBytes,omitzero"`
	Waiting  string       `json:"waiting,omitzero"`
	Error    string       `json:"error,omitzero"`

	Groups *diagnosis.Groups `json:"groups,omitzero"`

	hasReport bool
}

// find returns the first observation in the diagnosed cluster whose report matches, or one without a report.
func (e *examination) find(d diagnosis.Diagnosis, matches func(*diagnosis.Report) bool) diagnosis.Observation {
	for _, o := range e.survey.Observations {
		r := o.Report
		if r == nil || r.Partial || r.Cluster != d.Cluster.ID || slices.Contains(d.Foreign, o.Endpoint) {
			continue
		}
		if matches(r) {
			return o
		}
	}
	return diagnosis.Observation{}
}

func (e *examination) applicationMembers(d diagnosis.Diagnosis) (all []applicationMember) {
	for _, m := range d.Members {
		row := applicationMember{ID: m.ID, State: m.State, Address: strings.Join(m.PeerURLs, ","), Error: m.Error}
		isListed := func(listed diagnosis.Member) bool { return listed.ID == m.ID && listed.Name != "" }
		hasName := func(r *diagnosis.Report) bool { return slices.ContainsFunc(r.Members, isListed) }
		if r := e.find(d, hasName).Report; r != nil {
			row.Name = r.Members[slices.IndexFunc(r.Members, isListed)].Name
		}
		if r := e.find(d, func(r *diagnosis.Report) bool { return r.ID == m.ID }).Report; r != nil {
			row.Term, row.Applied, row.LogBytes = r.Term, r.Applied, r.LogBytes
			row.Waiting, row.Groups, row.hasReport = r.Waiting, r.Groups, true
		}
		all = append(all, row)
	}
	return all
}

func runApplicationStatus(ctx context.Context, a *cli.App, c *client.Client) error {
	if c.Format == "fields" {
		return cli.InputError("--write-out fields shows etcd's messages, which an application lacks: choose json")
	}
	e := examineApplication(ctx, c)
	if e.err != nil {
		return e.err
	}
	d, p := diagnosis.Diagnose(e.survey, diagnosis.Options{}), client.NewPrinter(a, c)
	all := e.applicationMembers(d)
	header, rows := applicationTable(all)
	switch c.Format {
	case "json":
		if err := p.JSON(all); err != nil {
			return err
		}
	case "text":
		printProblems(p, d)
		fmt.Fprintln(p.W)
		p.Columns(header, rows)
	default:
		if c.Format == "table" && len(d.Findings) > 0 { // scripts read the table on standard output
			printProblems(&client.Printer{W: a.Stderr}, d)
		}
		p.Rows(header, rows)
	}
	for _, m := range all {
		if m.Waiting != "" && c.Format != "json" {
			(&client.Printer{W: a.Stderr}).Paragraph("", fmt.Sprintf("Member %s: %s.", m.ID, m.Waiting))
		}
	}
	return e.checkApplication(d, all)
}

func applicationTable(all []applicationMember) (header []string, rows [][]string) {
	header = []string{"ID", "NAME", "STATE", "TERM", "APPLIED", "WAL SIZE", "PEER ADDRESS"}
	hasGroups := slices.ContainsFunc(all, func(m applicationMember) bool { return m.Groups != nil })
	if hasGroups {
		header = append(header, "GROUPS")
	}
	for _, m := range all {
		row := []string{m.ID.String(), m.Name, m.State, "", "", "", m.Address, ""}
		if m.hasReport {
			row[3], row[4], row[5] = fmt.Sprint(m.Term), fmt.Sprint(m.Applied), client.BytesText(m.LogBytes)
		}
		if m.Groups != nil {
			row[7] = fmt.Sprintf("%d of %d serve", m.Groups.Serving, m.Groups.Total)
		}
		rows = append(rows, row[:len(header)])
	}
	return header, rows
}

// checkApplication returns the error of "balsa status", whose exit code must not say that all is well in doubt.
func (e *examination) checkApplication(d diagnosis.Diagnosis, all []applicationMember) error {
	if len(d.Foreign) > 0 {
		return fmt.Errorf("the endpoints are not one cluster: check %s", strings.Join(d.Foreign, ", "))
	}
	var problems []string
	for _, m := range all {
		if m.State != "joining" && (!m.hasReport || m.Error != "" || m.State == "waiting") {
			problems = append(problems, fmt.Sprintf("member %s: %s", m.ID, cmp.Or(m.Error, m.State)))
		}
	}
	for _, o := range e.survey.Observations {
		if o.Endpoint != "" && o.Report == nil {
			problems = append(problems, o.Endpoint+": "+o.Error)
		}
	}
	if d.Cluster.Leader == "" {
		problems = append(problems, "no leader is known")
	}
	if len(problems) > 0 {
		return errors.New(escape.Line(strings.Join(problems, "; ")) + `: run "balsa doctor"`)
	}
	return nil
}
