package diagnosis

import (
	"cmp"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The checks of clients that take much of a member.

// A client is heavy if it has heavyShare of the requests, bytes or scanned keys, and at least these rates. An only
// client never is.
const (
	heavyShare       = 0.8
	heavyRequests    = 500
	heavyBytes       = 10_000_000
	heavyScannedKeys = 250_000
	othersMin        = 0.5 // requests per second
)

func checkClients(c *cluster) (found []Finding) {
	var total Load
	var entries []Client
	for _, m := range c.reporting() {
		total = total.Plus(m.seen.Report.Load)
		entries = append(entries, m.seen.Report.Clients...)
	}
	for _, client := range MergeClients(entries) {
		if f := c.clientFinding(client, total); f.Problem != "" {
			found = append(found, f)
		}
	}
	return found
}

func (c *cluster) clientFinding(client Client, total Load) Finding {
	name, l := client.Name, client.Load
	others := total.Requests - l.Requests
	f := Finding{
		Severity: Warning,
		Evidence: []string{
			sprintf("it sends %.0f requests per second, with %s per second", l.Requests, size(int64(l.Bytes))),
			sprintf("all other clients send %.0f, with %s", others, size(int64(total.Bytes-l.Bytes))),
		},
		advice:   remedy.Do(remedy.ThrottleClient, "See which keys it uses, and stop it or slow it down."),
		commands: c.command(remedy.ShowUsage),
	}
	if client.Prefix != "" {
		f.Evidence = append(f.Evidence, describePrefix(client.Prefix))
	}
	percent := func(own, all float64) int { return int(100 * own / all) }
	switch {
	case l.Rejected > 0:
		f.Severity = Notice
		f.Problem = sprintf("The client %s exceeds its limits, and is being throttled.", name)
		f.Evidence = append(f.Evidence, sprintf("%.1f of its requests per second are rejected", l.Rejected))
		f.advice = remedy.Do(remedy.FixSettings, "The limit protects the other clients. If this load is legitimate, "+
			"raise the --max-client flag that its errors name.")
	case others < othersMin:
	case l.Requests >= max(heavyRequests, heavyShare*total.Requests):
		f.Problem = sprintf("The client %s sends %d%% of all requests.", name, percent(l.Requests, total.Requests))
		f.advice = remedy.Join(f.advice,
			remedy.Text(" To enforce that, restart the members with a lower --max-client-request-rate."))
	case l.Bytes >= max(heavyBytes, heavyShare*total.Bytes):
		f.Problem = sprintf("The client %s causes %d%% of all traffic.", name, percent(l.Bytes, total.Bytes))
	case l.ScannedKeys >= max(heavyScannedKeys, heavyShare*total.ScannedKeys):
		f.Problem = sprintf("The client %s causes %d%% of all scans.", name, percent(l.ScannedKeys, total.ScannedKeys))
		f.Evidence = append(f.Evidence, sprintf("its ranges scan %.0f keys per second; a sorted or filtered range "+
			"scans all its keys, whatever its limit", l.ScannedKeys))
	}
	return f
}

func describePrefix(prefix string) string { return "its busiest prefix is " + prefix }

// shortResources has the words for each Shortage.Resource, and the advice.
var shortResources = map[string]struct{ lack, forHolder, forOperator string }{
	"memory":   {"memory", "Have it send fewer or smaller calls at a time", "Raise --memory"},
	"streams":  {"memory for streams", "If it leaks watches, locks or keepalives, restart it", "Raise --memory"},
	"watchers": {"memory for watchers", "If it leaks watchers, restart it", "Raise --memory"},
	"proposals": {
		"space in the queue of writes", "Have it send fewer writes at a time",
		"Give the members faster disks or more CPUs",
	},
	"leases":             {"memory for leases", "If it leaks leases, stop it and revoke them", "Raise --memory"},
	"users":              {"memory for users and roles", "", "Delete unused ones, or raise --memory"},
	"memory-of-one-call": {"memory for one large call", "", "Follow the advice in its error, or raise --memory"},
	"memory-of-process":  {"memory in its process", "", "Delete keys and compact, or raise --memory"},
}

func checkShortages(c *cluster) (found []Finding) {
	for _, m := range c.reporting() {
		for _, s := range m.seen.Report.Shortages {
			found = append(found, c.shortageFinding(m, s))
		}
	}
	return found
}

func (c *cluster) shortageFinding(m *member, s Shortage) Finding {
	words := shortResources[s.Resource]
	lack := cmp.Or(words.lack, s.Resource) // a later release may add a resource
	f := Finding{
		Severity: Notice, Members: []string{m.title},
		Problem:  sprintf("%s has refused %s for lack of %s.", m.title, plural(int(s.Refused), "call", "calls"), lack),
		Evidence: []string{sprintf("the last one was %s ago", duration(s.Age))},
		commands: c.command(remedy.ShowUsage),
	}
	if s.Age < recently {
		f.Severity = Warning
	}
	forOperator := cmp.Or(words.forOperator, "Raise --memory")
	f.advice = remedy.Do(remedy.FixSettings, "%s.", forOperator)
	switch {
	case s.Holder == "":
		return f
	case s.Held == 0:
		f.Problem += sprintf(" The client %s sent the last one.", s.Holder)
	default:
		f.Problem += sprintf(" The client %s held the most.", s.Holder)
		f.Evidence = append(f.Evidence,
			sprintf("that client held %s of the %s that all clients held", size(s.Held), size(s.Total)))
		f.advice = remedy.Join(
			remedy.Do(remedy.ThrottleClient, "The member refuses that client first. %s. ",
				cmp.Or(words.forHolder, "Slow it down")),
			remedy.Do(remedy.FixSettings, "%s if its load is legitimate.", forOperator))
	}
	if s.Prefix != "" {
		f.Evidence = append(f.Evidence, describePrefix(s.Prefix))
	}
	return f
}
