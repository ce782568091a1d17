package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/encoding/shell"
)

// The check of the connections between running members.

// link is the connection from one running member to another.
type link struct{ from, to *member }

func (l link) peer() Peer { return l.from.seen.Report.peer(l.to.ID) }

func (c *cluster) links(keep func(link) bool) (all []link) {
	for _, from := range c.running() {
		for _, to := range c.running() {
			if l := (link{from, to}); from != to && keep(l) {
				all = append(all, l)
			}
		}
	}
	return all
}

func (c *cluster) brokenLinks() []link {
	return c.links(func(l link) bool { return l.peer().Down && !c.isExplained(l.from) && !c.isExplained(l.to) })
}

// blame returns the members that all links have in common, or else every member that has one of them.
func (c *cluster) blame(links []link) []*member {
	has := func(m *member) func(link) bool { return func(l link) bool { return l.from == m || l.to == m } }
	common := c.filter(func(m *member) bool { return len(slices.DeleteFunc(slices.Clone(links), has(m))) == 0 })
	if len(common) > 0 {
		return common
	}
	return c.filter(func(m *member) bool { return slices.ContainsFunc(links, has(m)) })
}

// hasConnectedQuorum reports whether a voter could win an election despite the broken links.
func (c *cluster) hasConnectedQuorum(broken []link) bool {
	return slices.ContainsFunc(c.runningVoters(), func(candidate *member) bool {
		reached := slices.DeleteFunc(c.runningVoters(), func(m *member) bool {
			return slices.Contains(broken, link{candidate, m}) || slices.Contains(broken, link{m, candidate})
		})
		return len(reached) >= c.quorum()
	})
}

func checkPartition(c *cluster) (found []Finding) {
	switch broken := c.brokenLinks(); {
	case !c.hasConnectedQuorum(broken) && c.leader == nil:
		return nil // see checkQuorum
	case len(broken) > 0:
		return []Finding{c.partition(broken)}
	case c.leader == nil:
		return nil
	}
	for _, m := range c.running() {
		if r := m.seen.Report; r.Leader == 0 && r.Term != 0 && !c.isExplained(m) {
			f := c.partition([]link{{m, c.leader}})
			f.Members, f.Problem = []string{m.title}, m.title+" has no contact with the leader."
			f.Evidence = []string{sprintf("%s knows no leader in term %d", m.title, r.Term)}
			f.Advice = "If it has just started, check again. " + f.Advice
			found = append(found, f)
		}
	}
	return found
}

func (c *cluster) partition(broken []link) Finding {
	names := titles(c.blame(broken))
	f := Finding{
		Severity: Warning, Members: names,
		Problem: sprintf("The connections between %s fail, although they are running.", list(names)),
		Advice: "Check that each member listens at its peer URL, and that the others reach it: check firewalls, " +
			"routes, proxies and DNS.",
	}
	if len(names) == 1 {
		f.Problem = names[0] + " is running, but is cut off from the other members."
	}
	// A link keeps an old error until its next dial, so the rejections that the advice refers to come first.
	slices.SortStableFunc(broken, func(a, b link) int {
		return cmp.Compare(count(b.peer().Rejected), count(a.peer().Rejected))
	})
	for _, l := range broken {
		f.Evidence = append(f.Evidence, l.describe())
	}
	l := broken[0]
	url := cmp.Or(first(l.to.PeerURLs), "PEER-URL") + "/version"
	f.Commands = []string{onHost("curl -k -m 3 "+shell.Quote(url), l.from.title)}
	if l.peer().Rejected {
		f.Problem += " The peer port responds, but the handshake is rejected."
		f.Advice = "Correct what the errors name, such as a peer certificate that the other side does not trust, " +
			"http:// in place of https://, or another server at that address. Certificates are reloaded without a " +
			"restart."
		f.Commands = []string{onHost("journalctl --unit=balsa -n 100", l.from.title)}
	}
	return f
}

func (l link) describe() string {
	text := strings.TrimSuffix(sprintf("%s cannot reach %s at %s", l.from.title, l.to.title, first(l.to.PeerURLs)),
		" at ")
	p := l.peer()
	if !p.LastContact.IsZero() {
		text += " since " + moment(p.LastContact)
	}
	return strings.TrimSuffix(text+": "+trim(p.Error), ": ")
}
