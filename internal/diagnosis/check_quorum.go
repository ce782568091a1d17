package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
)

// The checks of who is in the cluster, and who reaches whom.

func checkSplit(c *cluster) []Finding {
	if len(c.histories) < 2 {
		return checkBootstrappedAlone(c)
	}
	f := Finding{
		Severity: Critical,
		Problem: sprintf("The endpoints belong to %d different clusters. A client sees different data at each.",
			len(c.histories)),
		advice: remedy.Do(remedy.FixEndpoints, "If --endpoints mixes up unrelated clusters, correct it, here and in "+
			"the clients. Otherwise these servers were restored or bootstrapped separately."),
	}
	var ids []ID
	for _, history := range c.histories {
		other := newCluster(Survey{Observations: history}, "")
		r := other.newest
		f.Evidence = append(f.Evidence, sprintf("%s: cluster %s, %s %s, %s",
			cmp.Or(strings.Join(endpointsOf(history), ", "), list(titles(other.running()))), r.Cluster,
			pick(len(other.members), "member", "members"), list(titles(other.members)), c.describeContents(r)))
		if slices.Contains(ids, r.Cluster) {
			f.Problem = sprintf("The endpoints serve %d separate histories, although they share a cluster ID. A write "+
				"to one is not visible in another.", len(c.histories))
			f.advice = remedy.Text("They were restored or bootstrapped separately, or run on copies of one data " +
				"directory.")
		}
		ids = append(ids, r.Cluster)
		f.Members = append(f.Members, titles(other.running())...)
		flags := withEndpoint(c.flags, cmp.Or(first(endpointsOf(history)), "ENDPOINT"))
		save := remedy.Args{File: sprintf("cluster-%d.db", len(ids)), Flags: "--local " + flags} // it may lack a quorum
		f.commands = remedy.Join(f.commands, save.Run(remedy.SaveSnapshot))
	}
	if c.hasClusterOfReplicas() {
		f.advise(remedy.Text(" "), condition.RestoredWithoutReplica(), remedy.Text("\nOtherwise:"))
	}
	f.forApplication = remedy.Join(f.advice,
		remedy.Do(remedy.ChooseCluster, " If they are meant to be one cluster, stop the clients, keep all data "+
			"directories, and choose the cluster with the right data: Balsa cannot merge them. See %s.",
			manual.URL("docs/embed/backup-restore.md#duplicate-bootstrap-split-brain")))
	f.advise(c.adviseOnSplit())
	return []Finding{f}
}

func (c *cluster) describeContents(r *Report) string {
	switch {
	case c.isApplication():
		return sprintf("log up to entry %d", r.Durable)
	case r.Partial && r.Version == "":
		return "contents not checked, because a login needs a quorum and an intact store"
	case r.Partial:
		return sprintf("revision %d, %s", r.Store.Revision, size(r.Store.Bytes))
	case r.Behind != "": // its store may look empty, although its log has the only copy of the data
		return sprintf("log up to entry %d, which it has not applied yet, so its keys are not counted", r.Durable)
	}
	return sprintf("log up to entry %d, revision %d, %s", r.Durable, r.Store.Revision,
		plural(r.Store.Keys, "key", "keys"))
}

// withEndpoint replaces the endpoints in a command's flags.
func withEndpoint(flags, endpoint string) string {
	words := strings.Split(flags, " ")
	if i := slices.Index(words, "--endpoints"); i >= 0 && i+1 < len(words) {
		words = slices.Delete(words, i, i+2)
	}
	return strings.TrimSpace("--endpoints " + shell.Quote(endpoint) + " " + strings.Join(words, " "))
}

func checkQuorum(c *cluster) []Finding {
	if c.leader != nil {
		return checkStalledWrites(c)
	}
	if c.isApplication() && len(c.running()) == 0 {
		return []Finding{c.onlyStopped()}
	}
	voters, running := c.voters(), c.runningVoters()
	waiting := c.votersWith(func(r *Report) bool { return r.Waiting != "" })
	if len(running) >= c.quorum() && !c.hasQuorumWithout(waiting) {
		return nil // see checkDirectories
	}
	if len(running) >= c.quorum() {
		return []Finding{c.noLeader()}
	}
	missing := c.filter(func(m *member) bool { return !m.runs() && !m.Learner })
	needed, who := c.quorum()-len(running), list(titles(missing))
	if needed < len(missing) {
		who = sprintf("%d of %s", needed, who)
	}
	scope, start, command := "", "Start", remedy.StartService
	if c.mayHaveQuorumElsewhere() {
		seen := list(titles(c.running()))
		scope, command = " for "+seen, remedy.ShowService
		start = sprintf("The others may be running, and have a quorum without %s. To find out, run the doctor with "+
			"their endpoints, on one of their hosts. If they are down, start", seen)
	}
	f := Finding{
		Severity: Critical, Members: titles(missing),
		Problem: sprintf("There is no quorum%s: it needs %d of the %d voters, and %d %s. %s must return.", scope,
			c.quorum(), len(voters), len(running), pick(len(running), "responds", "respond"), upperNumber(who)),
		advice: remedy.Join(
			remedy.Do(remedy.StartMembers, "%s them with their data directories, ", start),
			remedy.Do(remedy.FixNetwork, "or restore the network to them. "),
			remedy.Do(remedy.ReadLog, "If one exits again, follow the advice at the end of its log."),
			c.adviseRecovery()),
		commands: onHost(command, titles(missing)...),
	}
	for _, m := range missing {
		c.addDown(&f, m)
	}
	c.addReplicas(&f)
	if quorums := c.quorums(); len(quorums) > 0 && len(c.histories) > 1 {
		f.advice = remedy.Do(remedy.KeepDirectory, "Another cluster, that of %s, has a quorum. Choose between the "+
			"clusters first, and do not delete any data directory.", quorums[0])
		f.commands = c.command(remedy.RunDoctor)
	}
	full := c.filter(func(m *member) bool { return m.isDiskFull() && !m.Replica })
	if len(full) >= max(needed, 1) {
		f.advice = remedy.Do(remedy.FreeSpace, "Free space on the disk of %s. A suspended member resumes by itself.",
			list(titles(full)))
		f.commands = onHost(remedy.ShowDisks, titles(full)...)
		if own := c.suspended(full[0]); own.commands[0].Action != remedy.ShowDisks { // it has free bytes
			f.advice, f.commands = remedy.Join(remedy.Text("%s ", own.Problem), own.advice), own.commands
		}
	}
	return []Finding{f}
}

func (c *cluster) adviseRecovery() remedy.Remedy {
	if c.isApplication() {
		return recoverApplication(" Only if they had data, and have lost it permanently,")
	}
	if c.hasNeverElected() {
		return c.adviseNewBootstrap()
	}
	if len(c.runningVoters()) == 0 && len(c.runningReplicas()) > 0 {
		return remedy.Join(c.adviseRejectedReplicas(), c.adviseTakeover())
	}
	return remedy.Do(remedy.StartRecovery, ` Only if their data is lost permanently, stop all members and recover `+
		`from the survivors, starting with "{command}". Do not delete any data directory.`)
}

// mayHaveQuorumElsewhere reports whether the voters that are not known to be down could be a quorum on the other side
// of a partition. Advice to restart or recover them would then cause the outage that it claims.
func (c *cluster) mayHaveQuorumElsewhere() bool {
	unseen := len(c.filter(func(m *member) bool {
		return !m.Learner && !m.runs() && m.failed.Failure != Refused && !m.isWaiting() && !m.stopped
	}))
	// Without a quorum, members may be unable to say whose endpoints these are. If there is not one for each missing
	// member, they may be mistyped.
	if len(c.unknown) >= unseen {
		down := 0
		for _, o := range c.unknown {
			down += int(count(o.Failure == Refused || o.Condition != ""))
		}
		mayOwnOne := c.filter(func(m *member) bool { return m.Replica && !m.runs() && m.failed.Endpoint == "" })
		unseen -= max(down-len(mayOwnOne), 0)
	}
	return c.newest != nil && unseen >= c.quorum()
}

// upperNumber lets a sentence start with "1 of".
func upperNumber(text string) string {
	if rest, ok := strings.CutPrefix(text, "1 of "); ok {
		return "One of " + rest
	}
	return text
}

// noLeader explains why a quorum of running voters has no leader.
func (c *cluster) noLeader() Finding {
	f := Finding{
		Severity: Critical, Problem: "There is no leader, although a quorum of the voters is running.",
		Evidence: []string{sprintf("%d of %d voters respond; the highest term is %d", len(c.runningVoters()),
			len(c.voters()), c.newest.Term)},
		advice: remedy.Join(
			remedy.Do(remedy.Wait, "An election takes a few seconds, so check again. "),
			remedy.Do(remedy.ReadLog, "If there is still no leader, read the members' logs, "),
			remedy.Do(remedy.FixNetwork, "and check that they reach each other at their peer URLs.")),
		commands: c.command(remedy.RunDoctor),
	}
	if len(c.newest.Members) == 0 {
		f.Problem = "There is no leader, and no reachable member can list the membership."
		f.Evidence = []string{list(titles(c.members)) + " responded"}
		f.advice = remedy.Do(remedy.StartMembers,
			"Start a quorum of the members, and pass all of them in --endpoints to see each one.")
	}
	down := c.filter(func(m *member) bool { return !m.runs() && !m.Replica })
	if c.newest.Pending != "" && len(down) > 0 {
		f.Problem = "There is no leader. A membership change is in progress, and needs a quorum of the old voters too."
		f.Members, f.Evidence = titles(down), append(f.Evidence, "the change waits: "+c.newest.Pending)
		f.advice = remedy.Join(
			remedy.Do(remedy.StartMembers, "Start %s with the data directories. ", list(f.Members)),
			c.recoverIf("If those are lost,", ` keep all others, and run "{command}".`))
	}
	corrupt, incomplete := c.filter(needsRepair), c.filter(hasIncompleteLog)
	if len(corrupt) > 0 && len(c.runningVoters())-len(incomplete) < c.quorum() {
		f.Problem = "There is no leader, because members that have lost a part of their log cannot vote yet."
		f.Members = titles(corrupt)
		f.advice = remedy.Join(
			condition.MountWAL(),
			remedy.Do(remedy.StartMembers, "Start all members. "),
			c.recoverIf("If there is still no leader,", ` keep all data directories, and run "{command}".`))
	}
	if broken := c.brokenLinks(); !c.hasConnectedQuorum(broken) {
		f = c.partition(broken)
		f.Severity, f.Problem = Critical, "There is no leader, because the members cannot reach each other."
	}
	for _, m := range c.running() {
		if text := m.seen.Report.DiskTrouble; text != "" {
			f.Evidence = append(f.Evidence, m.title+": "+trim(text))
		}
	}
	return f
}

func needsRepair(m *member) bool { return m.runs() && !m.Learner && m.seen.Report.Repair != "" }

// hasIncompleteLog includes a resumed voter: it may be waiting for the entries that a corrupt one has lost.
func hasIncompleteLog(m *member) bool {
	return needsRepair(m) || m.runs() && !m.Learner && m.seen.Report.Resuming
}

func (c *cluster) describeDown(m *member) string {
	text := strings.TrimSuffix(m.title+" at "+m.address(), " at ") + ": " + m.reason()
	if last := c.lastContact(m); !last.IsZero() {
		// A member that has started since then reports when it first missed m, which may be much later.
		text += sprintf("; last contact at or before %s, so no contact for at least %s", moment(last),
			duration(max(c.survey.Time.Sub(last), 0)))
	}
	return text
}

// addDown adds why a member is down to the evidence. The error of one that waits may have advice of its own.
func (c *cluster) addDown(f *Finding, m *member) {
	f.Evidence, f.quoted = append(f.Evidence, c.describeDown(m)), remedy.Join(f.quoted, m.failed.Detail.Remedy)
}

func checkDown(c *cluster) (found []Finding) {
	if len(c.runningVoters()) < c.quorum() || c.leader == nil && c.newest.Pending != "" {
		return nil // see checkQuorum
	}
	for _, m := range c.filter(func(m *member) bool { return !m.runs() && !m.Unstarted && !m.isDiskFull() }) {
		if c.isExplained(m) || c.isInRehearsal(m) {
			continue
		}
		f := Finding{
			Severity: Warning, Members: []string{m.title},
			Problem: sprintf("%s is unreachable: %s.", m.title, m.reason()),
			advice: remedy.Join(
				remedy.Do(remedy.ReadLog, "Read the end of its log, and follow the advice of any error there. "),
				remedy.Do(remedy.StartMembers, "Start %s again. ", m.title),
				remedy.Do(remedy.FixNetwork,
					"If it is running, check that it is not paused, and that the network reaches it.\n"),
				c.adviseReplacement(m, remedy.Text("If its data is lost, or its log says to replace it")),
				c.adviseRemoval(m)),
			commands: onHost(remedy.RestartService, m.title),
		}
		c.addDown(&f, m)
		if m.Replica {
			f.Problem += " It is a replica, so the quorum does not depend on it."
			c.addLag(&f, m)
		}
		if c.isAddressTaken(m) { // a restart at that address would stop the other member
			f.advice = remedy.Join(
				remedy.Do(remedy.FixSettings, "Another member runs at the address of %s. First check that each "+
					"server has its own peer URL and data directory.\n", m.title),
				f.advice)
			f.commands = c.command(remedy.ListMembers)
		}
		if c.leader != nil && !m.Learner && len(c.runningVoters()) == c.quorum() && len(c.blockingWrites()) == 0 {
			f.Problem += " One more failure would lose the quorum."
		}
		if c.hasNeverJoined(m) {
			f.Problem += " It is " + neverStarted + "."
			c.explainNeverJoined(&f, m)
		}
		found = append(found, f)
	}
	return found
}

func checkMembership(c *cluster) (found []Finding) {
	if c.leader == nil {
		return nil
	}
	pending := c.leader.seen.Report.Pending
	unstarted := c.filter(func(m *member) bool { return m.Unstarted })
	for _, m := range unstarted {
		f := Finding{
			Severity: Warning, Members: []string{m.title},
			Problem: sprintf("%s (%s) was added, and has not started yet.", m.title,
				strings.Join(m.PeerURLs, ",")),
			Evidence: []string{"no server has connected as member " + m.ID.String()},
			advice: remedy.Do(remedy.StartMembers, "Start a server with that peer URL and --join.%s ",
				keepReplica(m.Replica)),
			commands: c.about(m.ID.String()).Run(remedy.RemoveMember),
		}
		f.forApplication = remedy.Join(
			remedy.Do(remedy.StartMembers, "Start the application there with Config.ID 0x%s and an empty data "+
				"directory. A multi-raft host must also start the group. ", m.ID),
			remedy.Do(remedy.RemoveMember, "If it was added by mistake, remove it."))
		if m.Promoting {
			f.advise(remedy.Text("If it is a survivor in a takeover, apply the plan there instead, and start it " +
				"with unchanged settings. "))
		}
		f.advise(remedy.Do(remedy.RemoveMember, "If it was added by mistake, remove it."))
		if pending != "" {
			f.Evidence = append(f.Evidence, "the membership change waits: "+pending)
		}
		if c.hasNeverJoined(m) { // it has no name after a restore, or if the leader runs without --initial-cluster
			f.Problem = sprintf("%s (%s) is %s.", m.title, strings.Join(m.PeerURLs, ","), neverStarted)
			c.explainNeverJoined(&f, m)
		}
		found = append(found, f)
	}
	if pending != "" && len(unstarted) == 0 {
		found = append(found, Finding{
			Severity: Notice, Problem: sprintf("A membership change is pending: %s.", pending),
			Evidence: []string{"reported by the leader, " + c.leader.title},
			advice: remedy.Do(remedy.Wait,
				"It completes by itself once the member has caught up. Stop no member until then."),
			commands: c.command(remedy.ListMembers),
		})
	}
	return found
}

func checkErrors(c *cluster) (found []Finding) {
	for _, m := range c.running() {
		if blocked := m.seen.Report.LogBlocked; blocked >= logBlockedMax {
			found = append(found, Finding{
				Severity: Warning, Members: []string{m.title},
				Problem:  sprintf("The log output of %s is blocked.", m.title),
				Evidence: []string{sprintf("a write has not returned for %v", blocked)},
				advice: remedy.Do(remedy.FixHost,
					"Check its log collector, or the disk of its log file. The member runs, but may drop lines."),
				commands: onHost(remedy.ShowLogService, m.title),
			})
		}
		evidence := "it runs etcd or an older release, which reports no details"
		advice := remedy.Do(remedy.ReadLog, "Read its log.")
		if c.isApplication() {
			evidence = "an application reports no details, because they may quote its data or credentials"
		}
		if c.isApplication() && m.seen.Report.Partial {
			evidence = "its peers are connected to it"
			advice = remedy.Do(remedy.CompleteUpgrade, "Deploy a build that mounts the handler on every member.")
		}
		for _, text := range m.seen.Report.Errors {
			found = append(found, Finding{
				Severity: Warning, Members: []string{m.title}, Problem: sprintf("%s: %s.", m.title, trim(text)),
				Evidence: []string{evidence}, advice: advice, commands: onHost(remedy.ReadLog, m.title),
			})
		}
	}
	return found
}

// logBlockedMax is how long the write of a log line may take without a finding.
const logBlockedMax = 5 * time.Second
