package diagnosis

import "github.com/balsa-raft/balsa/internal/base/remedy"

// shareFullPercent is the use of a share from which the doctor warns.
const shareFullPercent = 90

func checkShares(c *cluster) (found []Finding) {
	for _, m := range c.reporting() {
		for _, s := range m.seen.Report.Shares {
			if s.Limit > 0 && s.Used >= s.Limit/100*shareFullPercent {
				found = append(found, c.shareFinding(m, s))
			}
		}
	}
	return found
}

func (c *cluster) shareFinding(m *member, s Share) Finding {
	what, advice := s.Resource, "Raise --memory." // a later release may add a resource
	switch s.Resource {
	case "leases":
		what = plural(s.Count, "lease", "leases")
		advice = "If a client leaks leases, stop it, and revoke those that it has left. Otherwise raise --memory."
	case "users":
		what = "users, roles and permissions"
		advice = "Delete those that are unused, or raise --memory."
	}
	f := Finding{
		Severity: Warning, Members: []string{m.title},
		Problem: sprintf("At %s, %s take %s of memory, and their limit is %s.",
			m.title, what, size(s.Used), size(s.Limit)),
		Evidence: []string{"beyond the limit, the member rejects requests that add to them"},
		advice:   remedy.Do(remedy.FixSettings, "%s", advice),
		commands: c.command(remedy.ShowUsage),
	}
	if s.Holder == "" {
		return f
	}
	// A member knows only its own grants since its start. A client with a few of them need not be the largest holder.
	if s.Held >= s.Used/10 {
		f.Problem += sprintf(" The client %s holds the most.", s.Holder)
	}
	f.Evidence = append(f.Evidence, sprintf("since its start, the member has granted the most to %s: %s",
		s.Holder, size(s.Held)))
	return f
}
