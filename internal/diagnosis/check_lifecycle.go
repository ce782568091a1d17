package diagnosis

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The checks of members that are not running with their own data. Their advice is that of the condition.

// problems completes a sentence that starts with a member's name.
var problems = map[condition.Kind]string{
	condition.Bootstrapping:  "has an empty data directory, and waits for the other initial members",
	condition.Archived:       "has an empty data directory, but its backup archive has data, or cannot be read",
	condition.Joining:        "waits to join the cluster",
	condition.Namesake:       "waits to join the cluster, because its name is in use and a member is down",
	condition.NoWAL:          "has no WAL in its data directory",
	condition.NoWALSource:    "has no WAL, and the other members may have bootstrapped a second cluster",
	condition.Replacing:      "has no usable data directory, and waits for a quorum to replace it",
	condition.Lost:           "has lost its data directory, and waits for it to return; a restart would start empty",
	condition.NoLogin:        "has no usable data directory, and cannot log in to replace it",
	condition.NoClientCert:   "has no usable data directory, and lacks a client certificate that the others accept",
	condition.NoPeer:         "has no usable data directory, and its settings name no member that can admit a new one",
	condition.Unlisted:       "has no usable data directory, and the members that it reaches do not list it",
	condition.Reverted:       "has an older copy of its data directory, and waits to compare it with the others",
	condition.Recovering:     "has left its cluster for a takeover, and waits for the new cluster to start",
	condition.Restarting:     "is restarting to repair its data directory",
	condition.Restoring:      "waits to restore its data directory from the backup archive",
	condition.Diverged:       "has stopped, because its state has diverged from the majority's",
	condition.OtherDirectory: "runs with another data directory than the cluster lists for it",
	condition.SecondCluster:  "has a data directory of another cluster with the same ID",
}

// isWaiting reports whether a member's process responds, but has not started the member.
func (m *member) isWaiting() bool {
	return m.failed.Condition != "" && m.failed.Condition != condition.CertificateExpired
}

// isExplained reports whether one of these checks has a finding for a member, so that no other needs to guess.
func (c *cluster) isExplained(m *member) bool {
	kind := c.condition(m)
	return problems[kind] != "" || kind == condition.Migrating || m.runs() && len(c.stillEtcd()) > 0
}

func (c *cluster) findingOf(kind condition.Kind, members ...*member) Finding {
	m := members[0]
	f := Finding{Severity: Warning, Members: titles(members), commands: c.command(remedy.RunDoctor)}
	if c.leader == nil && !m.Replica || kind == condition.NoWALSource {
		f.Severity = Critical
	}
	f.advice = remedy.Join(c.hintFor(kind, m), remedy.Text("."))
	if kind.MayNeedReplacement() {
		giveUp := remedy.Do(remedy.GiveUpDirectory, "To continue without this directory")
		f.advise(remedy.Text("\n"), c.adviseReplacement(m, giveUp))
		if c.newest == nil {
			f.advise(recoverIfLost())
		}
	} else if kind == condition.Namesake && c.newest == nil {
		f.advise(recoverIfLost())
	} else if kind == condition.Unlisted {
		f.advise(remedy.Text("\n"), c.adviseRejoin(m))
	}
	if c.isApplication() {
		f.forApplication = c.adviseOnCondition(kind, m)
	}
	for _, m := range members {
		if m.runs() && m.seen.Report.Waiting != "" {
			f.Evidence = append(f.Evidence, m.title+" says: "+trim(m.seen.Report.Waiting))
		} else if m.runs() {
			f.Evidence = append(f.Evidence, m.title+" is running: "+string(kind))
		} else {
			c.addDown(&f, m)
		}
	}
	return f
}

// hintFor adds to the hint of a condition what only the other members show.
func (c *cluster) hintFor(kind condition.Kind, m *member) remedy.Remedy {
	hint := kind.Hint(condition.Member{})
	switch hasOneQuorum := c.leader != nil && len(c.histories) == 1; {
	case kind == condition.NoPeer:
		return kind.Hint(condition.Member{Endpoints: strings.Join(c.joinURLs(m), ",")})
	case hasOneQuorum && (kind == condition.Joining || kind == condition.Replacing):
		return slices.DeleteFunc(hint, func(s remedy.Step) bool { return s.Action == remedy.PlanRecovery })
	}
	return hint
}

func checkDirectories(c *cluster) (found []Finding) {
	for _, m := range append(c.waitingEndpoints(), c.members...) {
		if kind := c.condition(m); problems[kind] != "" {
			f := c.findingOf(kind, m)
			f.Problem = sprintf("%s %s.", m.title, problems[kind])
			if m.runs() && m.seen.Report.Waiting != "" { // it may also wait for its archive, or for an earlier cluster
				f.Problem = m.title + " has no data, and waits before it bootstraps."
			}
			found = append(found, f)
		}
	}
	return found
}

// waitingEndpoints returns the waiting processes whose endpoints no member is known to advertise.
func (c *cluster) waitingEndpoints() (all []*member) {
	for _, o := range c.unknown {
		m := &member{title: o.Endpoint, failed: Observation{Error: o.Error, Condition: o.Condition, Detail: o.Detail}}
		if m.isWaiting() && c.newest != nil { // otherwise it is among the members
			all = append(all, m)
		}
	}
	return all
}

func (m *member) runsEtcd() bool  { return m.runs() && m.seen.Report.Etcd }
func (m *member) runsBalsa() bool { return m.runs() && !m.seen.Report.Etcd }

// stillEtcd returns the members that run etcd, if others run Balsa.
func (c *cluster) stillEtcd() []*member {
	if !slices.ContainsFunc(c.members, (*member).runsBalsa) {
		return nil
	}
	return c.filter((*member).runsEtcd)
}

// isUnknownEtcd finds an endpoint at which etcd grants no login, if members run Balsa. The last etcd member of a
// migration has no quorum to grant one, but neither has an unrelated etcd without a quorum.
func (c *cluster) isUnknownEtcd(o Observation) bool {
	return o.Failure == Etcd && slices.ContainsFunc(c.members, (*member).runsBalsa)
}

func checkMigration(c *cluster) (found []Finding) {
	// An etcd quorum may have acknowledged writes that the Balsa members lack.
	if etcd := c.stillEtcd(); len(etcd) >= c.quorum() && c.newest != nil {
		stale := titles(c.filter((*member).runsBalsa))
		found = append(found, Finding{
			Severity: Critical, Members: stale,
			Problem: sprintf("etcd has a quorum, but Balsa runs on %s, which may have missed a rollback.",
				list(stale)),
			Evidence: []string{list(titles(etcd)) + " run etcd"},
			advice: remedy.Join(
				remedy.Text("Return each of these members to etcd:\n"),
				remedy.Numbered(
					remedy.Do(remedy.StopService, "Stop Balsa there."),
					remedy.Do(remedy.EmptyDirectory, "Move the contents of its data directory aside."),
					remedy.Text("Add it to etcd as a new member."))),
			commands: onHost(remedy.StopService, stale...),
		})
	} else if len(etcd) > 0 {
		names := list(titles(etcd))
		found = append(found, Finding{
			Severity: Critical, Members: titles(etcd),
			Problem: sprintf("The migration is incomplete: etcd still runs on %s, and requests to it time out.",
				names),
			Evidence: []string{"the other members run Balsa, with which etcd cannot replicate"},
			advice: remedy.Do(remedy.StopEtcd, "Stop etcd on %s now, and restart it as Balsa with the same flags.",
				names),
			commands: onHost(remedy.StopEtcd, titles(etcd)...),
		})
	}
	for _, o := range c.survey.Observations {
		if !c.isUnknownEtcd(o) {
			continue
		}
		found = append(found, Finding{
			Severity: Critical,
			Problem:  sprintf("The migration may be incomplete: etcd runs at %s, and grants no login.", o.Endpoint),
			Evidence: []string{o.describe(), "without a login, the cluster of that etcd cannot be checked"},
			advice: remedy.Join(
				remedy.Do(remedy.StopEtcd, "If it is a member of the cluster that you are migrating, stop it now, "+
					"and restart it as Balsa with the same flags. "),
				remedy.Do(remedy.FixEndpoints, "Otherwise move it to another address, or correct --endpoints.")),
			commands: onHost(remedy.ShowEtcdService, o.Endpoint),
		})
	}
	waiting := slices.DeleteFunc(append(c.waitingEndpoints(), c.members...), func(m *member) bool {
		return c.condition(m) != condition.Migrating
	})
	if len(waiting) > 0 {
		f := c.findingOf(condition.Migrating, waiting...)
		f.Problem = sprintf("The migration from etcd has not completed on %s.", list(f.Members))
		f.advice = c.adviseOnMigration(waiting)
		found = append(found, f)
	}
	return found
}

func (c *cluster) adviseOnMigration(waiting []*member) remedy.Remedy {
	if c.leader != nil && c.leader.runsBalsa() {
		advice := remedy.Do(remedy.Wait,
			"The cluster already runs Balsa, and a member that has just been restarted joins it by itself.")
		premise := remedy.Text("If it keeps waiting, because it alone was restored with etcdutl")
		for _, m := range waiting {
			advice = remedy.Join(advice, remedy.Text("\n"), c.adviseReplacement(m, premise))
		}
		return advice
	}
	advice := remedy.Do(remedy.FixNetwork, "All members run Balsa: check that they reach each other. ")
	mayRunEtcd := func(m *member) bool { return !m.runsBalsa() && !m.isWaiting() }
	if c.newest == nil {
		advice = remedy.Do(remedy.StartMembers,
			"Restart the remaining etcd members as Balsa, if there are any. Pass all members in --endpoints. ")
	} else if slices.ContainsFunc(c.members, mayRunEtcd) {
		advice = remedy.Do(remedy.StartMembers, "Restart the remaining etcd members as Balsa. ")
	}
	return remedy.Join(advice, condition.Migrating.Hint(condition.Member{}), remedy.Text("."))
}
