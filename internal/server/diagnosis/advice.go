package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/encoding/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
)

// All advice to replace or remove a member is decided and written here, from the reports of all members.

// verdict says whether a member's data directory may be given up.
type verdict int

const (
	unidentified verdict = iota // it is only an endpoint, and may be any server
	split                       // it may serve in another of the clusters that the survey has found
	sole                        // no other member has the data
	serving                     // it takes part in a quorum
	needed                      // the others have no quorum without it, so it may have the only copy of a write
	onlySource                  // the others have a quorum, but may need it to repair their corrupt data
	replaceable
)

func (c *cluster) verdictOn(m *member) verdict {
	others := c.filter(func(o *member) bool { return o != m && !o.Learner && c.follows(o) && !c.isCorrupt(o) })
	switch {
	case m.ID == 0:
		return unidentified
	case len(c.histories) > 1 || slices.ContainsFunc(c.survey.Observations, Observation.waitsInAnotherCluster):
		return split
	case len(c.members) == 1:
		return sole
	case (c.follows(m) || c.isHeardByLeader(m)) && !c.isCorrupt(m):
		return serving
	case len(others) < c.quorum():
		return needed
	case slices.ContainsFunc(others, needsRepair):
		return onlySource
	}
	return replaceable
}

// Presence is what a survey shows of whether a member is running.
type Presence int

// The presences.
const (
	Unknown Presence = iota // the survey shows none of the following
	Serving                 // it has reported that it follows the leader
	Heard                   // it has reported, or a member has heard from it within the last seconds
	Silent                  // all running members report it as down, and they can do without it
)

// Presence returns what the survey shows of a member. Only its own report makes it Serving: its peers take seconds to
// notice a power failure.
func (s Survey) Presence(id ID) Presence {
	c := newCluster(s, "")
	m := c.member(id)
	hears := func(o *member) bool { p := o.seen.Report.peer(id); return !p.Down && !p.LastContact.IsZero() }
	mayHear := func(o *member) bool { return !o.seen.Report.peer(id).Down }
	switch {
	case m == nil:
		return Unknown
	case c.follows(m):
		return Serving
	case m.runs() || m.stopped || slices.ContainsFunc(c.running(), hears):
		return Heard
	case c.verdictOn(m) == replaceable && !slices.ContainsFunc(c.running(), mayHear):
		return Silent
	}
	return Unknown
}

// waitsInAnotherCluster finds a server that has no report, and that this cluster may know only as a member that is
// down.
func (o Observation) waitsInAnotherCluster() bool {
	return o.Condition.Refine(o.Error) == condition.NoWALSource
}

// follows reports whether a member is the leader of a quorum, or says that it follows that leader.
func (c *cluster) follows(m *member) bool {
	return c.leader != nil && m.runs() && m.seen.Report.Leader == c.leader.ID
}

// isHeardByLeader finds a member that replicates, although the request for its report has failed.
func (c *cluster) isHeardByLeader(m *member) bool {
	if c.leader == nil || m.stopped {
		return false
	}
	p := c.leader.seen.Report.peer(m.ID)
	hasExited := p.Error != "" && m.failed.Failure == Refused // Down follows only after a timeout
	return !p.Down && !p.LastContact.IsZero() && !hasExited
}

func (c *cluster) isCorrupt(m *member) bool { return slices.Contains(c.alarms("CORRUPT"), m.ID) }

const identifyFirst = "Keep its data directory, and run the doctor with the endpoints of all members."

// recoverIfLost is for a survey in which no member reports, so that no finding about the quorum says how to continue.
const recoverIfLost = "If there is still no leader, and a missing member cannot return with its data and its peer " +
	`URL, run "balsa recover plan" with a report of every directory that is left.`

// adviseReplacement returns the steps that replace a member, followed by more, or else why it must not be replaced.
// premise starts a sentence, and is what only the operator can know.
func (c *cluster) adviseReplacement(m *member, premise string, more ...string) string {
	switch c.verdictOn(m) {
	case unidentified:
		return identifyFirst
	case split:
		return sprintf("Keep the data directory of %s until the endpoints are one cluster.", m.title)
	case sole:
		return sprintf("%s, restore a backup: %s is the only member.", premise, m.title)
	case serving:
		return sprintf("Do not replace %s: the leader has just heard from it. Check again in a few seconds.", m.title)
	case needed:
		return sprintf("Do not replace %s yet: the others have no quorum without it. Start all members. If that "+
			`gives them none, keep all directories and run "balsa recover plan".`, m.title)
	case onlySource:
		return sprintf("Do not replace %s yet: it may have the only intact copy of recent writes. Keep its data "+
			"directory, and follow the finding about corrupt data.", m.title)
	}
	steps := []string{
		sprintf("Stop %s, and move the contents of its data directory aside.", m.title),
		shell.Step("Replace it with a new member", c.replaceCommand(m)),
		c.joinStep(m),
	}
	if c.isAddressTaken(m) {
		steps[0] = sprintf("Do not stop or empty the server at the address of %s: it is another member. Choose a "+
			"server with an empty data directory, and put its peer URL in the next command.", m.title)
	}
	return sprintf("%s, replace %s:\n%s", premise, m.title, shell.Steps(append(steps, more...)...))
}

// adviseRejoin is for a server that waits with an unlisted directory. It has --auto-replace, so an empty directory is
// all that it needs.
func (c *cluster) adviseRejoin(m *member) string {
	hasOneQuorum := c.leader != nil && len(c.histories) == 1
	verdict := c.verdictOn(m)
	if isDispensable := verdict == replaceable || verdict == unidentified && hasOneQuorum; !isDispensable {
		return c.adviseReplacement(m, "If its data is lost")
	}
	return "The others have a quorum without it. If they have bootstrapped again or were reverted, it may have the " +
		`only copy of your data: keep that, and run "balsa recover plan". If they have your data:` + "\n" + shell.Steps(
		sprintf("Stop %s.", m.title), "Move all contents of DATA-DIR aside, and keep them.", c.joinStep(m))
}

// replaceCommand uses the ID. With the name, a second run would evict the healthy successor.
func (c *cluster) replaceCommand(m *member) string {
	urls := strings.Join(m.PeerURLs, ",")
	if urls == "" || c.isAddressTaken(m) {
		urls = "PEER-URL"
	}
	return c.command("members", "replace", m.ID.String(), urls)
}

// isAddressTaken reports whether another member runs at the peer URL of m.
func (c *cluster) isAddressTaken(m *member) bool { return c.condition(m) == condition.OtherMember }

// joinStep prints no server command, which would lack the member's settings for TLS and backups.
func (c *cluster) joinStep(m *member) string {
	var urls []string
	for _, o := range c.filter(func(o *member) bool { return o != m && !o.Learner && c.follows(o) }) {
		urls = append(urls, o.ClientURLs...)
	}
	step := sprintf("Start it with its usual configuration, and with %s.",
		condition.JoinFlags(shell.Quote(cmp.Or(strings.Join(urls, ","), "CLIENT-URL"))))
	if c.newest.Auth || c.newest.Partial {
		step += " With authentication, also set BALSA_USER and BALSA_PASSWORD to a user with the root role."
	}
	return step
}

// adviseRemoval returns further lines on how to remove a member, or "" if it must stay.
func (c *cluster) adviseRemoval(m *member) string {
	if c.verdictOn(m) != replaceable {
		return ""
	}
	return "\n" + shell.Step("If it is gone permanently, remove it instead",
		c.command("members", "remove", m.ID.String()))
}

// quorums returns the running members of each of the survey's clusters that has a leader.
func (c *cluster) quorums() (all []string) {
	for _, history := range c.histories {
		if other := newCluster(Survey{Observations: history}, ""); other.leader != nil {
			all = append(all, list(titles(other.running())))
		}
	}
	return all
}

// adviseOnSplit leaves the choice to the operator: a quorum may consist of members that have started with empty disks.
func (c *cluster) adviseOnSplit() string {
	choose := "Compare their contents, and choose the one with the right data: Balsa cannot merge them."
	if quorums := c.quorums(); len(quorums) == 1 {
		choose += sprintf(" Only the cluster of %s has a quorum: keep it, unless it lacks your data.", quorums[0])
	}
	return "To make them one cluster:\n" + shell.Steps(
		"Stop the clients, and back up each cluster with the commands below. Without a quorum, stop the server and "+
			"copy its data directory.",
		choose,
		`Stop the servers of the other clusters. If the chosen one has no quorum, run "balsa recover" on it.`,
		"Run the doctor on the chosen cluster. It prints how to replace each stopped server that is its member.",
		"To add any other stopped server, give it a new, empty data directory, and "+
			condition.JoinFlags("CLIENT-URL-OF-THE-CHOSEN-CLUSTER")+
			". With authentication, also set BALSA_USER and BALSA_PASSWORD.")
}
