package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The check of the connections between running members.

// link is the connection from one running member to another.
type link struct{ from, to *member }

func (l link) peer() Peer { return l.from.seen.Report.peer(l.to.ID) }

func (l link) hasReplica() bool { return l.from.Replica || l.to.Replica }

func allHaveReplica(links []link) bool {
	return !slices.ContainsFunc(links, func(l link) bool { return !l.hasReplica() })
}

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
	// A voter that misses only replicas is not "cut off from the other members".
	isConnectedVoter := len(common) == 1 && !common[0].Replica && allHaveReplica(links)
	if len(common) > 0 && !isConnectedVoter {
		return common
	}
	return c.filter(func(m *member) bool { return slices.ContainsFunc(links, has(m)) })
}

// hasConnectedQuorum reports whether a voter could win an election despite the broken links.
func (c *cluster) hasConnectedQuorum(broken []link) bool {
	return slices.ContainsFunc(c.runningVoters(), func(candidate *member) bool {
		reached := slices.DeleteFunc(c.runningVoters(), func(m *member) bool {
			return link{candidate, m}.isIn(broken)
		})
		return len(reached) >= c.quorum()
	})
}

// blackHoles returns the links that drop large packets.
func (c *cluster) blackHoles() (all []link) {
	for _, o := range c.survey.Observations {
		l := link{c.member(o.LargePacketsLostFrom), c.member(o.ID)}
		if o.LargePacketsLostFrom != 0 && l.from != nil && l.to != nil && !l.isIn(all) {
			all = append(all, l)
		}
	}
	return all
}

// isIn ignores the direction.
func (l link) isIn(all []link) bool {
	return slices.Contains(all, l) || slices.Contains(all, link{l.to, l.from})
}

func (c *cluster) blackHole(links []link) Finding {
	names := titles(c.blame(links))
	f := Finding{
		Severity: Warning, Members: names,
		Problem: sprintf("The network drops large packets %s %s.", pick(len(names), "to and from", "between"),
			list(names)),
		advice: remedy.Do(remedy.FixNetwork, `Heartbeats pass, but entries do not. Lower the MTU of the hosts' `+
			`interfaces to that of the path, such as a VPN's or an overlay network's, or let ICMP "fragmentation `+
			`needed" pass. Lower the ping's -s until it succeeds: the path's MTU is 28 more. With jumbo frames, `+
			`start at 8972.`),
	}
	if !c.hasConnectedQuorum(links) && !allHaveReplica(links) {
		f.Severity, f.Problem = Critical, f.Problem+" No large write can commit."
	}
	for _, l := range links {
		f.Evidence = append(f.Evidence,
			sprintf("%s responds to small messages from %s, but not to one of 6 kB", l.to.title, l.from.title))
		f.commands = remedy.Join(f.commands, l.ping(remedy.ProbeMTU))
	}
	return f
}

func checkPartition(c *cluster) (found []Finding) {
	holes, broken := c.blackHoles(), c.brokenLinks()
	if len(holes) > 0 {
		found = append(found, c.blackHole(holes))
	}
	if !c.hasConnectedQuorum(broken) && c.leader == nil {
		return found // see checkQuorum
	}
	broken = slices.DeleteFunc(broken, func(l link) bool { return l.isIn(holes) })
	if len(broken) > 0 {
		found = append(found, c.partition(broken))
	}
	if len(found) > 0 || c.leader == nil {
		return found
	}
	for _, m := range c.running() {
		if r := m.seen.Report; r.Leader == 0 && r.Term != 0 && !c.isExplained(m) {
			f := c.partition([]link{{m, c.leader}})
			f.Members, f.Problem = []string{m.title}, m.title+" has no contact with the leader."
			f.Evidence = []string{sprintf("%s knows no leader in term %d", m.title, r.Term)}
			f.advice = remedy.Join(remedy.Do(remedy.Wait, "If it has just started, check again. "), f.advice)
			found = append(found, f)
		}
	}
	return append(found, checkDials(c)...)
}

func (c *cluster) partition(broken []link) Finding {
	names := titles(c.blame(broken))
	f := Finding{
		Severity: Warning, Members: names,
		Problem: sprintf("The connections between %s fail, although they are running.", list(names)),
		advice: remedy.Do(remedy.FixNetwork, "Check that each member listens at its peer URL, and that the others "+
			"reach it: check firewalls, routes, proxies and DNS."),
	}
	if len(names) == 1 {
		f.Problem = names[0] + " is running, but is cut off from the other members."
	}
	if allHaveReplica(broken) {
		f.Problem += " That affects only replicas, and not the quorum."
	}
	// A link keeps an old error until its next dial, so the rejections that the advice refers to come first.
	slices.SortStableFunc(broken, func(a, b link) int {
		return cmp.Compare(count(b.peer().Rejected), count(a.peer().Rejected))
	})
	for _, l := range broken {
		f.Evidence = append(f.Evidence, l.describe())
	}
	l := broken[0]
	f.commands = l.curl()
	if l.peer().Rejected {
		f.Problem += " The peer port responds, but the handshake is rejected."
		f.advice = remedy.Do(remedy.FixCertificates, "Correct what the errors name, such as a peer certificate that "+
			"the other side does not trust, http:// in place of https://, or another server at that address. "+
			"Certificates are reloaded without a restart.")
		if c.isApplication() {
			f.advice = remedy.Do(remedy.FixCertificates, "Correct what the errors name, such as a Config.TLS that "+
				"the other side does not trust, or another server at that address.")
		}
		f.commands = onHost(remedy.ReadLog, l.from.title)
		adviseOnOtherLinks(&f, broken)
	}
	return f
}

// adviseOnOtherLinks covers members that reach each other in neither direction, while another link is rejected.
func adviseOnOtherLinks(f *Finding, broken []link) {
	for _, l := range broken {
		if !l.isRejectedByItsPeer() && !(link{l.to, l.from}).isRejectedByItsPeer() {
			f.advise(remedy.Do(remedy.FixNetwork, " %s does not reach the port of %s at all: check firewalls, "+
				"routes, proxies and DNS.", l.from.title, l.to.title))
			f.commands = remedy.Join(f.commands, l.curl())
			return
		}
	}
}

// isRejectedByItsPeer shows that the network between the two works. The opposite link may still have an older error.
func (l link) isRejectedByItsPeer() bool {
	return l.peer().Rejected && l.peer().Condition != condition.OtherMember
}

func (l link) curl() remedy.Remedy {
	url := cmp.Or(first(l.to.PeerURLs), "PEER-URL") + "/version"
	return remedy.Args{Address: url, Hosts: []string{l.from.title}}.Run(remedy.ProbeURL)
}

func (l link) ping(action remedy.Action) remedy.Remedy {
	return remedy.Args{Address: hostOf(first(l.to.PeerURLs)), Hosts: []string{l.from.title}}.Run(action)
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
