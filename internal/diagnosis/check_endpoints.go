package diagnosis

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The checks of client endpoints whose query has failed.

func (o Observation) describe() string { return o.Endpoint + ": " + trim(o.Error) }

func describeAll(all []Observation, keep func(Failure) bool) (evidence []string) {
	for _, o := range all {
		if keep(o.Failure) {
			evidence = append(evidence, o.describe())
		}
	}
	return evidence
}

// checkLogin keeps a wrong password from passing for a fault of the cluster.
func checkLogin(c *cluster) []Finding {
	evidence := describeAll(c.survey.Observations, func(f Failure) bool { return f == Denied })
	if evidence == nil {
		return nil
	}
	return []Finding{{
		Severity: Critical, Problem: "The login is rejected, so the members behind these endpoints were not checked.",
		Evidence: evidence,
		advice: remedy.Do(remedy.FixEndpoints,
			"Run the doctor again with the right --user and password, before you act on another finding."),
		commands: c.command(remedy.RunDoctor),
	}}
}

func checkEndpoints(c *cluster) (found []Finding) {
	for _, m := range c.running() {
		hasWorkingURL := slices.Contains([]Failure{Denied, Learner, Throttled}, m.failed.Failure)
		if m.failed.Error != "" && !hasWorkingURL {
			found = append(found, c.brokenClientURL(m))
		}
	}
	unexplained := slices.DeleteFunc(slices.Clone(c.unknown), func(o Observation) bool {
		return problems[o.Condition] != "" || o.Condition == condition.Migrating || o.Condition == condition.DiskFull ||
			o.Failure == Denied || o.Failure == Throttled || c.isUnknownEtcd(o)
	})
	if evidence := describeAll(unexplained, Failure.Responded); evidence != nil {
		found = append(found, c.failedRequests(evidence))
	}
	silent := describeAll(unexplained, func(f Failure) bool { return !f.Responded() })
	if silent != nil || c.newest == nil && len(c.unknown) == 0 {
		found = append(found, c.silentEndpoints(silent))
	}
	return slices.Concat(found, c.throttledEndpoints(), c.unlistedServers())
}

// throttledEndpoints keeps a rate limit from passing for an outage, whose advice ends with a recovery.
func (c *cluster) throttledEndpoints() []Finding {
	evidence := describeAll(c.survey.Observations, func(f Failure) bool { return f == Throttled })
	if evidence == nil {
		return nil
	}
	return []Finding{{
		Severity: Warning, Problem: "A server has rejected this check, because it has too many requests.",
		Evidence: evidence,
		advice: remedy.Do(remedy.FixEndpoints, "All clients at one address share their limits. Run the doctor again "+
			"from another host, or with all members in --endpoints."),
		commands: c.command(remedy.RunDoctor),
	}}
}

// unlistedServers finds those that the cluster has forgotten, as after a revert to before their addition.
func (c *cluster) unlistedServers() (found []Finding) {
	if c.leader == nil || len(c.histories) != 1 {
		return nil
	}
	for _, o := range c.histories[0] {
		if o.Endpoint == "" || o.Report.Leader != 0 || c.member(o.Report.ID) != nil {
			continue
		}
		found = append(found, Finding{
			Severity: Warning, Members: []string{o.Endpoint},
			Problem:  sprintf("The server at %s has no leader, and the cluster does not list it.", o.Endpoint),
			Evidence: []string{sprintf("it runs as member %v", o.Report.ID)},
			advice: remedy.Join(
				remedy.Do(remedy.Wait, "If it has just been added, run the doctor again. "),
				remedy.Do(remedy.StopService, "Otherwise stop it. "),
				condition.Removed.Hint(condition.Member{}),
				remedy.Text(".%s", keepReplica(isListedAsReplica(o.Report.ID, o)))),
			forApplication: remedy.Join(
				remedy.Do(remedy.StartMembers, `If it is new, add it with "balsa members add". `),
				remedy.Do(remedy.StopService, "If it was removed, stop it, and take it out of --endpoints.")),
			commands: c.command(remedy.ListMembers),
		})
	}
	return found
}

func (c *cluster) clientURLOmissions() []Omission {
	untested := c.filter(func(m *member) bool {
		isOutOfReach := func(o Observation) bool { return o.ID == m.ID && o.URLOutOfReach }
		return slices.ContainsFunc(c.survey.Observations, isOutOfReach)
	})
	if len(untested) == 0 {
		return nil
	}
	return []Omission{{
		What: "the advertised client URLs of " + list(titles(untested)),
		Reason: "they do not lead to these members from here, which is normal behind a published port or a tunnel; " +
			"if clients that discover the members run here, they cannot use these URLs either",
	}}
}

// brokenClientURL is about a member that its peers reach.
func (c *cluster) brokenClientURL(m *member) Finding {
	f := Finding{
		Severity: Warning, Members: []string{m.title},
		Problem:  sprintf("%s is running, but its advertised client URL does not work from here.", m.title),
		Evidence: []string{m.failed.describe()},
		advice: remedy.Do(remedy.FixSettings, "If you reach the cluster through a published port or a tunnel, first "+
			"run the doctor where the clients run. If the URL fails there, clients that discover the members cannot "+
			"use it: correct its --advertise-client-urls or --listen-client-urls, open the port, and check that no "+
			"other server has that address."),
		commands: c.command(remedy.ListMembers),
	}
	if m.failed.Failure == BadTLS {
		f.Problem = sprintf("%s is running, but the TLS handshake at its client URL fails.", m.title)
		f.advice = remedy.Do(remedy.FixSettings, "Correct what the error names: the URL's scheme, the member's "+
			"--cert-file or --trusted-ca-file, or the doctor's --cacert or --cert. If it names none, check for a "+
			"proxy or another server at that address.")
	} else if m.failed.Failure.Responded() {
		f.Problem = sprintf("%s is running, and its client URL accepts connections, but requests fail.", m.title)
		f.advice = remedy.Do(remedy.ReadLog, "Follow any other finding about it first: a login needs a member that "+
			"reaches the leader. Otherwise read its log, and check that no other server has that address.")
		f.commands = onHost(remedy.ReadLog, m.title)
	}
	return f
}

// failedRequests is about servers that belong to no known member.
func (c *cluster) failedRequests(evidence []string) Finding {
	f := Finding{
		Severity: Warning, Evidence: evidence,
		Problem: sprintf("%s connections, but requests fail.",
			plural(len(evidence), "of the endpoints accepts", "of the endpoints accept")),
		advice: remedy.Join(
			remedy.Do(remedy.FixEndpoints,
				"Pass all members in --endpoints: a login needs a voter that reaches a quorum. "),
			remedy.Do(remedy.ReadLog, "If none of them serves, read their logs, "),
			remedy.Do(remedy.StartMembers, "start the members that are down, "),
			remedy.Do(remedy.FixNetwork, "and check that they reach each other.")),
		forApplication: remedy.Do(remedy.FixEndpoints, "Check that each endpoint ends with the prefix at which the "+
			"application mounts admin.Handler, and follow the advice in the errors."),
		commands: c.command(remedy.RunDoctor),
	}
	if c.newest == nil {
		f.Severity = Critical
		f.advise(remedy.Do(remedy.PlanRecovery,
			` If all of them run, and still have no leader, keep all directories and run "{command}".`))
	}
	return f
}

func (c *cluster) silentEndpoints(evidence []string) Finding {
	f := Finding{
		Severity: Warning, Evidence: evidence,
		Problem: sprintf("%s not respond.", plural(len(evidence), "of the endpoints does", "of the endpoints do")),
		advice: remedy.Join(
			remedy.Do(remedy.StartMembers,
				"No member advertises these endpoints. If they are servers that have yet to "+
					"join, start them with --join. "),
			remedy.Do(remedy.FixEndpoints, "Otherwise correct --endpoints, here and in the clients.")),
		forApplication: remedy.Join(
			remedy.Do(remedy.StartMembers, "Start the members that are down: their logs say why they have stopped. "),
			remedy.Do(remedy.FixEndpoints, "If they are running, check --endpoints and the TLS flags.")),
		commands: c.command(remedy.ListMembers),
	}
	if down := c.filter(func(m *member) bool { return !m.runs() }); len(down) > 0 {
		f.advice = remedy.Join(
			remedy.Text("They may belong to %s. ", list(titles(down))),
			remedy.Do(remedy.StartMembers, "Start the members that are down. "),
			remedy.Do(remedy.FixEndpoints,
				"If an endpoint still does not respond, correct --endpoints, here and in the clients."))
	}
	if c.newest == nil {
		f.Severity = Critical
		f.advice = remedy.Join(
			remedy.Do(remedy.FixEndpoints, "Check --endpoints and the TLS flags. "),
			remedy.Do(remedy.StartMembers,
				"If they are right, start the members: their logs say why they have stopped."))
		f.commands = remedy.Args{AllHosts: true}.Run(remedy.ShowService)
	}
	if c.newest == nil && !c.survey.HasResponse() {
		f.Problem = "No endpoint responds."
	}
	return f
}
