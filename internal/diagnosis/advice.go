package diagnosis

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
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
	return o.kind() == condition.NoWALSource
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

// recoverIfLost is for a survey in which no member reports, so that no finding about the quorum says how to continue.
func recoverIfLost() remedy.Remedy {
	return remedy.Do(remedy.PlanRecovery, ` If there is still no leader, and a missing member cannot return with its `+
		`data and its peer URL, run "{command}" with a report of every directory that is left.`)
}

// recoverIf advises a recovery after a premise that ends with a comma. forServer completes the sentence.
func (c *cluster) recoverIf(premise, forServer string) remedy.Remedy {
	if c.isApplication() {
		return recoverApplication(premise)
	}
	return remedy.Do(remedy.PlanRecovery, premise+forServer)
}

// adviseReplacement returns the steps that replace a member, followed by more, or else why it must not be replaced.
// premise starts a sentence, and is what only the operator can know.
func (c *cluster) adviseReplacement(m *member, premise remedy.Remedy, more ...remedy.Remedy) remedy.Remedy {
	switch c.verdictOn(m) {
	case unidentified:
		return remedy.Do(remedy.KeepDirectory,
			"Keep its data directory, and run the doctor with the endpoints of all members.")
	case split:
		return remedy.Do(remedy.KeepDirectory, "Keep the data directory of %s until the endpoints are one cluster.",
			m.title)
	case sole:
		return remedy.Do(remedy.RestoreBackup, "%s, restore a backup: %s is the only member.", premise, m.title)
	case serving:
		return remedy.Do(remedy.Wait,
			"Do not replace %s: the leader has just heard from it. Check again in a few seconds.", m.title)
	case needed:
		if m.Replica {
			return remedy.Do(remedy.KeepDirectory,
				"Keep the data directory of %s until the voters have a quorum: a takeover may need it.", m.title)
		}
		return remedy.Join(
			remedy.Do(remedy.KeepDirectory, "Do not replace %s yet: the others have no quorum without it. ", m.title),
			remedy.Do(remedy.StartMembers, "Start all members. "),
			c.recoverIf("If that gives them none,", ` keep all directories and run "{command}".`))
	case onlySource:
		return remedy.Do(remedy.KeepDirectory, "Do not replace %s yet: it may have the only intact copy of recent "+
			"writes. Keep its data directory, and follow the finding about corrupt data.", m.title)
	}
	if c.isApplication() {
		return replaceInApplication(m, premise)
	}
	steps := []remedy.Remedy{
		remedy.Do(remedy.EmptyDirectory, "Stop %s, and move the contents of its data directory aside.", m.title),
		c.replaceArgs(m).Show(remedy.ReplaceMember, "Replace it with a new member"),
		c.joinStep(m),
	}
	if c.isAddressTaken(m) {
		steps[0] = remedy.Do(remedy.KeepDirectory, "Do not stop or empty the server at the address of %s: it is "+
			"another member. Choose a server with an empty data directory, and put its peer URL in the next command.",
			m.title)
	}
	return remedy.Join(premise, remedy.Text(", replace %s:\n", m.title), remedy.Numbered(append(steps, more...)...))
}

// adviseRejoin is for a server that waits with an unlisted directory. It has --auto-replace, so an empty directory is
// all that it needs.
func (c *cluster) adviseRejoin(m *member) remedy.Remedy {
	hasOneQuorum := c.leader != nil && len(c.histories) == 1
	verdict := c.verdictOn(m)
	if isDispensable := verdict == replaceable || verdict == unidentified && hasOneQuorum; !isDispensable {
		return c.adviseReplacement(m, remedy.Text("If its data is lost"))
	}
	return remedy.Join(
		remedy.Do(remedy.RecoverLastCopy, `The others have a quorum without it. If they have bootstrapped again or `+
			`were reverted, it may have the only copy of your data: keep that, and run "{command}". `),
		remedy.Text("If they have your data:\n"),
		remedy.Numbered(
			remedy.Do(remedy.StopService, "Stop %s.", m.title),
			remedy.Do(remedy.Rejoin, "Move all contents of {dir} aside, and keep them."),
			c.joinStep(m)))
}

// replaceArgs uses the ID. With the name, a second run would evict the healthy successor.
func (c *cluster) replaceArgs(m *member) remedy.Args {
	args := c.about(m.ID.String())
	if !c.isAddressTaken(m) {
		args.PeerURL = strings.Join(m.PeerURLs, ",")
	}
	return args
}

// isAddressTaken reports whether another member runs at the peer URL of m.
func (c *cluster) isAddressTaken(m *member) bool { return c.condition(m) == condition.OtherMember }

// joinURLs returns the client URLs for the --join of a member.
func (c *cluster) joinURLs(m *member) (urls []string) {
	for _, o := range c.filter(func(o *member) bool { return o != m && !o.Learner && c.follows(o) }) {
		urls = append(urls, o.ClientURLs...)
	}
	return urls
}

// joinStep prints no server command, which would lack the member's settings for TLS and backups.
func (c *cluster) joinStep(m *member) remedy.Remedy {
	end := "." + keepReplica(m.Replica)
	if (c.newest.Auth || c.newest.Partial) && !c.newest.AdmitsByCertificate(m.PeerURLs) {
		end += " " + condition.JoinLogin + "."
	}
	return remedy.Join(remedy.Text("Start it with its usual configuration, and with "),
		condition.JoinFlags(strings.Join(c.joinURLs(m), ",")), remedy.Text(end))
}

// AdmitsByCertificate reports whether a server with these peer URLs is known to join r's cluster without a login.
// https:// alone does not show that, because the certificates of --peer-auto-tls admit nobody.
func (r *Report) AdmitsByCertificate(peerURLs []string) bool {
	ca := r.Settings["peer-trusted-ca-file"]
	return ca != "" && ca != NotSet && slices.ContainsFunc(peerURLs, endpoint.IsSecure)
}

// adviseRemoval returns further lines on how to remove a member, or nil if it must stay.
func (c *cluster) adviseRemoval(m *member) remedy.Remedy {
	if c.verdictOn(m) != replaceable {
		return nil
	}
	return c.about(m.ID.String()).Show(remedy.RemoveMember, "\nIf it is gone permanently, remove it instead")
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
func (c *cluster) adviseOnSplit() remedy.Remedy {
	choose := "Compare their contents, and choose the one with the right data: Balsa cannot merge them."
	if quorums := c.quorums(); len(quorums) == 1 {
		choose += sprintf(" Only the cluster of %s has a quorum: keep it, unless it lacks your data.", quorums[0])
	}
	end := ". " + condition.JoinLogin + "."
	if len(c.replicas()) > 0 {
		end += " Set --replica on those that are not to vote."
	}
	return remedy.Join(remedy.Text(" To make them one cluster:\n"), remedy.Numbered(
		remedy.Do(remedy.SaveSnapshot, "Stop the clients, and back up each cluster with the commands below. If one "+
			"fails, stop that server and copy its data directory."),
		remedy.Do(remedy.ChooseCluster, "%s", choose),
		remedy.Do(remedy.PlanRecovery,
			`Stop the servers of the other clusters. If the chosen one has no quorum, run "balsa recover" on it.`),
		remedy.Do(remedy.RunDoctor,
			"Run the doctor on the chosen cluster. It prints how to replace each stopped server that is its member."),
		remedy.Join(remedy.Text("To add any other stopped server, give it a new, empty data directory, and "),
			condition.JoinFlags("CLIENT-URL-OF-THE-CHOSEN-CLUSTER"),
			remedy.Text(end))))
}
